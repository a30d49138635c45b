/*
 * The queue of one site: the folder .mail in its directory. The site controls all of it.
 *
 *   ID.mail          a new message: the recipient in the first line, then the text
 *   ID.try-MS.mail   last tried at that time, in milliseconds since 1970
 *   ID.refused       refused for good, given up, or no message
 *
 * mail() begins an ID with the time. Other names are ignored, and so is all that is no regular file.
 */
#ifndef SUPERVISOR_SERVICES_MAIL_FOLDER_H
#define SUPERVISOR_SERVICES_MAIL_FOLDER_H

#include <limits.h>
#include <stdint.h>
#include <sys/stat.h>

#include "src/syntax/mail.h"

#define QUEUE_FOLDER	".mail"
#define QUEUE_FILES_MAX 100000 /* the rest of a folder is not looked at */
#define QUEUE_ID_MAX	200    /* leaves room for each of the endings */
#define QUEUE_WAITING	".mail"
#define QUEUE_TRIED	".try-"
#define QUEUE_REFUSED	".refused"

struct queue_entry {
	char name[NAME_MAX + 1];
	int id_bytes; /* at the start of `name` */
	bool refused;
	uint64_t tried_ms; /* 0: new */
};

struct queue_summary {
	uint32_t waiting, refused;
	time_t oldest; /* when the first waiting message was written; 0: none waits */
};

/* `root`: the directory of all sites. -1 with errno, also for a site in quarantine (EBUSY). */
int folder_open(int root, const char *site);
/* False: it is not a message's. */
bool folder_parse_name(const char *name, struct queue_entry *entry);
/* Returns the number of files, of which QUEUE_FILES_MAX are visited at most; -1 with errno. */
long folder_walk(int folder, void (*visit)(void *owner, const struct queue_entry *entry),
		 void *owner);
/* Reads no message. A site without a queue has an empty one. -1 with errno. */
int folder_summarize(int root, const char *site, struct queue_summary *summary);
/* Makes it a new message. 0, or -1 with errno. */
int folder_requeue(int folder, const struct queue_entry *entry);
/* Reads the first line of an open file, and leaves it at the text. Returns the length of the text,
 * or -1: it is no message. */
off_t folder_read_recipient(int file, char to[MAIL_ADDRESS_BYTES], struct stat *st);

#endif
