/*
 * An operator's request to resend or delete messages. A verb may not change a site's files, and may
 * run on the other data node. So it leaves the file DIR/.mail-requests/SITE, and the site's next
 * turn carries it out in its sandbox. The service then removes the file.
 *
 * The file has the action, then the IDs of the messages. Each ends with a NUL.
 */
#ifndef SUPERVISOR_SERVICES_MAIL_REQUEST_H
#define SUPERVISOR_SERVICES_MAIL_REQUEST_H

#include <stddef.h>

#define REQUEST_FOLDER ".mail-requests"
#define REQUEST_RESEND "resend"
#define REQUEST_DELETE "delete"

/* `root`: the open DIR. 0, or -1 with errno; EEXIST: another one waits. */
int request_store(int root, const char *site, const char *text, size_t bytes);
bool request_waits(int root, const char *site);
/* -1 with errno. */
int request_open(int root, const char *site);
/* On the open queue of the site. 0, or -1 with errno if that failed for any message. */
int request_carry_out(int file, int folder);
void request_remove(int root, const char *site);

#endif
