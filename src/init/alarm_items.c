#include "src/init/alarm_items.h"

#include <stdlib.h>
#include <string.h>

void alarm_items_add(struct alarm_items *items, const struct notify_text *part)
{
	if (!items->part)
		items->part = calloc(ALARM_PARTS_MAX, sizeof(*items->part));
	if (items->part && items->count < ALARM_PARTS_MAX &&
	    (items->part[items->count] = strndup(part->at, part->length)))
		items->count++;
}

void alarm_items_clear(struct alarm_items *items)
{
	for (size_t i = 0; i < items->count; i++)
		free(items->part[i]);
	free(items->part);
	*items = (struct alarm_items){0};
}
