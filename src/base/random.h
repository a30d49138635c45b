/*
 * Random numbers for what must not repeat, and for what nobody is to guess who has seen nothing of
 * this machine. Never waits, as getrandom(2) does until the kernel has gathered enough, which takes
 * a second where the processor has no generator. So not for keys: those are libsodium's.
 */
#ifndef SUPERVISOR_BASE_RANDOM_H
#define SUPERVISOR_BASE_RANDOM_H

#include <stddef.h>

/* False with errno. Async-signal-safe. */
bool random_at_once(void *bytes, size_t count);

#endif
