/*
 * Gives a request's body a length:
 *
 *   supervisor worker spool SITES SCRIPT WEB-SERVER PHP-ADDRESS…
 *
 * PHP must be told the length first, so lighttpd would collect a chunked body in memory, of which a
 * web node has little. It streams such a request here instead. A small body is kept in memory. A
 * larger one is stored in its own site, against that site's quota: SCRIPT does that in the site's
 * PHP workers, since web nodes cannot write. The whole request then goes back to lighttpd with a
 * Content-Length, and passes all guards again. A page never sees a body that was cut off.
 */
#include <arpa/inet.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sodium.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/web/lighttpd/feature.h"
#include "services/web/lighttpd/request.h"
#include "src/base/fastcgi_call.h"
#include "src/base/log.h"
#include "src/base/random.h"
#include "src/base/socket.h"
#include "src/syntax/values.h"
#include "src/worker/clients.h"
#include "src/worker/worker.h"

#define PORTION_BYTES (1024 * 1024) /* served.lua counts that against `requests` */
#define TOKEN_BYTES   16
#define OWN_ADDRESS   "127.0.0.77" /* lighttpd.conf.in believes its X-Forwarded-For */
#define PHP_WAIT_S    60

struct spool {
	const char *sites, *script;
	struct sockaddr_in web_server;
	char **php_addresses;
	struct request request;
	char root[PATH_MAX / 2];
	char token[2 * TOKEN_BYTES + 1]; /* the stored body's name; "": it is in `portion` */
	char portion[PORTION_BYTES];
	uint64_t bytes;
};

/* The status of SCRIPT; 503 if no php node answers. */
static int ask_php(const struct spool *spool, const char *query, size_t bytes)
{
	const struct fastcgi_call call = {.script = spool->script,
					  .query = query,
					  .root = spool->root,
					  .body = spool->portion,
					  .body_bytes = bytes};
	int status = 0;

	for (char **address = spool->php_addresses; *address && status == 0; address++) {
		const struct in_addr php = {inet_addr(*address)};
		const int fd = socket_connect_tcp(php, spool->request.port, PHP_WAIT_S);
		if (fd < 0)
			continue;
		status = fastcgi_ask(fd, &call) ? fastcgi_answer(fd, spool->root, NULL, NULL) : 0;
		close(fd);
	}
	return status == 200 || status == 507 ? status : 503;
}

/* An HTTP status. */
static int receive(struct spool *spool)
{
	uint8_t token[TOKEN_BYTES];
	char query[128];

	do {
		const ssize_t n = request_read_body(&spool->request, spool->portion, PORTION_BYTES);
		if (n < 0)
			return 400;
		if (spool->bytes == 0 && spool->request.ended) {
			spool->bytes = (uint64_t)n;
			return 200;
		}
		if (spool->bytes == 0) {
			if (!random_at_once(token, sizeof(token)))
				return 503;
			sodium_bin2hex(spool->token, sizeof(spool->token), token, sizeof(token));
		}
		snprintf(query, sizeof(query), "name=%s&at=%llu", spool->token,
			 (unsigned long long)spool->bytes);
		const int status = ask_php(spool, query, (size_t)n);
		if (status != 200)
			return status;
		spool->bytes += (uint64_t)n;
	} while (!spool->request.ended);
	return 200;
}

/* The site may have put anything there. The mount follows no link. */
static int open_stored(const struct spool *spool)
{
	char path[PATH_MAX];
	struct stat st;

	snprintf(path, sizeof(path), "%s/%s/%s/.uploads/%s", spool->sites, spool->request.store,
		 spool->request.site, spool->token);
	const int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
	if (fd >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode) &&
	    (uint64_t)st.st_size == spool->bytes)
		return fd;
	/* Also after a write error that NFS told only at close(2), which PHP ignores. */
	log_warnx("%s: an upload is not there as it was stored", spool->request.site);
	return -1;
}

static int connect_back(const struct spool *spool)
{
	const struct sockaddr_in own = {.sin_family = AF_INET,
					.sin_addr = {inet_addr(OWN_ADDRESS)}};
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	char length[64];

	snprintf(length, sizeof(length), "Content-Length: %llu\r\n\r\n",
		 (unsigned long long)spool->bytes);
	if (fd >= 0 && bind(fd, (const struct sockaddr *)&own, sizeof(own)) == 0 &&
	    connect(fd, (const struct sockaddr *)&spool->web_server, sizeof(own)) == 0 &&
	    socket_send_all(fd, spool->request.head, spool->request.head_bytes) &&
	    socket_send_all(fd, length, strlen(length)))
		return fd;
	log_warn("connect to the web server");
	return -1;
}

/* Both ways at once: a page may respond before it has read the body. `file`: -1 if there is none.
 */
static void exchange(struct spool *spool, int client, int server, int file)
{
	static char response[16384];
	ssize_t sent = 0, have = file < 0 ? (ssize_t)spool->bytes : 0;

	for (;;) {
		if (sent == have && file >= 0) {
			sent = 0;
			have = read(file, spool->portion, PORTION_BYTES);
			file = have > 0 ? file : -1;
		}
		struct pollfd wait[] = {{server, POLLIN | (sent < have ? POLLOUT : 0), 0},
					{client, 0, 0}};
		if (have < 0 || poll(wait, 2, -1) < 0 || wait[1].revents)
			return;
		if (wait[0].revents & ~POLLOUT) {
			const ssize_t n = socket_receive(server, response, sizeof(response));
			if (n <= 0 || !socket_send_all(client, response, (size_t)n))
				return;
		} else {
			const ssize_t n = send(server, spool->portion + sent, (size_t)(have - sent),
					       MSG_DONTWAIT | MSG_NOSIGNAL);
			sent += n > 0 ? n : 0;
		}
	}
}

/* In a process of its own, whose end closes all descriptors. */
static int serve(void *owner, int client, size_t others)
{
	struct spool *spool = owner;
	FILE *in = fdopen(client, "r");
	int file = -1, server = -1;
	char text[128];

	(void)others;
	if (!in || !request_read_head(&spool->request, in))
		return 0;
	snprintf(spool->root, sizeof(spool->root), "%s/%s", spool->sites, spool->request.site);
	int status = receive(spool);
	if (status == 200 && ((spool->token[0] && (file = open_stored(spool)) < 0) ||
			      (server = connect_back(spool)) < 0))
		status = 503;
	if (status == 200) {
		exchange(spool, client, server, file);
	} else {
		snprintf(text, sizeof(text), "HTTP/1.1 %d Not stored\r\nContent-Length: 0\r\n\r\n",
			 status);
		(void)socket_send_all(client, text, strlen(text));
	}
	shutdown(client, SHUT_RDWR);
	shutdown(server, SHUT_RDWR);
	snprintf(text, sizeof(text), "name=%s", spool->token);
	if (spool->token[0])
		ask_php(spool, text, 0);
	return 0;
}

int spool_worker(int argc, char **argv)
{
	static struct spool spool;
	char *colon = argc > 4 ? strchr(argv[3], ':') : NULL;
	int64_t port;

	if (!colon || !number_in(colon + 1, 1, UINT16_MAX, &port))
		return worker_usage("usage: spool SITES SCRIPT ADDRESS:PORT PHP-ADDRESS…");
	*colon = '\0';
	spool.sites = argv[1];
	spool.script = argv[2];
	spool.web_server = (struct sockaddr_in){.sin_family = AF_INET,
						.sin_port = htons((uint16_t)port),
						.sin_addr = {inet_addr(argv[3])}};
	spool.php_addresses = argv + 4;
	clients_serve(serve, &spool);
}
