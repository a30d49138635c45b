/*
 * Counts what a user's files take, as OCFS2's quota does: one file for each inode, and the bytes
 * of its clusters. Data that are stored inside the inode take none.
 */
#ifndef SUPERVISOR_SERVICES_QUOTA_RECOUNT_WALK_H
#define SUPERVISOR_SERVICES_QUOTA_RECOUNT_WALK_H

#include <stddef.h>
#include <stdint.h>

struct count {
	uint32_t user;
	double bytes, files;  /* each of a file's n hard links counts 1/n */
	uint64_t fingerprint; /* differs if one of the user's files or directories has changed */
	bool incomplete;      /* a directory of the user could not be read, or is too deep */
};

/* Adds everything below `directory` to the counts of its owners. Follows no link. -1 with errno. */
int count_tree(const char *directory, struct count *counts, size_t length);

#endif
