#include "src/site/wake.h"

#include <poll.h>
#include <string.h>

#include "src/base/socket.h"

#define TRIES	 20 /* the socket is opened in the same moment as the site's port */
#define PAUSE_MS 100

int wake_and_connect(const char *site, const char *path)
{
	static int hold;
	char byte = 0;

	hold = socket_connect(WAKE_SOCKET);
	const bool woken = hold >= 0 && socket_send_all(hold, site, strlen(site)) &&
			   socket_receive(hold, &byte, 1) == 1;
	for (int tries = woken ? TRIES : 1;; poll(NULL, 0, PAUSE_MS)) {
		const int fd = socket_connect(path);
		if (fd >= 0 || --tries == 0)
			return fd;
	}
}
