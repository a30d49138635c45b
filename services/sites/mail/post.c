#include "services/sites/mail/post.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/subprocess.h"
#include "src/process/landlock.h"

#define CURL	   "/usr/bin/curl"
#define SETTINGS   "/dev/fd/3"
#define TEXT_BYTES 8192 /* fits a pipe that nobody reads yet */

/*
 * curl tries only one of the mechanisms that a relay offers, and prefers those that need a Kerberos
 * ticket or a specially stored password. PLAIN and LOGIN work for each account, and TLS protects them.
 */
#define LOGINS_USUAL  "AUTH=PLAIN;AUTH=LOGIN"
#define LOGINS_OTHER  "AUTH=CRAM-MD5;AUTH=DIGEST-MD5;AUTH=NTLM"
#define NO_SUCH_LOGIN "curl: (67)" /* a refused login has the relay's response instead */

/* Exit codes of curl(1). */
enum { CURL_WEIRD_REPLY = 8, CURL_SEND_ERROR = 55, CURL_RECEIVE_ERROR = 56 };

static void quoted(FILE *to, const char *text)
{
	for (; *text; text++) {
		if (*text == '"' || *text == '\\')
			fputc('\\', to);
		fputc(*text, to);
	}
}

/*
 * A password goes only to a relay that has proved its identity. Without one, smtp:// would send in
 * plain text too, so any certificate is better than none (RFC 7435).
 */
static void tls_settings(const struct mail_relay *relay, FILE *to)
{
	if (relay->key) /* curl compares it in spite of `insecure` */
		fprintf(to, "ssl-reqd\ninsecure\npinnedpubkey = \"%s\"\n", relay->key);
	else if (relay->user || strncmp(relay->url, "smtps:", strlen("smtps:")) == 0)
		fputs("ssl-reqd\n", to);
	else
		fputs("ssl\ninsecure\n", to);
}

void post_settings(const struct post *post, const char *logins, FILE *to)
{
	fputs("silent\n", to); /* first, or curl warns of what follows */
	fprintf(to, "url = \"%s/%s\"\n", post->relay->url, post->site);
	fprintf(to, "mail-from = \"<%s>\"\nmail-rcpt = \"<%s>\"\n", post->from, post->to);
	if (post->relay->user) {
		fputs("user = \"", to);
		quoted(to, post->relay->user);
		fputc(':', to);
		quoted(to, post->password);
		fprintf(to, "\"\nlogin-options = \"%s\"\n", logins);
	}
	tls_settings(post->relay, to);
	fputs("upload-file = \"-\"\ncrlf\nconnect-timeout = 20\nmax-time = 600\n"
	      "dump-header = \"-\"\n" /* the relay's responses */
	      "write-out = \"\\ncurl: (%{exitcode}) %{errormsg}\\n"
	      "%{response_code} %{size_upload}\"\n",
	      to);
}

enum posted post_result(int exit_code, int response, bool text_sent)
{
	/* curl ends with 8 for a refusal after the text, but also for one in place of the greeting. */
	const bool about_message = exit_code == CURL_SEND_ERROR ||
				   exit_code == CURL_RECEIVE_ERROR ||
				   (exit_code == CURL_WEIRD_REPLY && text_sent);

	if (exit_code == 0)
		return POSTED;
	/* 421: the relay shuts down. 530: it wants a login or TLS. */
	if (!about_message || response < 400 || response > 599 || response == 421 ||
	    response == 530)
		return text_sent ? POST_LATER : POST_NO_RELAY;
	return response >= 500 ? POST_REFUSED : POST_LATER;
}

bool post_is_about_message(const char *response)
{
	static const char *const codes[] = {"1.1",  "1.2", "1.3", "1.4", "1.6",
					    "1.10", "2.1", "2.2", "2.3", "3.4"};
	const size_t lead = strlen("550 5.");

	if (strlen(response) <= lead || response[lead - 1] != '.')
		return false;
	for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++)
		if (strcspn(response + lead, " ") == strlen(codes[i]) &&
		    strncmp(response + lead, codes[i], strlen(codes[i])) == 0)
			return true;
	return false;
}

/* Each line of a response begins with its code, and all but the last have a hyphen behind it. */
static void find_response(char *lines, long code, char response[POST_RESPONSE_BYTES])
{
	bool continued = false, found = false;

	response[0] = '\0';
	for (char *line, *rest; (line = strsep(&lines, "\r\n"));) {
		if (code > 0 && strtol(line, &rest, 10) == code && rest == line + 3) {
			const size_t used = continued ? strlen(response) : 0;
			found = true;
			continued = *rest == '-';
			if (continued)
				*rest = ' ';
			snprintf(response + used, POST_RESPONSE_BYTES - used, "%s",
				 used > 0 ? rest : line);
		} else if (!found && strncmp(line, "curl: ", strlen("curl: ")) == 0) {
			snprintf(response, POST_RESPONSE_BYTES, "%s", line);
		}
	}
	for (char *at = response; *at; at++)
		if (*at < ' ' || *at > '~')
			*at = '?';
}

