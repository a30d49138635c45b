/*
 * The text of a configuration file as a tree: the file has sections, and a section has keys. Edits,
 * differences and merges work on this tree, so comments, order and layout stay. It knows no key's
 * meaning: cluster_parse() checks the result. Pure, but a lack of memory ends the process.
 */
#ifndef SUPERVISOR_CLUSTERFILE_DOCUMENT_H
#define SUPERVISOR_CLUSTERFILE_DOCUMENT_H

#include <stdio.h>

#include "src/syntax/lines.h"

struct span {
	const char *text; /* NULL: there is no such file */
	size_t size;
};

/* A file, a section or a key. A file's first section is its top, whose strings are all empty. */
struct part {
	struct line line;
	const char *id; /* "[site SHORT-NAME]" or "KEY = VALUE", however it was spelled */
	/* Whole lines. The part is printed as `comments`, `text`, its parts, and `after`. */
	const char *comments, *text, *after;
	struct part *part;
	size_t count;
	struct part *in[3]; /* private: the same part in each file of a comparison */
};

/* NULL: it is no text. Wrong lines are reported too, and stay as if they were comments. `report` may
 * be NULL. All results are in the arena. */
[[nodiscard]] struct part *document_read(struct arena *arena, struct config_report *report,
					 const char *name, struct span from);
[[nodiscard]] const char *document_text(struct arena *arena, const struct part *part);
/* `name`: from site_name(). NULL: there is no such section. */
[[nodiscard]] struct part *document_site(const struct part *file, const char *name);

/* These change only what is printed: read the text again to see their result. */
/* Comments before the section and after its last key stay. */
void document_remove(struct arena *arena, struct part *section);
/* `keys`: "KEY KEY". Their comments stay. */
void document_drop(struct part *section, const char *keys);
/* After the last key of a section, or at the end of a file. */
void document_add(struct arena *arena, struct part *part, const char *lines);

/*
 * Prints each line that only one file has, after '-' or '+', below the header of its section.
 * Comments, spelling and order do not count. Returns how many lines differ; `to` may be NULL.
 */
size_t document_difference(FILE *to, struct span old, struct span new);
/*
 * Returns `theirs` with the changes from `base` to `mine`: by section, and by key in a section that
 * both have changed. All lines of a repeated key are one value. No file may have a section twice.
 * NULL: each conflict was reported.
 */
[[nodiscard]] const char *document_merge(struct arena *arena, struct config_report *report,
					 struct span base, struct span mine, struct span theirs);

#endif
