/* The records that answer `status`: the node, and each service. */
#ifndef SUPERVISOR_INIT_SERVE_STATUS_H
#define SUPERVISOR_INIT_SERVE_STATUS_H

#include "src/control/protocol.h"
#include "src/init/supervise.h"

/* A word for people: "down" and "waiting" are the same life, but only one of them is wanted. */
const char *status_word(const struct graph_service *service);
/* Each fills in one record, its type included. `boot_ms`: as control_node has it. */
void status_service(const struct supervisor *supervisor, size_t index,
		    struct control_record *record);
void status_node(const struct supervisor *supervisor, uint64_t boot_ms,
		 struct control_record *record);
/* `number`: the service's index times ALARM_PARTS_MAX, plus the part. */
void status_alarms(const struct supervisor *supervisor, size_t number,
		   struct control_record *record);

#endif
