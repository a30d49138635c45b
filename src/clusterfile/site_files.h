/*
 * Sites in files of their own: DIR/sites/NAME.conf. `check` and `apply` append them to
 * cluster.conf, each after a comment with its name. Nodes only know the joined file.
 */
#ifndef SUPERVISOR_CLUSTERFILE_SITE_FILES_H
#define SUPERVISOR_CLUSTERFILE_SITE_FILES_H

#include <stdio.h>
#include <time.h>

#include "src/syntax/file.h"
#include "src/syntax/report.h"

/* Whether that path below the directory is a site's file. */
bool site_file_is(const char *name);
void site_file_print(FILE *to, const char *name, const char *text, size_t size);
/* Prints all, and raises *changed to the time of the newest change. False when reported. */
bool site_files_print(FILE *to, const char *directory, time_t *changed,
		      struct config_report *report);
/*
 * For the joined text. Reports files that do not begin with a section, and adds the site's file and
 * line to the findings from number `first` on.
 */
void site_files_explain(const char *file, const char *text, size_t size, size_t first,
			struct config_report *report);

#endif
