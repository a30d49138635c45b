/* Adds to the history that `supervisor events` shows. `monitor` takes it from there. */
#ifndef SUPERVISOR_WORKER_EVENTS_H
#define SUPERVISOR_WORKER_EVENTS_H

#include <stdint.h>
#include <stdio.h>

/* A file for each kind, so that a flood of one kind does not displace the others. */
#define EVENTS_DIRECTORY "/run/events"
#define EVENT_TEXT_BYTES 400

enum event_kind {
	EVENT_NODE,
	EVENT_ADDRESS,
	EVENT_SERVICE,
	EVENT_ALARM,
	EVENT_COMMAND,
	EVENT_KERNEL,
	EVENT_KINDS
};

extern const char *const event_kinds[EVENT_KINDS];

/* Needs uid 0. It does nothing on a node without the service `monitor`. Long text is cut. */
void event_record(enum event_kind kind, uint64_t age_ms, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

#endif
