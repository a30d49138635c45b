/* Text that is printed into memory. Not for process 1: a lack of memory ends the process. */
#ifndef SUPERVISOR_BASE_BUFFER_H
#define SUPERVISOR_BASE_BUFFER_H

#include <stdio.h>

/* All zero at first. The owner frees `text`. */
struct buffer {
	char *text; /* NULL before the first buffer_end() */
	size_t size;
	FILE *stream;
	char *next;
};

/* Begins a new text. The old one is valid until buffer_end(). */
FILE *buffer_begin(struct buffer *buffer);
/* Returns whether the text differs from the old one. */
bool buffer_end(struct buffer *buffer);

#endif
