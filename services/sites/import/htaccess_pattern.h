/*
 * From Apache's regular expressions to the patterns of `closed`: one for each alternative. Pure.
 * Letters may change their case.
 */
#ifndef SUPERVISOR_SERVICES_IMPORT_HTACCESS_PATTERN_H
#define SUPERVISOR_SERVICES_IMPORT_HTACCESS_PATTERN_H

#include "src/base/arena.h"
#include "src/config/service.h"

#define GLOBS_MAX 256

/* Matches a whole text. `*` is any characters but a slash, `**` any characters. */
struct glob {
	const char *text;
	bool wider;	/* it matches more than the expression: `[0-9]+` became `*` */
	bool loose_dot; /* it matches less: a dot that stands for any character became a dot */
};

struct globs {
	struct glob glob[GLOBS_MAX];
	size_t count;
	bool spares_well_known; /* by a lookahead, which the globs do not have */
};

/*
 * `*budget` is the number of bytes that it may still take from the arena. False: the expression is
 * wrong, not understood, or has too many alternatives.
 */
bool globs_of_regex(struct arena *arena, size_t *budget, const char *regex, struct globs *out);
/* False only if no text can match both. */
bool globs_may_overlap(const char *one, const char *other);

#endif
