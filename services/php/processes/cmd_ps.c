/* supervisor ps SITE: the processes in the site's slice on this node (src/process/cgroup.h). */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "services/php/processes/feature.h"
#include "services/php/processes/process.h"
#include "src/base/descriptor.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/tree.h"
#include "src/cli/answer.h"
#include "src/cli/options.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/current.h"
#include "src/process/cgroup.h"
#include "src/site/site.h"

struct table {
	struct arena arena;
	bool json, has_rows;
};

static void print_process(struct table *table, const char *service, const struct process *process)
{
	const int64_t age_s = ((int64_t)loop_now_ms() - (int64_t)process->start_ms) / 1000;
	char command[PROCESS_COMMAND_BYTES];
	bool first = true;

	process_command(process->pid, SIZE_MAX, command);
	if (table->json) {
		json_open(&first, NULL, '{');
		json_string(&first, "service", service);
		json_number(&first, "pid", process->pid);
		json_number(&first, "parent", process->parent);
		json_string(&first, "state", (char[]){process->state, '\0'});
		json_number(&first, "age_s", age_s);
		json_number(&first, "cpu_ms", (int64_t)process->cpu_ms);
		json_number(&first, "memory_bytes", (int64_t)process->memory_bytes);
		json_string(&first, "command", command);
		json_close(&first, '}');
		return;
	}
	if (!table->has_rows)
		puts("SERVICE       PID  PARENT S   AGE/s  CPU/s   MiB  COMMAND");
	table->has_rows = true;
	printf("%-9.*s %7d %7d %c %7" PRId64 " %6" PRIu64 " %5" PRIu64 "  %s\n",
	       (int)strcspn(service, "@"), service, process->pid, process->parent, process->state,
	       age_s, process->cpu_ms / 1000, process->memory_bytes >> 20, command);
}

static int print_service(void *owner, int slice, const char *name, int depth)
{
	struct table *table = owner;
	const int service = tree_open(slice, name);

	(void)depth;
	if (service < 0)
		return 0; /* a file of the slice */
	const struct processes processes = processes_read(&table->arena, service);
	for (size_t i = 0; i < processes.count; i++)
		print_process(table, name, &processes.all[i]);
	return fd_close(service, 0);
}

int cmd_ps(int argc, char **argv)
{
	static struct table table;
	struct client_options options;
	char slice[CGROUP_NAME_BYTES];

	if (client_options(argc, argv, 1, 1, &options) < 0)
		return EXIT_USAGE;
	const struct cluster *cluster = current_cluster(&table.arena, options.run_dir);
	if (!cluster)
		return EXIT_NO;
	if (!cluster_find_share(cluster, options.argument[0]))
		fatalx("found \"%s\", expected a site of the cluster file", options.argument[0]);
	const int tree = cgroup_open_parent();
	if (tree < 0)
		fatal("open the cgroup of all services");
	snprintf(slice, sizeof(slice), CGROUP_SLICE "%s", options.argument[0]);
	table.json = options.json;
	answer_is_whole();
	if (tree_has(tree, slice) && tree_walk_below(tree, slice, 0, &table, print_service) < 0)
		fatal("read the cgroup %s", slice);
	return EXIT_FINE;
}
