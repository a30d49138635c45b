#include "services/sites/ssh/pump.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"

/* One direction: what was read is looked at message by message, and then written. */
struct way {
	int from, to; /* -1: closed */
	uint8_t bytes[2 * SFTP_MESSAGE_BYTES];
	size_t sent, ready, there; /* from each of these to the next: to write, to look at */
};

/* True: a message was looked at. */
static bool look(struct way *way, struct uploads *uploads, bool asks)
{
	static uint8_t message[SFTP_MESSAGE_BYTES];
	uint8_t *at = way->bytes + way->ready;
	const size_t length = sftp_length(at, way->there - way->ready);

	/* A path may grow, by less than this; then there must be room behind what is not written
	 * yet. */
	if (length == 0 || (asks && uploads->asked) ||
	    way->there - way->sent + SFTP_PATH_BYTES > sizeof(way->bytes))
		return false;
	if (length > SFTP_MESSAGE_BYTES) {
		log_warnx("found what is no message of SFTP");
		way->there = way->ready;
		fd_drop(&way->from);
		return false;
	}
	memcpy(message, at, length);
	const size_t now = asks ? uploads_ask(uploads, message, length)
				: uploads_answer(uploads, message, length);
	const size_t rest = way->there - way->ready - length;
	if (way->ready + now + rest > sizeof(way->bytes)) {
		memmove(way->bytes, way->bytes + way->sent, way->there - way->sent);
		way->ready -= way->sent;
		way->there -= way->sent;
		way->sent = 0;
		at = way->bytes + way->ready;
	}
	memmove(at + now, at + length, rest);
	memcpy(at, message, now);
	way->ready += now;
	way->there = way->ready + rest;
	return true;
}

static void finish(struct way *way)
{
	fd_drop(&way->from);
	fd_drop(&way->to);
}

static void take(struct way *way)
{
	ssize_t got;

	if (way->sent > 0) {
		memmove(way->bytes, way->bytes + way->sent, way->there - way->sent);
		way->ready -= way->sent;
		way->there -= way->sent;
		way->sent = 0;
	}
	got = read(way->from, way->bytes + way->there, SFTP_MESSAGE_BYTES - way->there);
	if (got > 0)
		way->there += (size_t)got;
	if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR)) {
		fd_drop(&way->from);
	}
}

static void give(struct way *way)
{
	const ssize_t sent = write(way->to, way->bytes + way->sent, way->ready - way->sent);

	if (sent > 0)
		way->sent += (size_t)sent;
	else if (sent < 0 && errno != EAGAIN && errno != EINTR)
		finish(way);
}

/* Nothing more comes, and all was passed on. */
static bool is_over(const struct way *way, const struct uploads *uploads, bool asks)
{
	return way->from < 0 && way->sent == way->ready &&
	       !(asks && uploads->asked && way->there > way->ready);
}

void pump(struct uploads *uploads, const int client[2], const int server[2])
{
	static struct way ways[2];
	struct way *ask = &ways[0], *answer = &ways[1];

	signal(SIGPIPE, SIG_IGN);
	ask->from = client[0];
	ask->to = server[1];
	answer->from = server[0];
	answer->to = client[1];
	for (int i = 0; i < 2; i++) {
		fcntl(ways[i].from, F_SETFL, O_NONBLOCK);
		fcntl(ways[i].to, F_SETFL, O_NONBLOCK);
	}
	while (answer->to >= 0 && !is_over(answer, uploads, false)) {
		/* An answer may let the next question pass. */
		while (look(answer, uploads, false) || look(ask, uploads, true))
			;
		if (ask->to >= 0 && is_over(ask, uploads, true))
			finish(ask);
		struct pollfd wait[4];
		for (int i = 0; i < 2; i++) {
			const struct way *way = &ways[i];
			const bool room = way->there - way->sent < SFTP_MESSAGE_BYTES;
			wait[2 * i] =
				(struct pollfd){.fd = room ? way->from : -1, .events = POLLIN};
			wait[2 * i + 1] = (struct pollfd){
				.fd = way->ready > way->sent ? way->to : -1, .events = POLLOUT};
		}
		if (poll(wait, 4, -1) < 0 && errno != EINTR)
			break;
		for (int i = 0; i < 2; i++) {
			if (wait[2 * i].revents)
				take(&ways[i]);
			if (wait[2 * i + 1].revents)
				give(&ways[i]);
		}
	}
	finish(ask);
	finish(answer);
}
