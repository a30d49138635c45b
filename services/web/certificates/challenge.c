#include "services/web/certificates/challenge.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/web/certificates/order.h"
#include "src/base/log.h"
#include "src/base/random.h"
#include "src/base/replace.h"
#include "src/base/small_file.h"
#include "src/syntax/lines.h"

#define BASE64URL ALPHANUMERIC "_-"

static bool consists_of(const char *text, const char *characters)
{
	return text[0] && text[strspn(text, characters)] == '\0';
}

void challenge_withdraw(struct challenge *challenge)
{
	if (challenge->path[0] && unlink(challenge->path) < 0 && errno != ENOENT)
		log_warn("remove %s", challenge->path);
	challenge->path[0] = '\0';
}

static bool publish(struct challenge *challenge, const char *token, const char *response)
{
	char *path = challenge->path, draft[PAIR_PATH_BYTES];
	const struct replace_options options = {.draft = draft, .mode = 0644, .ignore_umask = true};

	snprintf(draft, sizeof(draft), "%s/" CHALLENGE_FOLDER, challenge->store);
	mkdir(draft, 0700);
	chmod(draft, 0755); /* for lighttpd */
	snprintf(draft, sizeof(draft), "%s/" CHALLENGE_FOLDER "/.new", challenge->store);
	snprintf(path, PAIR_PATH_BYTES, "%s/" CHALLENGE_FOLDER "/%.200s", challenge->store, token);
	return replace_or_warn(path, response, strlen(response), &options);
}

void challenge_keep_token(const char *store, const char *name, char token[CHALLENGE_TOKEN_BYTES])
{
	struct challenge file = {.store = store};
	uint8_t bytes[CHALLENGE_TOKEN_BYTES / 2];

	snprintf(file.path, sizeof(file.path), "%s/" CHALLENGE_FOLDER "/%s", store, name);
	if (small_file_read(AT_FDCWD, file.path, token, CHALLENGE_TOKEN_BYTES) ==
	    CHALLENGE_TOKEN_BYTES - 1)
		return;
	if (!random_at_once(bytes, sizeof(bytes)))
		fatal("make a token");
	publish(&file, name, sodium_bin2hex(token, CHALLENGE_TOKEN_BYTES, bytes, sizeof(bytes)));
}

bool challenge_handle(struct challenge *challenge, struct challenge_request *request)
{
	const size_t last = CHALLENGE_TEXT_BYTES - 1;

	request->method[last] = request->host[last] = request->token[last] =
		request->response[last] = '\0';
	challenge_withdraw(challenge);
	if (strcmp(request->method, "done") == 0) {
		challenge->host[0] = '\0';
		challenge->passed++;
	}
	if (strcmp(request->method, "begin") != 0)
		return true;
	/* RFC 8555. The authority chooses no file, and puts no page of its own on all sites. */
	if (!consists_of(request->token, BASE64URL) ||
	    !consists_of(request->response, BASE64URL ".") ||
	    !publish(challenge, request->token, request->response))
		return false;
	memcpy(challenge->host, request->host, sizeof(challenge->host));
	return true;
}

bool challenge_serve(struct challenge *challenge, int hook)
{
	struct challenge_request request = {0};

	if (recv(hook, &request, sizeof(request), 0) <= 0)
		return false;
	const char done = (char)challenge_handle(challenge, &request);
	send(hook, &done, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
	return true;
}

int order_hook(int argc, char **argv)
{
	struct challenge_request request = {0};
	char done = 0;

	/* What is refused here, uacme asks for in another way, if there is one. */
	if (argc != 6 || strcmp(argv[2], "http-01") != 0)
		return 1;
	snprintf(request.method, sizeof(request.method), "%s", argv[1]);
	snprintf(request.host, sizeof(request.host), "%s", argv[3]);
	snprintf(request.token, sizeof(request.token), "%s", argv[4]);
	snprintf(request.response, sizeof(request.response), "%s", argv[5]);
	return send(CHALLENGE_SOCKET, &request, sizeof(request), 0) < 0 ||
	       recv(CHALLENGE_SOCKET, &done, 1, 0) != 1 || !done;
}
