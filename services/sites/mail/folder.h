/*
 * The queue of one site: the folder .mail in its directory. The site controls all of it.
 *
 *   ID.mail          a new message: the recipient in the first line, then the text
 *   ID.try-MS.mail   last tried at that time, in milliseconds since 1970
 *   ID.held          it waited at a restore or in an arriving site; only an operator releases it
 *   ID.refused       refused for good, given up, or no message; an alarm says so
 *   ID.bounced       the same, but a bounce has told the site's `mail-from`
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
#define QUEUE_TRIED	".try-"

enum queue_state { QUEUE_WAITING, QUEUE_HELD, QUEUE_REFUSED, QUEUE_BOUNCED, QUEUE_STATES };

struct queue_entry {
	char name[NAME_MAX + 1];
	int id_bytes; /* at the start of `name` */
	enum queue_state state;
	uint64_t tried_ms; /* 0: new */
};

struct queue_summary {
	uint32_t count[QUEUE_STATES];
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
const char *folder_state_name(enum queue_state state);
/* Renames the file, and updates `entry`. A waiting message is new with a `tried_ms` of 0. 0, or -1
 * with errno. */
int folder_set_state(int folder, struct queue_entry *entry, enum queue_state state,
		     uint64_t tried_ms);
/* Makes it a new message. 0, or -1 with errno. */
int folder_requeue(int folder, const struct queue_entry *entry);
/* Holds all waiting messages of a site that is suspended, and returns their number. -1 with errno. */
long folder_hold(int root, const char *site);
/* Reads the first line of an open file, and leaves it at the text. Returns the length of the text,
 * or -1: it is no message. */
off_t folder_read_recipient(int file, char to[MAIL_ADDRESS_BYTES], struct stat *st);

#endif
