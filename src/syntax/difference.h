/*
 * What two files of configuration say otherwise: comments, blanks and the order of sections do not
 * count. For people.
 */
#ifndef SUPERVISOR_SYNTAX_DIFFERENCE_H
#define SUPERVISOR_SYNTAX_DIFFERENCE_H

#include <stddef.h>

struct difference_text {
	const char *text; /* NULL: there is no such file */
	size_t size;
};

/*
 * Calls each() for every line that only one of them has: '-' the old one, '+' the new one; before
 * the first of a section with ' ' and the section's head, or '-' or '+' if the whole section is
 * only there. Returns how many lines were told; a file that is no text has none.
 */
size_t difference(const struct difference_text *old, const struct difference_text *new,
		  void (*each)(void *owner, char sign, const char *line), void *owner);

#endif
