/*
 * A node's report: lines of text, of which a reader skips those that it does not know. Nodes of
 * neighbouring releases exchange them. A reader trusts a report only about its sender.
 *
 *   boot ID                   first
 *   replication whole|partial of a data node with a peer
 *   suspended SITE            nothing on this node uses the site's files
 *   event TIME KIND TEXT      the latest events of this boot
 *   failed SERVICE REASON
 *   alarm SERVICE TEXT        SERVICE is "-" if the text sums up items, for a reader that knows none
 *   item KIND SITE TEXT       one alarm (src/worker/alarms.h); SITE may be "-"
 *   NAME: TEXT                a line "# TEXT" of the service NAME or NAME@… (src/worker/metrics.h)
 *
 * It travels over TCP from a reserved port, as NFS does, and ends with a NUL.
 */
#ifndef SUPERVISOR_SERVICES_MONITOR_REPORT_H
#define SUPERVISOR_SERVICES_MONITOR_REPORT_H

#include <stdio.h>

#include "src/worker/text.h"
#include "src/cli/view.h"
#include "src/site/visits.h"

#define REPORT_PORT	 499 /* no site's or operator's port can be below 1024 */
#define REPORT_REPEAT_MS 10000

struct report {
	const char *text; /* "": none */
	time_t received;
	bool current; /* the node is up, and has sent this lately in its present boot */
};

void report_print(FILE *to, struct view *view, const struct cluster *cluster);
/* On a collector: one for each member, in the view's arena. */
struct report *reports_load(struct view *view);
bool report_has(const struct report *report, const char *prefix, const char *rest);

#endif
