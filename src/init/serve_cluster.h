/* Leases, fencing and drains, for clients of the control socket. */
#ifndef SUPERVISOR_INIT_SERVE_CLUSTER_H
#define SUPERVISOR_INIT_SERVE_CLUSTER_H

#include "src/control/protocol.h"
#include "src/init/client_progress.h"
#include "src/init/supervise.h"

/* Record `number` of the answers to LEASE and FENCE, and how many there are. */
void cluster_fill_lease(struct control_record *record, size_t number);
size_t cluster_lease_records(void);
void cluster_fill_fence(struct control_record *record, size_t number);
size_t cluster_fence_records(void);
/* WHY: of the service at `index`, -1: of all. Prepares the records; how many. */
size_t cluster_why(struct supervisor *supervisor, int index);
void cluster_fill_why(struct control_record *record, size_t number);

/* MOVE, DRAIN, UNDRAIN, CONFIRM: begins. 0, or -1 with a line in `why`. *serial: for progress. */
int cluster_begin(struct supervisor *supervisor, const struct control_request *request,
		  uint32_t *serial, char *why, size_t why_bytes);
/* How long whoever is asked may take to begin. */
uint64_t cluster_patience_ms(const struct control_request *request);
/* How far it is, with a line in `text`. `late`: that time is over. */
enum progress cluster_progress(const struct supervisor *supervisor,
			       const struct control_request *request, uint32_t serial, bool late,
			       char *text, size_t text_bytes);

#endif
