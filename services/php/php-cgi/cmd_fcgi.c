/*
 * supervisor fcgi ADDRESS:PORT SCRIPT [QUERY]: asks one PHP node directly, past the web servers.
 * What the script sends is printed as it comes, CGI header first. Source: FastCGI
 * Specification 1.0, sections 5 and 6: src/base/fastcgi_call.h.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "services/php/php-cgi/feature.h"
#include "src/base/fastcgi_call.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/client.h"
#include "src/syntax/values.h"

enum { CONNECT_S = 5 };

/* The status that the script gave, 0: there was no whole answer. */
static int print_answer(int fd, const char *target, bool json)
{
	char *text = NULL;
	size_t bytes = 0;
	bool first = true;

	if (!json)
		return fastcgi_answer(fd, target, stdout, stderr);
	FILE *kept = open_memstream(&text, &bytes);
	int status = kept ? fastcgi_answer(fd, target, kept, stderr) : 0;
	if (!kept || fclose(kept) != 0)
		fatal("keep the answer");
	if (status > 0) {
		json_open(&first, NULL, '{');
		json_number(&first, "status", status);
		json_string(&first, "answer", text);
		json_close(&first, '}');
	}
	free(text);
	return status;
}

int cmd_fcgi(int argc, char **argv)
{
	struct client_options options;
	struct listen_def address = {0};
	const struct timeval patience = {.tv_sec = CONNECT_S};

	if (client_options(argc, argv, 2, 3, &options) < 0)
		return EXIT_USAGE;
	const char *target = options.argument[0], *script = options.argument[1];
	const struct fastcgi_call call = {
		.script = script, .query = options.arguments > 2 ? options.argument[2] : ""};
	if (!internet_address(target, &address))
		return usage_error(argv[0], "expected an IP address and a port, found \"%s\"",
				   target);
	if (script[0] != '/')
		return usage_error(argv[0], "expected the script's absolute path, found \"%s\"",
				   script);
	int fd = socket(address.address.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0) {
		log_warn("socket");
		return EXIT_NO;
	}
	/* Also the deadline of connect(2). A script may take as long as it likes. */
	if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience)) < 0)
		log_warn("SO_SNDTIMEO");
	int code = EXIT_NO;
	if (connect(fd, (struct sockaddr *)&address.address, address.address_length) < 0) {
		/* EINPROGRESS is how connect(2) reports that SO_SNDTIMEO has passed. */
		log_warnx("connect to %s: %s", target,
			  strerror(errno == EINPROGRESS ? ETIMEDOUT : errno));
	} else if (!fastcgi_ask(fd, &call)) {
		log_warn("ask %s", target);
	} else {
		int status = print_answer(fd, target, options.json);
		code = status >= 200 && status < 400 ? EXIT_FINE : EXIT_NO;
		if (fflush(stdout) != 0 || ferror(stdout)) {
			log_warn("fcgi: writing the answer");
			code = EXIT_NO;
		}
	}
	close(fd);
	return code;
}
