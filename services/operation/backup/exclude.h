/*
 * What a backup leaves out, in a task (task.h).
 *
 * A pattern is a relative path, in the syntax that restic and fnmatch(3) share. A list has one
 * pattern in each line.
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_EXCLUDE_H
#define SUPERVISOR_SERVICES_BACKUP_EXCLUDE_H

/* The pattern for that path. `stars`: each * stays a wildcard. */
char *exclude_pattern(const char *path, bool stars);
bool exclude_matches(const char *list, const char *path);
/* The patterns for what is in that directory, relative to it. */
const char *exclude_below(const char *list, const char *directory);
/*
 * Moves what the list matches from the replaced files to the restored ones, and says so. No site
 * may be able to change either directory. It can be repeated, and only warns of a failure.
 */
void exclude_keep(const char *list, int from, int to);

#endif
