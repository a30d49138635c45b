/*
 * Variables in words of service and profile files and in template files (*.in).
 *
 *   %%            a percent sign
 *   %i            the instance: NAME of share@NAME, the number of a pool's member
 *   %{NAME}       one value, or a list: the scope knows which
 *   %{LIST:TEXT}  the elements of a list joined by TEXT, a single value
 *
 * Addresses come without their prefix length. A word with a list variable is repeated once per
 * element (an empty list: no word), and so is a line of a template file; two different lists in one
 * word or line are refused. In a template file, the lines between "%{each LIST}" and "%{end}", each
 * on a line of its own, are repeated as a whole for each element, and %i is that element. There are
 * no blocks in blocks.
 *
 * Order: a line is split into words first, then words are expanded, then their meaning is read.
 * What a variable brings in is never split, never expanded again and never a comment.
 */
#ifndef SUPERVISOR_SYNTAX_EXPAND_H
#define SUPERVISOR_SYNTAX_EXPAND_H

#include "src/syntax/lines.h"

#define TEMPLATE_BYTES_MAX (8u * 1024u * 1024u) /* of an expanded template file */

#define VARIABLE_BYTES 96 /* between the braces */

/* What a variable stands for: one value, or a list. */
struct value {
	struct words words;
	bool list;
	char name[VARIABLE_BYTES]; /* of the variable */
};

struct expander {
	struct arena *arena; /* all that is made on the way */
	const struct place *place;
	const struct expand_scope *scope;
};

struct expand_scope {
	const char *instance; /* NULL: none */
	/* Fills `value` for the variable value->name. False: reported. */
	bool (*read)(const struct expander *e, struct value *value);
	const void *context; /* for `read` */
	bool *suited; /* set where a value suits this machine, and no file says it; NULL: not asked */
	size_t scaled; /* the size that `scale` has given the service; 0: none */
};

/*
 * All return false (NULL) after having reported. Results live in the arena, all that is made on the
 * way in the scratch arena.
 */
bool expand_words(struct arena *arena, struct arena *scratch, const struct place *place,
		  const struct expand_scope *scope, const struct words *in, struct words *out);
/* A text that stands for one value: list variables only joined. */
const char *expand_one(struct arena *arena, struct arena *scratch, const struct place *place,
		       const struct expand_scope *scope, const char *text);
/* A template file of `size` bytes, named `file` in messages; *out_bytes without the NUL at its end.
 */
const char *expand_template(struct arena *arena, struct arena *scratch,
			    struct config_report *report, const char *file,
			    const struct expand_scope *scope, const char *text, size_t size,
			    size_t *out_bytes);

#endif
