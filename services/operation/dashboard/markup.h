/* What the page and the diagram share. Both are one line of text. */
#ifndef SUPERVISOR_SERVICES_DASHBOARD_MARKUP_H
#define SUPERVISOR_SERVICES_DASHBOARD_MARKUP_H

#include "services/operation/monitor/digest.h"

struct picture {
	const struct cluster *cluster;
	const struct view *view;
	const struct report *report;
	const struct digest *problems;
};

/* Prints markup, then `text` as text, then markup. */
void markup_text(FILE *to, const char *before, const char *text, const char *after);
/* Prints a file of this folder, without its line breaks. */
void markup_file(FILE *to, const char *name);

void diagram_print(FILE *to, const struct picture *picture);
/* The parts of the page below the problems. They change slowly, and cost more. */
void tables_print(FILE *to, const struct picture *picture);
void page_print(FILE *to, const struct picture *picture, const char *tables);

#endif
