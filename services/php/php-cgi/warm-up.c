/*
 * Asks this node's workers of a site for some pages, one after the other, as a visitor would:
 *
 *   supervisor worker warm-up [--every=SECONDS] ADDRESS PORT HOST ROOT PAGE…
 *
 * A page is a script below ROOT, or / for its index.php. What they answer is logged, and is no
 * failure: a site that is broken or hangs must not keep the node from the visitors of the others.
 */
#include <arpa/inet.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/php/php-cgi/feature.h"
#include "src/base/fastcgi_call.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/socket.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"

#define EVERY	   "--every="
#define PATIENCE_S 60 /* for all of them */

enum { ADDRESS = 1, PORT, HOST, ROOT, PAGES };

static void give_up(int number)
{
	static const char text[] = "warm-up: a page takes too long: visitors come all the same\n";

	(void)number;
	(void)!write(STDERR_FILENO, text, sizeof(text) - 1);
	_exit(0);
}

static void ask(const struct sockaddr_in *workers, const char *host, const char *root,
		const char *page)
{
	char script[PATH_MAX];
	const struct fastcgi_call call = {
		.script = script, .query = "", .root = root, .host = host, .page = page};
	const uint64_t begin_ms = loop_now_ms();
	const int fd = socket_reserved(htonl(INADDR_LOOPBACK), 0);
	int status = 0;

	snprintf(script, sizeof(script), "%s%s", root, strcmp(page, "/") ? page : "/index.php");
	if (fd >= 0 && connect(fd, (const struct sockaddr *)workers, sizeof(*workers)) == 0 &&
	    fastcgi_ask(fd, &call))
		status = fastcgi_answer(fd, page, NULL, NULL);
	else
		log_warn("ask the workers for %s", page);
	if (status != 0)
		log_info("%s: status %d after %llu ms", page, status,
			 (unsigned long long)(loop_now_ms() - begin_ms));
	if (fd >= 0)
		close(fd);
}

int warm_up_worker(int argc, char **argv)
{
	struct sockaddr_in workers = {.sin_family = AF_INET};
	int64_t port, every_s = 0;

	if (argc > 1 && strncmp(argv[1], EVERY, strlen(EVERY)) == 0 &&
	    number_in(argv[1] + strlen(EVERY), 1, UINT16_MAX, &every_s)) {
		argc--;
		argv++;
	}
	if (argc < PAGES || inet_pton(AF_INET, argv[ADDRESS], &workers.sin_addr) != 1 ||
	    !number_in(argv[PORT], 1, UINT16_MAX, &port))
		return worker_usage("usage: warm-up [" EVERY
				    "SECONDS] ADDRESS PORT HOST ROOT PAGE…");
	workers.sin_port = htons((uint16_t)port);
	signal(SIGALRM, give_up);
	do {
		sleep((unsigned)every_s);
		alarm(PATIENCE_S);
		for (int i = PAGES; i < argc; i++)
			ask(&workers, argv[HOST], argv[ROOT], argv[i]);
		alarm(0);
	} while (every_s > 0);
	return 0;
}
