/*
 * Reads what MariaDB writes to its standard error. Pure.
 *
 * A site can put any lines into that text: by its user name at a login, by the error of an event,
 * and by the query in a crash report. It cannot choose where a write(2) begins. So the input is
 * one write at a time, and these facts about the server separate its words from a site's:
 *
 * 1. A message begins a write. glibc writes a long one in parts of ERROR_LOG_PART bytes.
 * 2. Messages are written one after another. Only a crash report can come between two parts.
 * 3. Each line of a crash report is one write, and each byte of its query is one.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_ERROR_LOG_H
#define SUPERVISOR_SERVICES_DATABASE_ERROR_LOG_H

#include <limits.h>
#include <stddef.h>
#include <stdint.h>

#define ERROR_LOG_PART 128

/* As the server encodes names for the filesystem: no character needs escaping. */
struct table_file {
	char folder[NAME_MAX + 1]; /* "": a file of all sites, such as ibdata1 */
	char name[NAME_MAX + 1];
};

enum error_log_event {
	LOG_OTHER,
	LOG_ERROR,
	LOG_READY,
	LOG_DAMAGED,	/* `file` */
	LOG_NOT_FOUND,	/* `file` has changes in the redo log, and is missing or has no header */
	LOG_UNUSABLE,	/* `file` is missing or damaged, which stops no start */
	LOG_CRASH,	/* a crash report begins */
	LOG_CONNECTION, /* `connection` ran in the thread that has crashed */
};

/* All zero at first. */
struct error_log {
	struct table_file file;
	uint64_t connection;

	char message[2048];
	size_t used;
	bool crashed, after_id;
	unsigned ids;
};

enum error_log_event error_log_read(struct error_log *log, const char *written, size_t bytes);
/* For a whole message. It sees no crash report. */
enum error_log_event error_log_classify(const char *message, struct table_file *file);

#endif
