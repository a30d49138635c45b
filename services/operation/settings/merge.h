/*
 * A three-way merge of cluster files: by section, and by key in a section that both sides have
 * changed. All lines of a repeated key count as one value.
 */
#ifndef SUPERVISOR_SERVICES_SETTINGS_MERGE_H
#define SUPERVISOR_SERVICES_SETTINGS_MERGE_H

#include "src/base/arena.h"
#include "src/syntax/difference.h"

/*
 * Returns `theirs` with the changes from `base` to `mine`, in the arena. NULL: they conflict, and
 * each conflict was logged. No file may have a section twice.
 */
const char *merge(struct arena *arena, struct difference_text base, struct difference_text mine,
		  struct difference_text theirs);

#endif
