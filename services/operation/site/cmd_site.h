/* `supervisor site add`, for the verbs that add a site too. */
#ifndef SUPERVISOR_SERVICES_SITE_CMD_SITE_H
#define SUPERVISOR_SERVICES_SITE_CMD_SITE_H

#include "services/operation/site/site_edit.h"

/* Fills in `name` and `user`. Returns the text with the new section last; NULL after a message. */
const char *cmd_site_add(struct arena *arena, const struct cluster *cluster, const char *text,
			 struct new_site *site);

#endif
