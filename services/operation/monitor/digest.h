/* Problems as a person can read them: the same problem of many sites is one line. */
#ifndef SUPERVISOR_SERVICES_MONITOR_DIGEST_H
#define SUPERVISOR_SERVICES_MONITOR_DIGEST_H

#include "services/operation/monitor/problems.h"
#include "src/syntax/lines.h"

#define DIGEST_APART 3 /* so many problems of a group still get a line each */

struct digest_line {
	const char *title, *text;
	struct words titles; /* of a group's problems; none for a single one */
};

/* All zero at first. The owner frees the arena. */
struct digest {
	struct arena arena;
	struct problem *problem; /* digest_end() empties a title that has come before */
	size_t problems;
	struct digest_line *line;
	size_t lines;
	bool outage;
};

/* For struct problem_search. A title that comes again counts once. */
void digest_add(void *digest, const struct problem *problem);
/* Makes the lines. Outages come first, then the cluster's other problems, then those of sites. */
void digest_end(struct digest *digest);

#endif
