/*
 * The single alarms behind a worker's ALARM= (src/worker/alarms.h). They come before it, in any
 * number of messages ALARM_ITEMS=. This process keeps those parts, and reads none of them.
 */
#ifndef SUPERVISOR_INIT_ALARM_ITEMS_H
#define SUPERVISOR_INIT_ALARM_ITEMS_H

#include "src/service/notify_message.h"

#define ALARM_PARTS_MAX 512 /* 2 MiB: five alarms for each of 2,000 sites */

/* All zero at first. */
struct alarm_items {
	char **part;
	size_t count;
};

/* A part for which there is no room is dropped. The summary still counts its alarms. */
void alarm_items_add(struct alarm_items *items, const struct notify_text *part);
void alarm_items_clear(struct alarm_items *items);

#endif
