#include "services/database/client.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "src/base/log.h"

static _Noreturn void become_client(const char *socket, int in, int out)
{
	char place[256];

	snprintf(place, sizeof(place), "--socket=%s", socket);
	signal(SIGPIPE, SIG_DFL);
	if (dup2(in, 0) == 0 && dup2(out, 1) == 1)
		execl(CLIENT, CLIENT, "--no-defaults", place, "--user=root", "--batch",
		      "--skip-column-names", "--unbuffered", (char *)NULL);
	log_warn("run " CLIENT);
	_exit(127);
}

int client_open(struct client *client, const char *socket)
{
	int in[2] = {-1, -1}, out[2] = {-1, -1};

	if (pipe2(in, O_CLOEXEC) < 0 || pipe2(out, O_CLOEXEC) < 0 || (client->pid = fork()) < 0) {
		log_warn("start " CLIENT);
		return -1;
	}
	if (client->pid == 0)
		become_client(socket, in[0], out[1]);
	signal(SIGPIPE, SIG_IGN); /* that it has ended is seen where it would answer */
	close(in[0]);
	close(out[1]);
	client->from = out[0];
	client->to = fdopen(in[1], "w");
	return client->to ? 0 : -1;
}

void client_close(struct client *client)
{
	fclose(client->to);
	close(client->from);
	while (waitpid(client->pid, NULL, 0) < 0 && errno == EINTR)
		;
}

int client_answer(struct client *client, char *line, size_t bytes, int stop, int ms)
{
	struct pollfd wait[] = {{.fd = client->from, .events = POLLIN},
				{.fd = stop, .events = POLLIN}};
	size_t used = 0;

	fflush(client->to);
	for (;;) {
		const int ready = poll(wait, 2, ms);
		if (ready < 0 && errno == EINTR)
			continue;
		if (ready <= 0 || wait[1].revents != 0)
			return ready < 0 ? -1 : 0;
		/* One byte at a time: the next line is the next answer's. They are short. */
		char c;
		if (read(client->from, &c, 1) != 1)
			return -1;
		if (c == '\n')
			break;
		if (used + 1 < bytes)
			line[used++] = c;
	}
	line[used] = '\0';
	return 1;
}

pid_t client_run(int in, int out, const char *const argument[])
{
	pid_t pid = fork();

	if (pid != 0)
		return pid;
	signal(SIGPIPE, SIG_DFL);
	if (dup2(in, 0) == 0 && dup2(out, 1) == 1)
		execv(argument[0], (char *const *)(uintptr_t)argument);
	log_warn("run %s", argument[0]);
	_exit(127);
}

bool client_ended_well(pid_t pid)
{
	int status = -1;

	while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	return status == 0;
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
