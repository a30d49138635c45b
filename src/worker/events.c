#include "src/worker/events.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <string.h>

#include "src/base/buffer.h"
#include "src/base/clock.h"
#include "src/base/log.h"
#include "src/base/utf8.h"
#include "src/log/store.h"

#define FILE_BYTES 4096 /* a larger KIND becomes KIND.1 */
#define RUN_WORDS  4	/* run SITE php SCRIPT */

const char *const event_kinds[EVENT_KINDS] = {"node",  "address", "service",
					      "alarm", "command", "kernel"};

void event_record(enum event_kind kind, uint64_t age_ms, const char *format, ...)
{
	const uint64_t ms = clock_now_ms(CLOCK_REALTIME) - age_ms;
	char stamp[32], text[EVENT_TEXT_BYTES], line[sizeof(text) + 64], path[32], older[40];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	store_stamp(stamp, sizeof(stamp),
		    &(struct timespec){(time_t)(ms / 1000), (long)(ms % 1000) * 1000000});
	const int length = snprintf(line, sizeof(line), "%s%s %s\n", stamp, event_kinds[kind],
				    utf8_make_printable(text));
	snprintf(path, sizeof(path), EVENTS_DIRECTORY "/%s", event_kinds[kind]);
	snprintf(older, sizeof(older), "%s.1", path);
	const int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0 ? errno != ENOENT
		   : write(fd, line, (size_t)length) != length ||
			     (lseek(fd, 0, SEEK_CUR) > FILE_BYTES && rename(path, older) < 0))
		log_warn("write %s", path);
	if (fd >= 0)
		close(fd);
}

void event_print_command(FILE *to, char *const word[])
{
	const bool script = word[0] && strcmp(word[0], "run") == 0;

	for (size_t i = 0; word[i]; i++) {
		if (script && i == RUN_WORDS) {
			fputs(" ...", to);
			return;
		}
		const bool own_option = word[i][0] == '-' && !script;
		fprintf(to, "%s%.*s", i ? " " : "",
			(int)strcspn(word[i], own_option ? "" : "=") + 1, word[i]);
	}
}

void event_record_command(char *const word[], const char *who_format, ...)
{
	struct buffer command = {0};
	char who[128];
	va_list arguments;

	va_start(arguments, who_format);
	vsnprintf(who, sizeof(who), who_format, arguments);
	va_end(arguments);
	event_print_command(buffer_begin(&command), word);
	buffer_end(&command);
	event_record(EVENT_COMMAND, 0, "%s ran: %s", who, command.text);
	free(command.text);
}
