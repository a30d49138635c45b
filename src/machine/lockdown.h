/*
 * What a machine gives up for good once its profile is up: loading kernel modules, and the
 * capabilities that neither PID 1 nor any of its services needs. Whoever takes over a process
 * later, PID 1 included, finds neither.
 */
#ifndef SUPERVISOR_MACHINE_LOCKDOWN_H
#define SUPERVISOR_MACHINE_LOCKDOWN_H

#include <stdint.h>

/* Besides what PID 1 itself needs to start, watch and stop services: bit N = CAP_N. What cannot be
 * given up is said. Returns those that PID 1 had and has no longer. */
uint64_t lockdown_apply(uint64_t capabilities);
/* The kernel takes no more modules. */
int lockdown_modules(void);

#endif
