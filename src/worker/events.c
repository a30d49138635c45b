#include "src/worker/events.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "src/base/clock.h"
#include "src/base/log.h"
#include "src/base/utf8.h"
#include "src/log/store.h"

#define FILE_BYTES 4096 /* a larger KIND becomes KIND.1 */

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
