/* supervisor events */
#include <unistd.h>

#include "services/operation/monitor/feature.h"
#include "services/operation/monitor/history.h"
#include "services/operation/monitor/report.h"
#include "src/clusterfile/current.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/line_filter.h"
#include "src/cli/verbs.h"

static void print_event(char *stamp, bool json, bool *first)
{
	char *node = text_split(stamp), *kind = text_split(node), *text = text_split(kind);

	if (!json) {
		printf("%s  %-8s %-8s %s\n", stamp, node, kind, text);
		return;
	}
	json_open(first, NULL, '{');
	json_string(first, "time", stamp);
	json_string(first, "node", node);
	json_string(first, "kind", kind);
	json_string(first, "text", text);
	json_close(first, '}');
}

int cmd_events(int argc, char **argv)
{
	static struct arena arena;
	struct client_options options;
	struct line_filter filter;
	bool first = true;

	if (client_options(argc, argv, 0, 0, &options) < 0 ||
	    !line_filter_init(&filter, argv[0], &options))
		return EXIT_USAGE;
	const struct cluster *cluster = current_cluster(&arena, options.run_dir);
	if (!cluster)
		return EXIT_NO;
	if (access(REPORTS, F_OK) < 0) {
		log_warnx("this node has no service `collector`: ask a data node");
		return EXIT_NO;
	}
	const struct words lines = history_load(&arena, cluster);
	size_t from = lines.count;
	for (long found = 0; from > 0 && found < filter.lines;)
		found += line_filter_passes(&filter, lines.word[--from]);
	if (options.json)
		json_open(&first, NULL, '[');
	for (size_t i = from; i < lines.count; i++)
		if (line_filter_passes(&filter, lines.word[i]))
			print_event(lines.word[i], options.json, &first);
	if (options.json)
		json_close(&first, ']');
	return EXIT_FINE;
}
