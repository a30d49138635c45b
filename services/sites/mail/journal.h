/*
 * One line for each message of a site that was taken or refused, with the script that wrote it. No
 * site can reach the files: DIR/.mail-counts/SITE~log, and SITE~old with the lines before.
 */
#ifndef SUPERVISOR_SERVICES_MAIL_JOURNAL_H
#define SUPERVISOR_SERVICES_MAIL_JOURNAL_H

#define JOURNAL_NEW "~log"
#define JOURNAL_OLD "~old"

/* For appending; begins a new file if it is full. `root`: the open DIR. -1 with errno. */
int journal_open(int root, const char *site);
/* Puts the time first. 0, or -1 with errno. */
int journal_add(int journal, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Oldest first. Each line is printable, and has no newline. -1 with errno. */
int journal_read(int root, const char *site, void (*visit)(void *owner, const char *line),
		 void *owner);

#endif
