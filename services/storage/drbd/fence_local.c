#include "services/storage/drbd/fence_local.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "src/base/descriptor.h"
#include "src/base/run_directory.h"
#include "src/cluster/fence.h"

void fence_client_init(struct fence_client *client, enum fence_client_kind kind)
{
	*client = (struct fence_client){.fd = -1, .kind = kind};
}

void fence_client_close(struct fence_client *client)
{
	fd_drop(&client->fd);
	client->known = false;
}

static bool ask(struct fence_client *client)
{
	const struct fence_question question = {FENCE_LOCAL_MAGIC, client->kind};
	struct sockaddr_un to = {.sun_family = AF_UNIX};

	snprintf(to.sun_path, sizeof(to.sun_path), "%s/" FENCE_SOCKET_NAME, run_directory());
	client->fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (client->fd >= 0 && connect(client->fd, (struct sockaddr *)&to, sizeof(to)) == 0 &&
	    send(client->fd, &question, sizeof(question), MSG_NOSIGNAL) == sizeof(question))
		return true;
	fence_client_close(client);
	return false;
}

bool fence_ask_reset(void)
{
	struct fence_client client;

	fence_client_init(&client, FENCE_CLIENT_LOST);
	const bool asked = ask(&client);
	fence_client_close(&client);
	return asked;
}

static bool is_valid(const struct fence_word *word)
{
	return word->magic == FENCE_LOCAL_MAGIC && word->state <= FENCE_LOST &&
	       word->may_write <= 1 && word->resume <= 1 && word->force <= 1;
}

bool fence_client_step(struct fence_client *client, uint64_t now_ms)
{
	const bool knew = client->known;
	bool news = false;

	if (client->fd < 0) {
		if (now_ms < client->retry_at_ms)
			return false;
		client->retry_at_ms = now_ms + FENCE_LOCAL_RETRY_MS;
		if (!ask(client))
			return false;
	}
	for (;;) {
		struct fence_word word;
		ssize_t n = recv(client->fd, &word, sizeof(word), MSG_TRUNC);
		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0 && errno == EAGAIN)
			return news;
		if (n != sizeof(word) || !is_valid(&word)) {
			fence_client_close(client);
			return knew || news;
		}
		client->word = word;
		client->known = news = true;
	}
}

size_t fence_client_poll(const struct fence_client *client, struct pollfd *fd, uint64_t now_ms,
			 int *timeout_ms)
{
	if (client->fd >= 0) {
		*fd = (struct pollfd){.fd = client->fd, .events = POLLIN};
		return 1;
	}
	const int left = client->retry_at_ms > now_ms ? (int)(client->retry_at_ms - now_ms) : 0;
	if (*timeout_ms < 0 || *timeout_ms > left)
		*timeout_ms = left;
	return 0;
}