enum posted post_parse(int exit_code, char *output, char response[POST_RESPONSE_BYTES])
{
	char *figures = strrchr(output, '\n'), *size = NULL;
	const long code = figures ? strtol(figures, &size, 10) : 0;
	const bool text_sent = size && strtol(size, NULL, 10) > 0;

	if (figures)
		*figures = '\0';
	find_response(output, exit_code == 0 || code >= 400 ? code : 0, response);
	if (!response[0])
		snprintf(response, POST_RESPONSE_BYTES, "curl: exit code %d", exit_code);
	return post_result(exit_code, (int)code, text_sent);
}

size_t post_clean(char *text, size_t length, bool *after_cr)
{
	size_t used = 0;

	for (size_t i = 0; i < length; i++) {
		const char c = text[i];
		if (c == '\r')
			text[used++] = '\n';
		else if (c != '\0' && (c != '\n' || !*after_cr))
			text[used++] = c;
		*after_cr = c == '\r';
	}
	return used;
}

/* curl parses what the relay sends, so it gets no capability and no file of any site. */
static int confine_curl(void)
{
	const struct landlock_rule trusted = {getenv(POST_CA_VARIABLE), LANDLOCK_READ};

	/* Without its parent it would take a part of a message for the whole. */
	if (prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) < 0 || chdir("/") < 0 ||
	    landlock_restrict_to_system(&trusted, 1) < 0)
		return -1;
	return prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0);
}

static int prepare_curl(const void *settings)
{
	/* It may be descriptor 3 already, and dup2() would then leave it close-on-exec. */
	const int copy = fcntl(*(const int *)settings, F_DUPFD_CLOEXEC, 4);

	return dup2(copy, 3) < 0 ? -1 : confine_curl();
}

static pid_t start_curl(int message, int settings, int output)
{
	static char *const argument[] = {CURL, "-q", "-K", SETTINGS, NULL};

	return subprocess_start(&(struct subprocess){.argv = argument,
						     .input = message,
						     .output = output,
						     .prepare = prepare_curl,
						     .context = &settings});
}

/* A pipe that holds the settings; -1 with errno. */
static int open_settings(const struct post *post, const char *logins)
{
	char text[TEXT_BYTES];
	FILE *to = fmemopen(text, sizeof(text), "w");
	int ends[2];

	if (!to)
		return -1;
	post_settings(post, logins, to);
	const long length = ftell(to);
	if (fclose(to) != 0 || length >= (long)sizeof(text) - 1 || pipe2(ends, O_CLOEXEC) < 0)
		return -1;
	const bool whole = write(ends[1], text, (size_t)length) == length;
	close(ends[1]);
	if (!whole)
		close(ends[0]);
	return whole ? ends[0] : -1;
}

/* False: the file could not be read to that length. A curl that stops reading says why itself. */
static bool feed(const char *start, int message, size_t length, int to)
{
	static char text[65536];
	bool after_cr = false;

	if (start && write(to, start, strlen(start)) != (ssize_t)strlen(start))
		return true;
	while (length > 0) {
		const ssize_t n =
			read(message, text, length < sizeof(text) ? length : sizeof(text));
		if (n <= 0)
			return false;
		length -= (size_t)n;
		const size_t clean = post_clean(text, (size_t)n, &after_cr);
		if (write(to, text, clean) != (ssize_t)clean)
			break;
	}
	return true;
}

static enum posted await_curl(pid_t pid, int output, char response[POST_RESPONSE_BYTES])
{
	static char text[65536 + 1]; /* what a pipe holds */
	const int exit_code = subprocess_wait(pid);
	const ssize_t n = small_file_fill(output, text, sizeof(text) - 1);

	text[n > 0 ? n : 0] = '\0';
	return post_parse(exit_code, text, response);
}

static enum posted run_curl(const struct post *post, const char *logins, int message, size_t length,
			    char response[POST_RESPONSE_BYTES])
{
	const int settings = open_settings(post, logins);
	int text[2], output[2];
	pid_t pid = -1;

	/* Nobody reads curl's output while it is fed, so it must not wait for that. */
	if (settings < 0 || pipe2(text, O_CLOEXEC) < 0 || pipe2(output, O_CLOEXEC) < 0 ||
	    fcntl(output[1], F_SETFL, O_NONBLOCK) < 0 ||
	    (pid = start_curl(text[0], settings, output[1])) < 0)
		fatal("%s: start " CURL, post->site);
	close(settings);
	close(text[0]);
	close(output[1]);
	const bool whole = feed(post->start, message, length, text[1]);
	if (!whole)
		kill(pid, SIGKILL);
	close(text[1]);
	const enum posted result = await_curl(pid, output[0], response);
	close(output[0]);
	return whole ? result : POST_LATER;
}

enum posted post_send(const struct post *post, int message, size_t length,
		      char response[POST_RESPONSE_BYTES])
{
	const off_t start = lseek(message, 0, SEEK_CUR);
	const enum posted result = run_curl(post, LOGINS_USUAL, message, length, response);

	if (strncmp(response, NO_SUCH_LOGIN, strlen(NO_SUCH_LOGIN)) != 0 ||
	    (length > 0 && lseek(message, start, SEEK_SET) < 0))
		return result;
	return run_curl(post, LOGINS_OTHER, message, length, response);
}
