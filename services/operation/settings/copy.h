/*
 * An operator's copy of the cluster file. `config` begins it with the comment "#: version HASH", a
 * hash of the sections and keys. By that hash `apply` finds the stored version that the copy is
 * based on, to merge it. The nodes store the file without the comment. Pure.
 */
#ifndef SUPERVISOR_SERVICES_SETTINGS_COPY_H
#define SUPERVISOR_SERVICES_SETTINGS_COPY_H

#include <stdio.h>

#include "src/clusterfile/document.h"

enum copy_state { COPY_UNMARKED, COPY_CURRENT, COPY_OUTDATED, COPY_REDACTED };

void copy_print(FILE *to, struct span file);
/* Without comments, and without the keys that only an admin may see. */
void copy_print_redacted(FILE *to, struct span file, bool (*is_secret)(const char *key));
void copy_print_unmarked(FILE *to, struct span copy);
enum copy_state copy_state(struct span copy, struct span present);

#endif
