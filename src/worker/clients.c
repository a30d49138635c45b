#include "src/worker/clients.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/worker/worker.h"

#define SOCKET_AGAIN 3 /* the same one (sd_listen_fds(3)); no program is to inherit it */

[[noreturn]] void clients_serve(int (*serve)(void *owner, int fd, size_t others), void *owner)
{
	size_t clients = 0;

	close(SOCKET_AGAIN);
	worker_hear_ends();
	for (;;) {
		const int fd = accept4(STDIN_FILENO, NULL, NULL, SOCK_CLOEXEC);
		while (clients > 0 && waitpid(-1, NULL, WNOHANG) > 0)
			clients--;
		if (fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOMEM))
			poll(NULL, 0, 100);
		if (fd < 0)
			continue;
		const pid_t pid = fork();
		if (pid == 0)
			_exit(serve(owner, fd, clients));
		if (pid < 0)
			log_warn("fork");
		else
			clients++;
		close(fd);
	}
}
