/*
 * The sizes of the databases' folders, without a regular stat(2) of each file: on OCFS2 the first
 * one takes cluster locks.
 *
 * 1. inotify(7) names the files that the server changes. They are measured at the next update.
 * 2. All other files are measured once, within a time limit for each update. Folders take turns.
 * 3. If events were lost, all files are measured again as in 2. The old sizes count until then.
 *
 * Changes by another node are not seen. Only the node of the server makes any.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_FOLDER_SIZES_H
#define SUPERVISOR_SERVICES_DATABASE_FOLDER_SIZES_H

#include <stddef.h>
#include <stdint.h>

struct folder_name {
	char text[5 * 64 + 1];
};

/* As the server encodes the name of a database that this program has made. */
struct folder_name folder_of_database(const char *name);

/* All zero at first. */
struct folder_size {
	uint64_t innodb, other_engines, temporary; /* bytes */
	bool partial;				   /* some files were never measured */

	/* Private. */
	char *path;
	int watch;
	void *files;			 /* tsearch(3) */
	struct sized_file *first, *last; /* the queue of rule 2 */
};

/* Repeat it while the folder is in use: it may have been replaced. A missing folder is empty. */
void folder_size_follow(struct folder_size *folder, const char *path);
/* `folder` must be all folders of the process. */
void folder_sizes_update(struct folder_size *folder, size_t count, uint32_t within_ms);

/* What a file takes of the disk. 0: it is missing, or no regular file. */
uint64_t folder_file_bytes(int directory, const char *name);

#endif
