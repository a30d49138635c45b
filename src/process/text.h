/* Text put together in a buffer of fixed size, where nothing may be allocated. */
#ifndef SUPERVISOR_PROCESS_TEXT_H
#define SUPERVISOR_PROCESS_TEXT_H

#include <stddef.h>

struct text {
	char *start;
	size_t used, size;
	bool full; /* something did not fit */
};

void text_add(struct text *text, const char *more);
void text_add_number(struct text *text, unsigned long number);

#endif
