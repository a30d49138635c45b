/* Worker `@kernel`: prints the kernel's messages, so that they are kept like any service's log. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <syslog.h>
#include <unistd.h>

#include "services/node/kernel/allowance.h"
#include "services/node/kernel/feature.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/kernel/kernel_file.h"
#include "src/log/store.h"
#include "src/worker/events.h"
#include "src/worker/worker.h"

#define KMSG	       "/dev/kmsg"
#define POSITION       "/run/kernel/position" /* so that a restart repeats nothing */
#define BATCH_MESSAGES 4096		      /* all that the kernel's buffer can hold */
#define TRACE_MESSAGES 100
#define COPY_PRIORITY  (LOG_LOCAL0 | LOG_ERR)

struct reader {
	int kmsg, position;
	uint64_t next, trace_end; /* sequence numbers */
	struct allowance allowance;
};

/* Through the kernel: process 1 loses its own lines while another process writes to the terminal. */
static void copy_to_console(const struct kmsg *message)
{
	char record[EVENT_TEXT_BYTES + 8];

	snprintf(record, sizeof(record), "<%d>%.*s\n", COPY_PRIORITY, EVENT_TEXT_BYTES,
		 message->text);
	kernel_file_writef(record, KMSG);
}

/*
 * The console is all that is left after a reset. The kernel prints only errors there, because a
 * site can cause any number of lesser messages. So the warnings that are events are added here.
 */
static void report_fault(struct reader *reader, const struct kmsg *message)
{
	const enum kmsg_fault fault = kmsg_fault(message);

	if (fault != KMSG_NO_FAULT && allowance_take(&reader->allowance, fault, loop_now_ms())) {
		event_record(EVENT_KERNEL, 0, "%s", message->text);
		if (fault == KMSG_WARNING && message->priority == LOG_WARNING) {
			copy_to_console(message);
			reader->trace_end = message->sequence + TRACE_MESSAGES;
		}
	} else if (strcmp(message->text, " </TASK>") == 0) {
		reader->trace_end = 0;
	} else if (message->sequence < reader->trace_end && kmsg_is_frame(message)) {
		copy_to_console(message);
	}
}

static void keep(struct reader *reader, const struct kmsg *message)
{
	if (message->sequence > reader->next)
		printf("(%" PRIu64 " lines were lost here: the kernel's buffer was full)\n",
		       message->sequence - reader->next);
	reader->next = message->sequence + 1;
	if (message->priority == COPY_PRIORITY)
		return;
	report_fault(reader, message);
	/* The log would split a longer line, and its rest would look like a message. */
	printf("[%5" PRIu64 ".%06" PRIu64 "] %.*s\n", message->uptime_us / 1000000,
	       message->uptime_us % 1000000, STORE_LINE_BYTES - 32, message->text);
}

static void read_batch(struct reader *reader)
{
	char record[KMSG_BYTES];
	struct kmsg message;

	for (int i = 0; i < BATCH_MESSAGES; i++) {
		const ssize_t n = read(reader->kmsg, record, sizeof(record) - 1);
		if (n < 0 && errno == EAGAIN)
			break;
		if (n < 0 && errno == EPIPE) /* overwritten: the next sequence number shows it */
			continue;
		if (n < 0)
			fatal("read " KMSG);
		record[n] = '\0';
		if (!kmsg_parse(record, &message))
			log_warnx("found \"%s\", expected a record of " KMSG, record);
		else if (message.sequence >= reader->next)
			keep(reader, &message);
	}
	fflush(stdout);
	if (pwrite(reader->position, &reader->next, sizeof(reader->next), 0) < 0)
		log_warn("write " POSITION);
}

static void renew_allowance(struct allowance *allowance)
{
	if (allowance->refused)
		event_record(EVENT_KERNEL, 0,
			     "%" PRIu64 " more faults; see `supervisor log kernel`",
			     allowance->refused);
	/* The kernel counts this down, and then reports no hung task until the next boot. */
	if (allowance->taken[KMSG_HUNG_TASK])
		kernel_file_writef("10", "/proc/sys/kernel/hung_task_warnings");
	*allowance = (struct allowance){0};
}

int kernel_worker(int argc, char **argv)
{
	struct reader reader = {.kmsg = open(KMSG, O_RDONLY | O_NONBLOCK | O_CLOEXEC)};

	(void)argc;
	(void)argv;
	if (reader.kmsg < 0)
		fatal("open " KMSG);
	reader.position = open(POSITION, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (reader.position < 0 || read(reader.position, &reader.next, sizeof(reader.next)) < 0)
		fatal("read " POSITION);
	struct pollfd wait[] = {{.fd = worker_stop_signals(), .events = POLLIN},
				{.fd = reader.kmsg, .events = POLLIN}};
	if (wait[0].fd < 0)
		return 1;
	worker_ready();
	while (!wait[0].revents) {
		poll(wait, 2, allowance_left_ms(&reader.allowance, loop_now_ms()));
		read_batch(&reader);
		if (wait[0].revents || allowance_left_ms(&reader.allowance, loop_now_ms()) == 0)
			renew_allowance(&reader.allowance);
	}
	return 0;
}
