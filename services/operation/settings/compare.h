/* The differences between two sets of settings, for the operator. */
#ifndef SUPERVISOR_SERVICES_SETTINGS_COMPARE_H
#define SUPERVISOR_SERVICES_SETTINGS_COMPARE_H

#include <stdio.h>

#include "services/operation/settings/bundle.h"

/* Both print the differences, unless `to` is NULL, and return their number. */
size_t compare_bundles(FILE *to, const struct bundle *old, const struct bundle *new);
size_t compare_cluster_files(FILE *to, struct span old, struct span new);
/* Adds what they have printed to the command's output. */
void compare_show(const char *text);

#endif
