/*
 * The cluster's history is a set of lines "TIME NODE KIND TEXT", so any copies of it can be merged.
 * Each node has its own allowance for each kind, and cannot displace the events of another.
 */
#ifndef SUPERVISOR_SERVICES_MONITOR_HISTORY_H
#define SUPERVISOR_SERVICES_MONITOR_HISTORY_H

#include "src/config/cluster.h"
#include "src/syntax/types.h"

#define HISTORY_COPY  "/run/history/events" /* of what is stored, for readers that must not wait */
#define HISTORY_BYTES (32 << 20)
#define HISTORY_KEPT  500 /* for each node and kind */

/* Adds stored lines, or with `node` the events of its report. Malformed lines are skipped. */
void history_add_lines(struct arena *arena, struct words *lines, const char *node,
		       const char *text);
/* Adds the events of all reports that this node has. */
void history_add_reports(struct arena *arena, struct words *lines, const struct cluster *cluster);
/* Sorts by time, and drops duplicates and what exceeds an allowance or HISTORY_BYTES. */
void history_settle(struct words *lines);
/* All that this node has in memory, settled. */
struct words history_load(struct arena *arena, const struct cluster *cluster);

#endif
