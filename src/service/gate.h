/* What process 1 writes to the descriptor SUPERVISOR_GATE of a service with `standby = yes`. */
#ifndef SUPERVISOR_SERVICE_GATE_H
#define SUPERVISOR_SERVICE_GATE_H

#define WORKER_START	     's'
#define WORKER_START_VACATED 'v' /* and the last holder has released the lease in order */

#endif
