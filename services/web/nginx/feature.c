#include "services/web/nginx/feature.h"

#include <fcntl.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/web/lighttpd/feature.h"
#include "services/web/nginx/blocks.h"
#include "services/web/page-cache/feature.h"
#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/clusterfile/sections.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"

/* Only the first binding to an interface needs no privilege, and the socket outlives nginx. */
static void keep_local_if_inner(int fd)
{
	struct sockaddr_in own = {0};
	char interface[IF_NAMESIZE] = "";

	if (getsockname(fd, (struct sockaddr *)&own, &(socklen_t){sizeof(own)}) < 0)
		fatal("socket %d", fd);
	const uint16_t port = own.sin_family == AF_INET ? ntohs(own.sin_port) : 0;
	if (port != NGINX_INNER_HTTP && port != NGINX_INNER_HTTPS)
		return;
	getsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, interface, &(socklen_t){sizeof(interface)});
	if (!*interface && setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, "lo", sizeof("lo")) < 0)
		fatal("close port %u to the network", port);
}

/* nginx takes its sockets from $NGINX, and expects them not to block. */
static int launch(int argc, char **argv)
{
	static struct buffer list;
	const char *given = getenv("LISTEN_FDS");
	int64_t count = 0;

	if (argc < 2 || !given || !number_in(given, 1, 64, &count))
		return worker_usage("expected PROGRAM [ARGUMENT…], and sockets");
	buffer_begin(&list);
	for (int fd = 3; fd < 3 + count; fd++) {
		fcntl(fd, F_SETFL, O_NONBLOCK);
		keep_local_if_inner(fd);
		fprintf(list.stream, "%d;", fd);
	}
	buffer_end(&list);
	setenv("NGINX", list.text, 1);
	execv(argv[1], argv + 1);
	fatal("run %s", argv[1]);
}

static bool needs_nginx(const struct cluster_share *site)
{
	return site_can_rest(site) || cache_site(site)->life_ms > 0;
}

/* lighttpd alone gets no new features. A key that it cannot enforce belongs here. */
static void resolve(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;
	struct web_settings *web = web_settings(cluster);

	web->front |= web->unknown_hosts == UNKNOWN_REFUSE || web->client_connections ||
		      cluster->idle_stop_ms || cluster_any_site(cluster, needs_nginx);
	for (size_t i = 0; i < cluster->share_count; i++)
		cluster->share[i].behind_nginx = web->front;
	/* These do not imply it: a block must never restart the web servers. */
	if (!web->front && cluster_has_blocks(cluster))
		config_report_add(parser->report, parser->file, 0,
				  "found block, block-agent or block-query, expected front-proxy = "
				  "yes too: lighttpd alone blocks nothing");
}

static const struct worker workers[] = {
	{"nginx", launch},
	{0},
};

const struct feature nginx_feature = {
	.keys[KEYS_TOP] = {block_top_keys, sizeof(struct blocks), NULL},
	.keys[KEYS_SITE] = {block_site_keys, sizeof(struct blocks), NULL},
	.resolve = resolve,
	.variables = nginx_variables,
	.workers = workers,
};
