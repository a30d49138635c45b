#include "services/sites/database/client.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/subprocess.h"

static int open_client(struct client *client, const char *option, const char *where,
		       const char *user)
{
	char place[256];
	/* A statement can hold passwords, so a failed one is not repeated in the log. */
	const char *const argument[] = {CLIENT,
					CLIENT_OPTIONS,
					place,
					"--user",
					user,
					"--batch",
					"--skip-column-names",
					"--unbuffered",
					"--skip-print-query-on-error",
					NULL};
	int in[2] = {-1, -1}, out[2] = {-1, -1};

	snprintf(place, sizeof(place), "--%s=%s", option, where);
	if (pipe2(in, O_CLOEXEC) < 0 || pipe2(out, O_CLOEXEC) < 0 ||
	    (client->pid = client_run(in[0], out[1], argument)) < 0) {
		log_warn("start " CLIENT);
		for (int end = 0; end < 2; end++) {
			close(in[end]);
			close(out[end]);
		}
		return -1;
	}
	signal(SIGPIPE, SIG_IGN); /* that it has ended is seen where it would answer */
	close(in[0]);
	close(out[1]);
	client->from = out[0];
	client->next = client->end = 0;
	client->to = fdopen(in[1], "w");
	return client->to ? 0 : -1;
}

int client_open(struct client *client, const char *socket)
{
	return open_client(client, "socket", socket, "root");
}

int client_open_for(struct client *client, const struct database *database)
{
	return database->host ? open_client(client, "host", database->host, database_user(database))
			      : client_open(client, database->socket);
}

void client_close(struct client *client)
{
	fclose(client->to);
	close(client->from);
	subprocess_wait(client->pid);
}

/* Returns as client_answer(). */
static int hear_more(struct client *client, int stop, int ms)
{
	struct pollfd wait[] = {{.fd = client->from, .events = POLLIN},
				{.fd = stop, .events = POLLIN}};
	int ready = 0;

	do
		ready = poll(wait, 2, ms);
	while (ready < 0 && errno == EINTR);
	if (ready <= 0 || wait[1].revents != 0)
		return ready < 0 ? -1 : 0;
	const ssize_t count = read(client->from, client->heard, sizeof(client->heard));
	if (count <= 0)
		return -1;
	client->next = 0;
	client->end = (size_t)count;
	return 1;
}

int client_answer(struct client *client, char *line, size_t bytes, int stop, int ms)
{
	size_t used = 0;

	fflush(client->to);
	for (;;) {
		const int heard = client->next < client->end ? 1 : hear_more(client, stop, ms);
		if (heard <= 0)
			return heard;
		const char c = client->heard[client->next++];
		if (c == '\n')
			break;
		if (used + 1 < bytes)
			line[used++] = c;
	}
	line[used] = '\0';
	return 1;
}

long client_execute(const char *socket, const char *format, ...)
{
	struct client client;
	va_list arguments;
	char line[32];
	long number = 0;
	int answered = 0;

	if (client_open(&client, socket) < 0)
		return -1;
	fputs("SET NAMES utf8mb4;\nUSE mysql;\nDELIMITER //\n", client.to);
	va_start(arguments, format);
	vfprintf(client.to, format, arguments);
	va_end(arguments);
	fputs("SELECT ''//\n", client.to);
	while ((answered = client_answer(&client, line, sizeof(line), -1, -1)) > 0 && *line)
		number = strtol(line, NULL, 10);
	client_close(&client);
	return answered > 0 ? number : -1;
}

static int restore_sigpipe(const void *unused)
{
	(void)unused;
	signal(SIGPIPE, SIG_DFL);
	return 0;
}

pid_t client_run(int in, int out, const char *const argument[])
{
	return subprocess_start(&(struct subprocess){.argv = (char *const *)(uintptr_t)argument,
						     .input = in,
						     .output = out,
						     .prepare = restore_sigpipe});
}

static int hide_supervisor(const void *unused)
{
	(void)unused;
	unsetenv("LISTEN_FDS");
	unsetenv("NOTIFY_SOCKET");
	return 0;
}

pid_t client_run_server(int in, int out, int errors, char *const argument[])
{
	return subprocess_start(&(struct subprocess){.argv = argument,
						     .input = in,
						     .output = out,
						     .errors = errors,
						     .flags = SUBPROCESS_TIED,
						     .prepare = hide_supervisor});
}

bool client_ended_well(pid_t pid)
{
	return subprocess_wait(pid) == 0;
}

char *client_printable(char *text)
{
	for (char *at = text; *at; at++)
		if ((unsigned char)*at < ' ' || *at == 0x7f)
			*at = ' ';
	return text;
}

void client_read_messages(int fd, char *text, size_t bytes)
{
	ssize_t length = read(fd, text, bytes - 1);

	while (length > 0 && text[length - 1] == '\n')
		length--;
	text[length > 0 ? length : 0] = '\0';
	client_printable(text);
}
