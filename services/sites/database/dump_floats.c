#include "services/sites/database/dump_floats.h"

#include <poll.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "services/sites/database/name_set.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/base/subprocess.h"

/* A packet begins with three bytes of length and one of sequence. The command 3 is a query. */
#define HEADER_BYTES 4
#define ROWS_QUERY   "\3SELECT /*!40001 SQL_NO_CACHE */ "

#define QUOTED(name) "CONCAT('`', REPLACE(" name ", '`', '``'), '`')"
#define TABLE	     QUOTED("TABLE_NAME")
#define COLUMN	     QUOTED("COLUMN_NAME")
/* A hash, because a name can have any character. */
#define KEYS "SELECT SHA2(CONCAT(" TABLE ", '.', " COLUMN "), 256) " FLOAT_COLUMNS
#define ROUNDED                                                                                   \
	"SET NAMES utf8mb4;\nUSE `%s`\nDELIMITER //\n"                                            \
	"FOR f IN (SELECT " TABLE " AS t, " COLUMN " AS c " FLOAT_COLUMNS                         \
	" AND IS_GENERATED = 'NEVER' AND BINARY TABLE_NAME NOT IN (SELECT TABLE_NAME FROM "       \
	"information_schema.VIEWS WHERE TABLE_SCHEMA = DATABASE())) "                             \
	"DO EXECUTE IMMEDIATE CONCAT('SELECT ? FROM ', f.t, ' WHERE ', f.c, ' <> CAST(CONCAT(', " \
	"f.c, ') AS FLOAT) LIMIT 1') USING CONCAT(f.t, '.', f.c); END FOR//\nSELECT ''//\n"

struct relay {
	const struct database *database;
	int writer, server;
	struct name_set floats; /* KEYS */
	bool has_floats;
};

/* Returns an exit code. The dump then fails, because it has no connection. */
static int fail(const char *step)
{
	log_warn("the relay for " CLIENT_DUMP " cannot %s", step);
	return 1;
}

/* `name` is at an opening backtick. The length includes both. */
static int quoted_length(const char *name)
{
	const char *end = name;

	while (*end == '`') {
		end = strchrnul(end + 1, '`');
		end += *end != '\0';
	}
	return (int)(end - name);
}

static const char *next_name(const char *at)
{
	return strchr(at + quoted_length(at), '`');
}

/* Only once the dump has its snapshot: a later change of a column's type makes the dump fail. */
static void find_floats(struct relay *relay)
{
	struct client client;

	if (client_open_for(&client, relay->database) < 0)
		_exit(1);
	fprintf(client.to, KEYS, relay->database->name);
	if (name_set_ask(&relay->floats, &client, "", -1) <= 0)
		_exit(1);
	client_close(&client);
	relay->has_floats = true;
}

static bool is_float(const struct relay *relay, const char *table, const char *column)
{
	uint8_t hash[crypto_hash_sha256_BYTES];
	char text[512];

	snprintf(text, sizeof(text), "%.*s.%.*s", quoted_length(table), table,
		 quoted_length(column), column);
	crypto_hash_sha256(hash, (const uint8_t *)text, strlen(text));
	return name_set_has(&relay->floats, sodium_bin2hex(text, sizeof(text), hash, sizeof(hash)));
}

/* The last name of the query is that of the table. Returns a new query, which the caller frees. */
static char *widen(struct relay *relay, const char *query, size_t *bytes)
{
	const char *table = NULL, *done = query;
	char *wide = NULL;
	FILE *to = open_memstream(&wide, bytes);

	if (!to)
		_exit(fail("change a query"));
	if (!relay->has_floats)
		find_floats(relay);
	for (const char *name = next_name(query); name; name = next_name(name))
		table = name;
	for (const char *name = next_name(query); name && table && name != table;
	     name = next_name(name)) {
		if (!is_float(relay, table, name))
			continue;
		fprintf(to, "%.*sCAST(%.*s AS DOUBLE)", (int)(name - done), done,
			quoted_length(name), name);
		done = name + quoted_length(name);
	}
	fputs(done, to);
	if (fclose(to) != 0)
		_exit(fail("change a query"));
	return wide;
}

