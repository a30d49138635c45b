/*
 * Keeps the mode of a site's directory. 644 locks everyone out, 700 the web server, and 755 lets
 * other users in. Each login, command and task sets it back, and so does a start of the site.
 *
 * `rsync -a site/ HOST:.` and SFTP's `put -r` copy the mode of the client's folder to it. Neither
 * has an option that spares one directory, so during a transfer it is set back as soon as it changes.
 */
#ifndef SUPERVISOR_SITE_SITE_MODE_H
#define SUPERVISOR_SITE_SITE_MODE_H

#include <sys/types.h>

/* As the site's user. A failure is logged. */
void site_mode_restore(const char *directory);
/* Starts a process that watches `directory`. -1 with a message printed. */
pid_t site_mode_watch(const char *directory);
/* Ends that process, if there is one, and checks the mode a last time. */
void site_mode_finish(pid_t watcher, const char *directory);

#endif
