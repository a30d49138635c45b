/* Tests the network between the machines of a future cluster. */
#ifndef SUPERVISOR_SERVICES_MACHINE_PROBE_H
#define SUPERVISOR_SERVICES_MACHINE_PROBE_H

/* `argument`: the three words after `machine probe`. False after a message. */
bool probe_machines(const char *const *argument);

#endif
