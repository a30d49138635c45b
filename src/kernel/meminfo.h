/* The machine's memory, as /proc/meminfo has it. */
#ifndef SUPERVISOR_KERNEL_MEMINFO_H
#define SUPERVISOR_KERNEL_MEMINFO_H

#include <stdint.h>

/* Available memory includes cached files that can be dropped. False: the file lacks a value. */
bool meminfo_read(const char *path, uint64_t *total_bytes, uint64_t *available_bytes);

#endif