/* The most columns with the longest names fill a small part of one packet. */
static bool pass_request(struct relay *relay)
{
	uint8_t header[HEADER_BYTES];

	if (socket_receive_all(relay->writer, header, sizeof(header)) <= 0)
		return false;
	size_t bytes = header[0] | (size_t)header[1] << 8 | (size_t)header[2] << 16;
	char *body = calloc(1, bytes + 1), *wide = NULL;
	bool good = body && socket_receive_all(relay->writer, body, bytes) > 0;
	if (good && strncmp(body, ROWS_QUERY, strlen(ROWS_QUERY)) == 0)
		wide = widen(relay, body, &bytes);
	for (size_t i = 0; i < HEADER_BYTES - 1; i++)
		header[i] = (uint8_t)(bytes >> 8 * i);
	good = good && socket_send_all(relay->server, header, sizeof(header)) &&
	       socket_send_all(relay->server, wide ? wide : body, bytes);
	free(wide);
	free(body);
	return good;
}

static bool pass_response(const struct relay *relay)
{
	char data[65536];
	const ssize_t bytes = socket_receive(relay->server, data, sizeof(data));

	return bytes > 0 && socket_send_all(relay->writer, data, (size_t)bytes);
}

/* Any process can connect to an abstract socket, and the server takes the relay's client for root. */
static int accept_only(int listener, pid_t writer)
{
	for (;;) {
		struct ucred peer = {0};
		socklen_t bytes = sizeof(peer);
		const int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
		if (fd < 0 || (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &bytes) == 0 &&
			       peer.pid == writer && peer.uid == geteuid()))
			return fd;
		close(fd);
	}
}

static int serve(int listener, pid_t writer, const struct database *database)
{
	struct relay relay = {.database = database, .writer = accept_only(listener, writer)};

	if (relay.writer < 0)
		return fail("accept the connection");
	close(listener);
	relay.server = socket_connect(database->socket);
	if (relay.server < 0)
		return fail("connect to the server");
	struct pollfd ends[] = {{.fd = relay.writer, .events = POLLIN},
				{.fd = relay.server, .events = POLLIN}};
	while (poll(ends, 2, -1) > 0 &&
	       (ends[0].revents ? pass_request(&relay) : pass_response(&relay)))
		;
	return 0;
}

pid_t dump_floats_relay(int listener, pid_t writer, const struct database *database)
{
	const pid_t pid = subprocess_fork(SUBPROCESS_TIED);

	if (pid < 0)
		fail("start");
	if (pid == 0)
		_exit(serve(listener, writer, database));
	return pid;
}

int dump_floats_listen(char name[FLOATS_SOCKET_BYTES])
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	socklen_t bytes = sizeof(address);
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	/* unix(7): without a name, the kernel chooses an abstract one of five characters. */
	if (fd >= 0 && bind(fd, (struct sockaddr *)&address, sizeof(sa_family_t)) == 0 &&
	    listen(fd, SOMAXCONN) == 0 &&
	    getsockname(fd, (struct sockaddr *)&address, &bytes) == 0) {
		snprintf(name, FLOATS_SOCKET_BYTES, "@%.5s", address.sun_path + 1);
		return fd;
	}
	fail("listen");
	if (fd >= 0)
		close(fd);
	return -1;
}

bool dump_floats_are_short(const struct database *database)
{
	struct client client;
	char line[512];
	bool all = true;
	int answered = 0;

	if (client_open_for(&client, database) < 0)
		return false;
	fprintf(client.to, ROUNDED, database->name, database->name);
	while ((answered = client_answer(&client, line, sizeof(line), -1, -1)) > 0 && *line) {
		log_warnx("an owner's dump or copy rounds the FLOAT values of %s to six digits; "
			  "the nightly dump does not",
			  client_printable(line));
		all = false;
	}
	client_close(&client);
	return all && answered > 0;
}
