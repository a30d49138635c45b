/*
 * Paths in a site's directory, which the site may change at the same time. No link is followed.
 * Operators read and type them as "/a/b%20c" (src/base/percent.h).
 */
#ifndef SUPERVISOR_SERVICES_EXAMINE_SITE_PATH_H
#define SUPERVISOR_SERVICES_EXAMINE_SITE_PATH_H

#include "src/cli/options.h"
#include "src/site/site.h"

/* Reads `files ACTION SITE …` with that many further arguments. False after a usage error. */
bool site_path_options(int argc, char **argv, const char *action, int least, int most,
		       struct client_options *options, char site[NAME_BYTES]);
/* To the form "a/b c"; "" is the site's directory. False after a usage error. */
bool site_path_parse(const char *word, char *path, size_t bytes);
/* From that form. The caller frees the result. */
char *site_path_show(const char *path);
/* The caller frees the result. */
char *site_path_join(const char *directory, const char *name);
/*
 * Opens the directory that has the path's last part, and points `name` to that part; "." for "".
 * Ends the process if there is no such file, or if the site is in quarantine.
 */
int site_path_open(const char *site, const char *path, const char **name);

#endif
