/*
 * A held node boots with only its network and the operator's access. It casts no vote and holds no
 * lease, so it may get any cluster file (client/installation/hold.py). These return false after a
 * message.
 */
#ifndef SUPERVISOR_SERVICES_MACHINE_HOLD_H
#define SUPERVISOR_SERVICES_MACHINE_HOLD_H

/* In this boot. */
bool hold_is_on(void);
/* For the next boot. */
bool hold_set(int disk, bool on);
/* Stores standard input as the cluster file of the next boot. */
bool hold_store(int disk);

#endif
