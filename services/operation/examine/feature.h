/*
 * Lets an operator read a site's files, also while it is suspended (docs/troubleshoot/hacked.md).
 * This happens on a data node, which has no PHP and no shell, so none of the site's code can run.
 *
 * The feature `backup` adds the rows that need a backup, or its lock against a restore.
 */
#ifndef SUPERVISOR_SERVICES_EXAMINE_FEATURE_H
#define SUPERVISOR_SERVICES_EXAMINE_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature examine_feature;

int cmd_files_list(int argc, char **argv);
int cmd_files_cat(int argc, char **argv);
int cmd_files_tar(int argc, char **argv);

#endif
