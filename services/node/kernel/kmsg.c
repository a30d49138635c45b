#include "services/node/kernel/kmsg.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <syslog.h>

/*
 * Sites choose the names of processes and files, and the kernel prints them. Some messages up to
 * LOG_WARNING even begin with a process name: "NAME invoked oom-killer". So each pattern matches
 * from the start, and one for that level begins with more than the 15 bytes of such a name.
 */
static const struct {
	const char *pattern;
	unsigned level; /* or a more severe one */
	enum kmsg_fault fault;
} headlines[] = {
	{"WARNING: CPU: [0-9] PID: *", LOG_WARNING, KMSG_WARNING},
	{"WARNING: CPU: [0-9][0-9]* PID: *", LOG_WARNING, KMSG_WARNING},
	{"UBSAN: *", LOG_ERR, KMSG_WARNING},
	{"BUG: *", LOG_ERR, KMSG_BUG},
	{"kernel BUG at *", LOG_ERR, KMSG_BUG},
	{"Oops: general protection fault*", LOG_WARNING, KMSG_BUG},
	{"Oops: divide error: *", LOG_WARNING, KMSG_BUG},
	{"Oops: invalid opcode: *", LOG_WARNING, KMSG_BUG},
	{"Oops: stack segment: *", LOG_WARNING, KMSG_BUG},
	{"watchdog: BUG: soft lockup *", LOG_ERR, KMSG_STALL},
	{"*atchdog: *Watchdog detected hard LOCKUP *", LOG_EMERG, KMSG_STALL},
	{"rcu: INFO: *detected* stall*", LOG_ERR, KMSG_STALL},
	{"INFO: task * blocked for more than *", LOG_ERR, KMSG_HUNG_TASK},
	{"unregister_netdevice: waiting for *", LOG_ERR, KMSG_HUNG_TASK},
};

static bool take_number(char **at, uint64_t *number)
{
	const char *start = *at;

	*number = strtoull(start, at, 10);
	return *at > start && *(*at)++ == ',';
}

/* "PRIORITY,SEQUENCE,MICROSECONDS,FLAGS…;TEXT\n", and then lines about the device. */
bool kmsg_parse(char *record, struct kmsg *message)
{
	char *at = record;

	record[strcspn(record, "\n")] = '\0';
	if (!take_number(&at, &message->priority) || !take_number(&at, &message->sequence) ||
	    !take_number(&at, &message->uptime_us))
		return false;
	at = strchr(at, ';');
	message->text = at ? at + 1 : "";
	return at != NULL;
}

enum kmsg_fault kmsg_fault(const struct kmsg *message)
{
	for (size_t i = 0; i < sizeof(headlines) / sizeof(*headlines); i++)
		if (message->priority <= headlines[i].level &&
		    fnmatch(headlines[i].pattern, message->text, 0) == 0)
			return headlines[i].fault;
	return KMSG_NO_FAULT;
}

bool kmsg_is_frame(const struct kmsg *message)
{
	return message->priority == LOG_WARNING && fnmatch(" [!?]*+0x*", message->text, 0) == 0;
}
