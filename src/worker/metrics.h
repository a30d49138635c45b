/*
 * A worker publishes its figures in the file $METRICS_FILE, as samples in Prometheus' text format.
 * `monitor` serves them, and sends lines that begin with "# " in the node's report.
 *
 * The file of the service NAME@INSTANCE is /run/metrics-NAME/INSTANCE, and that of NAME is
 * /run/metrics-NAME/node. Without the variable nothing is written.
 */
#ifndef SUPERVISOR_WORKER_METRICS_H
#define SUPERVISOR_WORKER_METRICS_H

#include <stdint.h>
#include <stdio.h>

/* Begins the next version of the file. */
FILE *metrics_begin(void);
/* `name` comes without "supervisor_", and must be in `monitor`/catalog.c. */
void metrics_put(const char *name, uint64_t value);
void metrics_put_site(const char *name, const char *site, uint64_t value);
/* Writes the file, if it has changed. A failure is logged. */
void metrics_publish(void);
/* For a worker that narrows its own sandbox. NULL: there is no file. */
const char *metrics_directory(void);

#endif
