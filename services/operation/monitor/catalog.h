/* All metrics, with their types and meanings. Pure. */
#ifndef SUPERVISOR_SERVICES_MONITOR_CATALOG_H
#define SUPERVISOR_SERVICES_MONITOR_CATALOG_H

#include <stdio.h>

/* Groups lines of samples by metric, as Prometheus' text format requires. Other lines are dropped. */
void catalog_print(FILE *to, const char *samples);

#endif
