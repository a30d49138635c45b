/* `supervisor apply`, for the verbs that edit the cluster file. */
#ifndef SERVICES_SETTINGS_CMD_APPLY_H
#define SERVICES_SETTINGS_CMD_APPLY_H

#include "src/base/arena.h"
#include "src/cli/options.h"

/* Returns the new cluster file, in the arena; NULL after a message. */
typedef const char *cluster_editor(struct arena *arena, const struct client_options *options,
				   const char *text);

/* Edits the current cluster file and applies the result. `edit` runs again if another command goes
 * first. Returns an exit code. */
int apply_edit(const struct client_options *options, cluster_editor *edit);

#endif
