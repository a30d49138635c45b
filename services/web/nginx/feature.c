#include "services/web/nginx/feature.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/syntax/values.h"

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
