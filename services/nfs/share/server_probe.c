#include "services/nfs/share/server_probe.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/statfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/loop.h"

#define ANSWER_MS 500 /* any later one is waited for in vain, if the server moves */
#define AGAIN_MS  100
/* The kernel's own ERESTARTSYS. A request that a forced unmount ends returns it to the caller. */
#define FORCED 512

/* One byte for each answer. A byte in `requests` makes it ask at once. */
static void ask_for_ever(const char *directory, int interval_ms, int answers, int requests)
{
	struct statfs status;

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	for (;;) {
		const int error = statfs(directory, &status) == 0 ? 0 : errno;
		/* Any other error counts as a response of the server. */
		const char byte = error == FORCED || error == EIO ? '-' : '+';
		if (write(answers, &byte, 1) < 0)
			_exit(0);
		struct pollfd wait = {.fd = requests, .events = POLLIN};
		char bytes[64];
		/* After a whole interval, the next forced unmount would end the request at once. */
		if (poll(&wait, 1, error == FORCED ? AGAIN_MS : interval_ms) <= 0)
			continue;
		if (read(requests, bytes, sizeof(bytes)) <= 0)
			_exit(0);
		interval_ms = SERVER_PROBE_INTERVAL_MS;
	}
}

static void start_child(struct server_probe *probe)
{
	int answers[2], requests[2];

	probe->child = probe->answers = probe->requests = -1;
	if (pipe2(answers, O_CLOEXEC) < 0) {
		log_warn("pipe");
		return;
	}
	if (pipe2(requests, O_CLOEXEC | O_NONBLOCK) < 0) {
		log_warn("pipe");
		close(answers[0]);
		close(answers[1]);
		return;
	}
	probe->child = fork();
	if (probe->child == 0) {
		close(answers[0]);
		close(requests[1]);
		ask_for_ever(probe->directory, probe->interval_ms, answers[1], requests[0]);
	}
	close(answers[1]);
	close(requests[0]);
	probe->answers = answers[0];
	probe->requests = requests[1];
	if (probe->child < 0)
		log_warn("fork");
}

void server_probe_start(struct server_probe *probe, const char *directory, bool rarely)
{
	*probe = (struct server_probe){.directory = directory,
				       .interval_ms = rarely ? SERVER_PROBE_RARE_MS
							     : SERVER_PROBE_INTERVAL_MS,
				       .heard_ms = loop_now_ms()};
	for (size_t i = 0; i < SERVER_PROBES_EARLIER; i++)
		probe->earlier[i] = -1;
	start_child(probe);
}

void server_probe_stop(const struct server_probe *probe)
{
	if (probe->child > 0)
		kill(probe->child, SIGKILL);
	for (size_t i = 0; i < SERVER_PROBES_EARLIER; i++)
		if (probe->earlier[i] > 0)
			kill(probe->earlier[i], SIGKILL);
	close(probe->answers);
	close(probe->requests);
}

static void look_for_ends(struct server_probe *probe)
{
	for (pid_t ended; (ended = waitpid(-1, NULL, WNOHANG)) > 0;) {
		probe->child = ended == probe->child ? -1 : probe->child;
		for (size_t i = 0; i < SERVER_PROBES_EARLIER; i++)
			if (ended == probe->earlier[i])
				probe->earlier[i] = -1;
	}
}

/* Another one beside the child, whose question is left alone. False: too many wait already. */
static bool add_child(struct server_probe *probe)
{
	size_t place = 0;

	look_for_ends(probe);
	while (place < SERVER_PROBES_EARLIER && probe->earlier[place] > 0)
		place++;
	if (place == SERVER_PROBES_EARLIER)
		return false;
	close(probe->answers);
	close(probe->requests);
	probe->earlier[place] = probe->child;
	start_child(probe);
	return true;
}

bool server_probe_ask(struct server_probe *probe)
{
	probe->interval_ms = SERVER_PROBE_INTERVAL_MS;
	if (loop_now_ms() - probe->heard_ms > SERVER_PROBE_INTERVAL_MS + ANSWER_MS)
		return add_child(probe);
	/* A full pipe holds requests enough. */
	if (probe->child > 0 && write(probe->requests, "?", 1) < 0 && errno != EAGAIN)
		log_warn("ask the server");
	return false;
}

int server_probe_hear(struct server_probe *probe)
{
	char bytes[64];
	const ssize_t n = read(probe->answers, bytes, sizeof(bytes));

	if (n <= 0)
		return -1;
	if (!memchr(bytes, '+', (size_t)n))
		return 0;
	probe->heard_ms = loop_now_ms();
	return 1;
}
