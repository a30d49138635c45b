/* Parses the records of /dev/kmsg (Linux: Documentation/ABI/testing/dev-kmsg). Pure. */
#ifndef SUPERVISOR_SERVICES_KERNEL_KMSG_H
#define SUPERVISOR_SERVICES_KERNEL_KMSG_H

#include <stdint.h>

#define KMSG_BYTES 8192 /* read(2) refuses a buffer that is smaller than the record */

struct kmsg {
	uint64_t priority; /* as in syslog(3). No process can write with the kernel's facility, 0 */
	uint64_t sequence, uptime_us;
	const char *text; /* one line: the kernel has escaped all unprintable bytes */
};

enum kmsg_fault { KMSG_NO_FAULT, KMSG_WARNING, KMSG_BUG, KMSG_STALL, KMSG_HUNG_TASK, KMSG_FAULTS };

/* Changes `record`, and points into it. False: it is malformed. */
bool kmsg_parse(char *record, struct kmsg *message);
/* The fault whose report begins with this message. */
enum kmsg_fault kmsg_fault(const struct kmsg *message);
/* Whether it is a line of a call trace, and no guess of the unwinder. */
bool kmsg_is_frame(const struct kmsg *message);

#endif
