#include "services/web/page-cache/purge.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/web/page-cache/feature.h"
#include "services/web/page-cache/pages.h"
#include "src/clusterfile/current.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/cli/client.h"

#define PATIENCE_S 5

bool purge_send(const struct cluster_node *node, const char *lines)
{
	const int fd = socket_connect_tcp(node->address.address, PURGE_PORT, PATIENCE_S);
	char byte = 0;

	if (fd < 0)
		return false;
	const bool done = socket_send_all(fd, lines, strlen(lines)) && shutdown(fd, SHUT_WR) == 0 &&
			  socket_receive(fd, &byte, 1) == 1;
	close(fd);
	return done;
}

void purge_serve(int client, const struct cluster *cluster)
{
	FILE *in = fdopen(client, "r");
	char name[NAME_BYTES];

	if (!in)
		return;
	alarm(4 * PATIENCE_S);
	while (fscanf(in, "%31s", name) == 1)
		if (cluster_find_share(cluster, name))
			pages_purge(cluster_find_share(cluster, name));
	(void)socket_send_all(client, "", 1);
	fclose(in);
}

int cmd_cache(int argc, char **argv)
{
	static struct arena arena;
	struct client_options options;
	int code = EXIT_FINE;

	if (client_options(argc, argv, 2, 2, &options) < 0)
		return EXIT_USAGE;
	if (strcmp(options.argument[0], "purge") != 0)
		return usage_error(argv[0], "found \"%s\", expected purge", options.argument[0]);
	const struct cluster *cluster = current_cluster(&arena, options.run_dir);
	const struct cluster_share *site =
		cluster ? cluster_find_share(cluster, options.argument[1]) : NULL;
	if (!site || !cache_site(site)->life_ms) {
		log_warnx("found \"%s\", expected a site with the key page-cache",
			  options.argument[1]);
		return EXIT_NO;
	}
	for (const struct cluster_node *node = cluster->node;
	     node < cluster->node + cluster->node_count; node++)
		if (strcmp(node->role, "web") == 0 && !purge_send(node, site->name)) {
			log_warn("%s is not purged, which does not matter if it is off",
				 node->name);
			code = EXIT_NO;
		}
	return code;
}
