/* Forwards the services' logs to a syslog server, over TCP (docs/operate/monitor.md). */
#ifndef SUPERVISOR_SERVICES_SYSLOG_FEATURE_H
#define SUPERVISOR_SERVICES_SYSLOG_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature syslog_feature;

int syslog_worker(int argc, char **argv);

#endif
