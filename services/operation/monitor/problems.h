/* What needs a person, by a collector's view and reports. Pure. */
#ifndef SUPERVISOR_SERVICES_MONITOR_PROBLEMS_H
#define SUPERVISOR_SERVICES_MONITOR_PROBLEMS_H

#include "services/operation/monitor/report.h"

#define PROBLEM_TITLE_BYTES 128
#define PROBLEM_TEXT_BYTES  500

struct problem {
	/* The same on all nodes for as long as it lasts. Made of checked names only. */
	char title[PROBLEM_TITLE_BYTES];
	char text[PROBLEM_TEXT_BYTES]; /* printable; it may quote a site */
	uint32_t after_s;	       /* it is worth a message when it has lasted so long */
	uint32_t calm_s;	       /* it is over when it has been absent for so long */
	bool outage;		       /* it stops the sites */
	bool reported;		       /* it is from another node's report */
};

struct problem_search {
	const struct cluster *cluster;
	const struct view *view;
	const struct report *report;
	/* A title may come several times, from several nodes. */
	void (*found)(void *owner, const struct problem *problem);
	/* Optional. A data node that was lost stays a problem until its disk is up to date. */
	bool (*is_open)(void *owner, const char *title);
	void *owner;
};

void problems_find(const struct problem_search *search);
/*
 * The same problem of several sites is a group. Returns the length of the part of the title that
 * they share, such as "alarm quota" or "service php-cgi@"; 0: it is not of a site.
 */
size_t problem_group(const char *title);
/* The site in such a title. Returns `name`. */
const char *problem_site(const char *title, char name[NAME_BYTES]);
/* Whether a data node says that both disks are up to date, and none says otherwise. */
bool problems_replicated(const struct view *view, const struct report *report);

#endif
