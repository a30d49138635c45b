#include "services/operation/monitor/catalog.h"

#include <string.h>

#include "src/worker/text.h"

static const struct metric {
	const char *name, *type, *help;
} metrics[] = {
	{"node_info", "gauge", "Name, role and release of this node."},
	{"node_ready", "gauge", "Whether all services of this node are up."},
	{"node_uptime_seconds", "gauge", "Time since process 1 started."},
	{"service_ready", "gauge", "Whether the service is ready."},
	{"service_failed", "gauge", "Whether the service has given up or keeps failing."},
	{"service_starts_total", "counter", "Starts of the service."},
	{"alarm", "gauge", "An alarm of a service; `supervisor why` has its text."},
	{"member_up", "gauge", "Whether this node hears that member."},
	{"member_left", "gauge", "Whether that member has shut down in order."},
	{"member_ready", "gauge", "Whether that member is ready and not drained."},
	{"member_round_trip_seconds", "gauge", "Round-trip time of gossip with that member."},
	{"lease_held", "gauge", "Whether this node holds the service address."},
	{"failovers_total", "counter", "Takeovers of the address from a dead node."},
	{"replication_connected", "gauge", "Whether DRBD is connected."},
	{"replication_up_to_date", "gauge", "Whether both disks are up to date."},
	{"storage_writable", "gauge", "Whether this data node may write."},
	{"disk_size_bytes", "gauge", "Size of the replicated filesystem."},
	{"disk_free_bytes", "gauge", "Free space of the replicated filesystem."},
	{"mail_sent_total", "counter", "Messages that the relay has accepted."},
	{"mail_refused_total", "counter", "Messages that were refused for good."},
	{"database_memory_bytes", "gauge", "Memory that the database server uses."},
	{"sites_awake", "gauge", "Sites with idle-stop that are awake on this php node."},
	{"sites_asleep", "gauge", "Sites whose memory this php node has paged out."},
	{"site_requests_total", "counter", "Responses of this web node, by class of status."},
	{"site_page_seconds", "histogram", "Time from a request for a PHP page to its last byte."},
	{"site_busy_workers", "gauge", "PHP workers that have a request."},
	{"site_workers_limit", "gauge", "The key workers."},
	{"site_waiting_requests", "gauge", "Requests that wait for a PHP worker."},
	{"site_cpu_seconds_total", "counter", "Processor time of pages, tasks and transfers."},
	{"site_cpu_percent", "gauge", "Use of one processor in the last five seconds."},
	{"site_memory_bytes", "gauge", "Memory of pages, tasks and transfers."},
	{"site_memory_limit_bytes", "gauge", "The key total-memory."},
	{"site_cpu_limit_percent", "gauge", "The key cpu; 0 for none."},
	{"site_processes", "gauge", "Processes and threads of its pages, or of its tasks."},
	{"site_processes_limit", "gauge", "The key processes."},
	{"site_open_files", "gauge", "Files of the site that are open on this node."},
	{"site_open_files_limit", "gauge", "The key open-files."},
	{"site_sockets", "gauge", "Network sockets of the site."},
	{"site_sockets_limit", "gauge", "The key sockets."},
	{"site_file_bytes_per_second", "gauge",
	 "Traffic with the file server in the last five seconds."},
	{"site_outgoing_connections_total", "counter", "Connections and datagrams to the outside."},
	{"site_database_queries", "gauge", "Statements that the database server runs now."},
	{"site_disk_bytes", "gauge", "Size of the files of the site's user."},
	{"site_quota_bytes", "gauge", "The key quota; 0 for none."},
	{"site_database_bytes", "gauge", "Size of the site's tables."},
	{"site_database_connections", "gauge", "Connections and running events of the site."},
	{"site_database_limit_bytes", "gauge", "The key database-size."},
	{"site_database_connections_limit", "gauge", "The key database-connections."},
	{"site_mail_waiting", "gauge", "Messages in the site's queue."},
	{"site_certificate_expiry_timestamp_seconds", "gauge", "End of the certificate in use."},
	{"site_backup_timestamp_seconds", "gauge", "Start of the last good backup; 0 for none."},
};

void catalog_print(FILE *to, const char *samples)
{
	char name[64], rest[TEXT_LINE_BYTES];

	for (size_t i = 0; i < sizeof(metrics) / sizeof(*metrics); i++) {
		const struct metric *metric = &metrics[i];
		const char *ends = strcmp(metric->type, "histogram") == 0 ? "_" : " {";
		size_t count = 0;
		snprintf(name, sizeof(name), "supervisor_%s", metric->name);
		for (const char *at = samples; text_next(&at, name, rest);) {
			if (strspn(rest, ends) == 0)
				continue;
			if (count++ == 0)
				fprintf(to, "# HELP %s %s\n# TYPE %s %s\n", name, metric->help,
					name, metric->type);
			fprintf(to, "%s%s\n", name, rest);
		}
	}
}
