#include "services/web/nginx/feature.h"

#include <fcntl.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/syntax/values.h"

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

	if (argc < 2 || !given || !number_in(given, 1, 64, &count)) {
		log_warnx("expected PROGRAM [ARGUMENT…], and sockets");
		return 2;
	}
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

static const struct worker workers[] = {
	{"nginx", launch},
	{0},
};

const struct feature nginx_feature = {.variables = nginx_variables, .workers = workers};
