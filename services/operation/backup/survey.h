/*
 * Walks a site before and after restic does, in a task (task.h).
 *
 * The first walk finds what restic cannot save. The second finds what has moved meanwhile: restic
 * skips a name that has vanished without a message, and never sees the new name.
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_SURVEY_H
#define SUPERVISOR_SERVICES_BACKUP_SURVEY_H

#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

#define SURVEY_LEFT_OUT_MAX 64

enum survey_change {
	SURVEY_SAME,
	SURVEY_CHANGED, /* a directory is gone, or a file may have been renamed */
	SURVEY_MOVED,	/* old files are in a directory with a new name */
};

/* The caller sets the first four, and the rest to zero. */
struct survey {
	const char *top;
	const char *excluded; /* a list (exclude.h); survey_begin() adds what it leaves out */
	uint64_t holes_max;   /* bytes in one sparse file */
	size_t entries_max;   /* in one directory; 0: any number */

	size_t left_out;
	char note[300]; /* names the first of them, with the reason */
	char moved[100];

	time_t begun;
	uint64_t *directory; /* a hash of the path and inode of each */
	size_t directories, found_again;
	enum survey_change change;
	char path[PATH_MAX + NAME_MAX + 1];
};

void survey_begin(struct survey *survey);
enum survey_change survey_end(struct survey *survey);

#endif
