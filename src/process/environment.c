#include "src/process/environment.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "src/base/small_file.h"
#include "src/process/text.h"
#include "src/syntax/environment_names.h"
#include "src/syntax/values.h"

#define VARIABLES_MAX 1024
#define MADE_BYTES    4096 /* of the variables that we make; the others stay where they are */
#define FILES_BYTES   (128 * 1024)
#define NUMBER_BYTES  16

static const char default_path[] =
	"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/* Static, not on the stack and not malloc'ed: this process has them for itself. */
static char *variable[VARIABLES_MAX + 1];
static char made_text[MADE_BYTES], file_text[FILES_BYTES];

struct environment {
	size_t count;
	struct text made;
	size_t file_used;
};

/* "NAME=value" in place of one of that name. */
static bool set(struct environment *environment, char *text)
{
	const size_t name = strcspn(text, "=") + 1;
	size_t i = 0;
	while (i < environment->count && strncmp(variable[i], text, name) != 0)
		i++;
	if (i == VARIABLES_MAX) {
		errno = E2BIG;
		return false;
	}
	variable[i] = text;
	if (i == environment->count)
		environment->count++;
	return true;
}

static bool has(const struct environment *environment, const char *name)
{
	for (size_t i = 0; i < environment->count; i++)
		if (strncmp(variable[i], name, strlen(name)) == 0)
			return true;
	return false;
}

static bool set_words(struct environment *environment, const struct words *words)
{
	for (size_t i = 0; i < words->count; i++)
		if (!set(environment, words->word[i]))
			return false;
	return true;
}

/* What is told to us about our own run is not the service's. */
static bool inherit(struct environment *environment, const struct words *names, char **inherited)
{
	for (char **at = inherited; names->count > 0 && at && *at; at++) {
		const size_t length = strcspn(*at, "=");
		bool asked = strcmp(names->word[0], "all") == 0;
		for (size_t i = 0; i < names->count && !asked; i++)
			asked = strlen(names->word[i]) == length &&
				strncmp(names->word[i], *at, length) == 0;
		if (asked && (*at)[length] == '=' && !variable_is_ours(*at, length) &&
		    !set(environment, *at))
			return false;
	}
	return true;
}

/* --- files of variables: systemd.exec(5), EnvironmentFile */

/* The value at `from`, to the end of its line, into `to`: quotes and what they protect. Returns
 * where the next line begins. */
static const char *take_value(const char *from, char *to)
{
	char quote = 0;
	char *kept = to; /* blanks at the end are none of its */

	for (; *from && (quote || *from != '\n'); from++) {
		if (*from == '\\' && quote != '\'' && from[1]) {
			from++;
			if (*from == '\n')
				continue; /* it goes on in the next line */
			if (quote && !strchr("\"\\`$", *from))
				*to++ = '\\';
		} else if (quote ? *from == quote : *from == '"' || *from == '\'') {
			quote = quote ? 0 : *from;
			kept = to;
			continue;
		}
		*to++ = *from;
		if (quote || (*from != ' ' && *from != '\t' && *from != '\r'))
			kept = to;
	}
	const char *next = *from ? from + 1 : from;
	*kept = '\0'; /* perhaps in the place of the line's end */
	return next;
}

/* Each line NAME=VALUE, in place; others, which a shell may understand, are passed over. */
static bool set_lines(struct environment *environment, char *text)
{
	for (const char *line = text; *line;) {
		char *name = (char *)(uintptr_t)line + strspn(line, " \t\r");
		if (strncmp(name, "export ", 7) == 0)
			name += 7;
		const size_t length = variable_name(name);
		if (length == 0 || name[length] != '=') {
			line += strcspn(line, "\n");
			line += *line == '\n';
			continue;
		}
		char *value = name + length + 1;
		line = take_value(value + strspn(value, " \t"), value);
		if (!variable_is_ours(name, length) && !set(environment, name))
			return false;
	}
	return true;
}

static bool read_file(struct environment *environment, const char *path)
{
	char *text = file_text + environment->file_used;
	const size_t room = sizeof(file_text) - environment->file_used;
	struct stat st;

	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	if (fd < 0)
		return false;
	if (fstat(fd, &st) < 0 || !S_ISREG(st.st_mode)) {
		close(fd);
		errno = EINVAL;
		return false;
	}
	const ssize_t n = small_file_fill(fd, text, room);
	const size_t used = n < 0 ? 0 : (size_t)n;
	int error = n < 0 ? errno : used == room ? EFBIG : memchr(text, '\0', used) ? EINVAL : 0;
	close(fd);
	if (error) {
		errno = error;
		return false;
	}
	text[used] = '\0';
	environment->file_used += used + 1;
	return set_lines(environment, text);
}

/* --- what only the supervisor can know */

static bool make(struct environment *environment, const char *name, const char *value)
{
	struct text *text = &environment->made;
	char *start = text->start + text->used;

	if (!value)
		return true;
	text_add(text, name);
	text_add(text, "=");
	text_add(text, value);
	text->used++; /* its NUL */
	if (text->full || text->used >= text->size) {
		errno = E2BIG;
		return false;
	}
	return set(environment, start);
}

