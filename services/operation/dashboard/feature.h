/* The status page and its diagram (docs/operate/monitor.md). */
#ifndef SUPERVISOR_SERVICES_DASHBOARD_FEATURE_H
#define SUPERVISOR_SERVICES_DASHBOARD_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature dashboard_feature;

int dashboard_worker(int argc, char **argv);
int cmd_dashboard(int argc, char **argv);
int cmd_diagram(int argc, char **argv);

#endif
