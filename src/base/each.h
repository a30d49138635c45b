/*
 * Loops over a directory or a file. They close it however they are left, and keep errno. One that
 * could not be opened (NULL) is empty, and an error ends the loop: so they are not for a caller
 * that must know it has seen everything.
 *
 *	FOR_EACH_ENTRY(entry, opendir("/sys/block"))
 *		puts(entry.name);
 */
#ifndef SUPERVISOR_BASE_EACH_H
#define SUPERVISOR_BASE_EACH_H

#include <dirent.h>
#include <stdio.h>

/* Without "." and "..". */
#define FOR_EACH_ENTRY(it, directory)                                                     \
	for ([[gnu::cleanup(each_entry_end)]] struct each_entry it = {.in = (directory)}; \
	     each_entry_next(&(it));)

/* Lines of any length, so not of a file that a site writes. */
#define FOR_EACH_LINE(it, file)                                                    \
	for ([[gnu::cleanup(each_line_end)]] struct each_line it = {.in = (file)}; \
	     each_line_next(&(it));)

/* Over the `bytes` that one read(2) of inotify has put into `buffer`; none for -1. */
#define FOR_EACH_EVENT(it, buffer, bytes)                               \
	for (const struct inotify_event *(it) = (const void *)(buffer); \
	     (const char *)(it) - (buffer) < (bytes);                   \
	     (it) = (const void *)((const char *)((it) + 1) + (it)->len))

struct each_entry {
	DIR *in;
	int directory; /* its descriptor, for openat(2) */
	const char *name;
	unsigned char type; /* DT_… */
};

struct each_line {
	FILE *in;
	char *text; /* with its newline */
	size_t room;
};

/* fdopendir(3) that also takes -1, and closes `fd` if it fails. */
[[nodiscard]] DIR *directory_of(int fd);

bool each_entry_next(struct each_entry *entry);
void each_entry_end(struct each_entry *entry);
bool each_line_next(struct each_line *line);
void each_line_end(struct each_line *line);

#endif