static bool make_number(struct environment *environment, const char *name, unsigned long value)
{
	char digits[NUMBER_BYTES];
	struct text number = {.start = digits, .size = sizeof(digits)};

	text_add_number(&number, value);
	return make(environment, name, digits);
}

/* As systemd.exec(5) has it: EXIT_CODE, EXIT_STATUS, SERVICE_RESULT. */
static bool make_end(struct environment *environment, int status)
{
	static const char *const names[] = {
		[SIGHUP] = "HUP",   [SIGINT] = "INT",	[SIGQUIT] = "QUIT", [SIGILL] = "ILL",
		[SIGTRAP] = "TRAP", [SIGABRT] = "ABRT", [SIGBUS] = "BUS",   [SIGFPE] = "FPE",
		[SIGKILL] = "KILL", [SIGUSR1] = "USR1", [SIGSEGV] = "SEGV", [SIGUSR2] = "USR2",
		[SIGPIPE] = "PIPE", [SIGALRM] = "ALRM", [SIGTERM] = "TERM", [SIGSYS] = "SYS"};
	const int number = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
	const bool dumped = number && WCOREDUMP(status);

	if (number == 0)
		return make(environment, "EXIT_CODE", "exited") &&
		       make_number(environment, "EXIT_STATUS",
				   (unsigned long)WEXITSTATUS(status)) &&
		       make(environment, "SERVICE_RESULT",
			    WEXITSTATUS(status) == 0 ? "success" : "exit-code");
	return make(environment, "EXIT_CODE", dumped ? "dumped" : "killed") &&
	       ((size_t)number < sizeof(names) / sizeof(names[0]) && names[number]
			? make(environment, "EXIT_STATUS", names[number])
			: make_number(environment, "EXIT_STATUS", (unsigned long)number)) &&
	       make(environment, "SERVICE_RESULT", dumped ? "core-dump" : "signal");
}

/* A worker of this program does not try what it may not: a refused call is told as such. */
static bool may_notify(const struct service_def *service, const char *path, bool builtin)
{
	const struct cage *cage = &service->cage;

	/* php-fpm, for one, warns of a socket that it cannot reach. */
	if (!path || (!service->root && paths_cover(&service->hidden, path) &&
		      !paths_cover(&cage->writable, path)))
		return false;
	if (!builtin || !(cage->on >> CAGE_FAMILIES & 1))
		return true;
	for (size_t i = 0; i < cage->family_count; i++)
		if (cage->family[i] == AF_UNIX)
			return true;
	return false;
}

static bool make_ours(struct environment *environment, const struct service_def *service,
		      const struct spawn_context *context, bool builtin)
{
	const bool listens = context->listen_count > 0 && context->channel_fd < 0;

	return make(environment, "INVOCATION_ID", context->invocation) &&
	       (!context->ended || make_end(environment, *context->ended)) &&
	       make(environment, "NOTIFY_SOCKET",
		    may_notify(service, context->notify_path, builtin) ? context->notify_path
								       : NULL) &&
	       (!listens || (make_number(environment, "LISTEN_FDS", context->listen_count) &&
			     make_number(environment, "LISTEN_PID", (unsigned long)getpid()))) &&
	       /* sd_watchdog_enabled(3). */
	       (!context->watchdog_ms ||
		(make_number(environment, "WATCHDOG_USEC",
			     (unsigned long)context->watchdog_ms * 1000) &&
		 make_number(environment, "WATCHDOG_PID", (unsigned long)getpid()))) &&
	       (!builtin || (make(environment, "SUPERVISOR_CONFIG", context->config_dir) &&
			     make(environment, "SUPERVISOR_NODE", context->node) &&
			     make(environment, "SUPERVISOR_RUN", context->run_dir))) &&
	       (context->gate_fd <= 0 ||
		make_number(environment, "SUPERVISOR_GATE", 3 + context->listen_count));
}

char **environment_make(const struct service_def *service, const struct spawn_context *context,
			bool builtin, char **inherited, struct environment_failure *failure)
{
	struct environment environment = {.made = {.start = made_text, .size = sizeof(made_text)}};

	*failure = (struct environment_failure){STAGE_ENVIRONMENT, 0};
	if (!inherit(&environment, &service->pass_environment, inherited) ||
	    !set_words(&environment, &service->account) ||
	    !set_words(&environment, &service->environment))
		return NULL;
	for (size_t i = 0; i < service->environment_file_count; i++) {
		const struct environment_file *file = &service->environment_file[i];
		if (read_file(&environment, file->path) || file->optional)
			continue;
		*failure = (struct environment_failure){STAGE_ENVIRONMENT_FILE, (uint32_t)i};
		return NULL;
	}
	if ((!has(&environment, "PATH=") && !set(&environment, (char *)(uintptr_t)default_path)) ||
	    !make_ours(&environment, service, context, builtin))
		return NULL;
	variable[environment.count] = NULL;
	return variable;
}
