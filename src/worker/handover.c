#include "src/worker/handover.h"

#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/socket.h"

static bool send_descriptors(int fd)
{
	for (int i = STDIN_FILENO; i <= STDERR_FILENO; i++)
		if (socket_send_with(fd, "", 1, i) != 1)
			return false;
	return true;
}

static bool send_text(int fd, const char *text)
{
	return socket_send_all(fd, text, strlen(text) + 1);
}

int handover_run(int fd, const char *address, const char *forced, const char *command)
{
	uint8_t code = 0;

	if (strlen(command) >= HANDOVER_COMMAND_BYTES) {
		log_warnx("found a command of %zu bytes, expected fewer than %d", strlen(command),
			  HANDOVER_COMMAND_BYTES);
		return 1;
	}
	if (!send_descriptors(fd) || !send_text(fd, address) || !send_text(fd, forced) ||
	    !send_text(fd, command)) {
		log_warn("pass the command on");
		return 1;
	}
	/* What sshd closes must reach the program: this process keeps no end of it. */
	close(STDIN_FILENO);
	close(STDOUT_FILENO);
	if (socket_receive_all(fd, &code, 1) == 1)
		return code;
	log_warnx("the service was stopped before the command had ended");
	return 1;
}

static bool receive_text(int fd, char *text, size_t size)
{
	for (size_t used = 0; used < size && socket_receive(fd, text + used, 1) == 1; used++)
		if (text[used] == '\0')
			return true;
	return false;
}

bool handover_receive(int fd, struct handover *session)
{
	uint8_t byte = 0;

	for (int i = 0; i < 3; i++)
		if (socket_receive_with(fd, &byte, 1, 0, &session->standard[i]) != 1 ||
		    session->standard[i] < 0)
			return false;
	return receive_text(fd, session->address, sizeof(session->address)) &&
	       receive_text(fd, session->forced, sizeof(session->forced)) &&
	       receive_text(fd, session->command, sizeof(session->command));
}
