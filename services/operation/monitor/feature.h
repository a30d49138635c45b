/*
 * Metrics, events, and the reports in which nodes tell each other of their state
 * (docs/operate/monitor.md).
 *
 *   monitor    all nodes    records the node's events, and sends its report
 *   collector  data nodes   keeps the latest report of each node in memory
 *   history    data nodes   keeps the reports' events on the replicated filesystem
 *   metrics    all nodes    responds to Prometheus
 */
#ifndef SUPERVISOR_SERVICES_MONITOR_FEATURE_H
#define SUPERVISOR_SERVICES_MONITOR_FEATURE_H

#include "src/site/site.h"

extern const struct feature monitor_feature;

struct monitor_settings {
	struct words metrics_from;
	uint16_t metrics_port;
	bool web_collects; /* set by the features that read reports on web nodes */
};

static inline struct monitor_settings *monitor_settings(const struct cluster *cluster)
{
	return feature_settings(&monitor_feature, KEYS_TOP, cluster->settings);
}

int monitor_worker(int argc, char **argv);
int collector_worker(int argc, char **argv);
int history_worker(int argc, char **argv);
int metrics_worker(int argc, char **argv);
int cmd_events(int argc, char **argv);
int cmd_metrics(int argc, char **argv);

#endif
