#include "src/kernel/capacity.h"

#include <sched.h>
#include <sys/sysinfo.h>

struct capacity capacity_read(void)
{
	struct capacity capacity = {0};
	struct sysinfo machine;
	cpu_set_t allowed;

	if (sysinfo(&machine) == 0)
		capacity.memory_mib = (uint64_t)machine.totalram * machine.mem_unit >> 20;
	if (sched_getaffinity(0, sizeof(allowed), &allowed) == 0)
		capacity.processors = (uint64_t)CPU_COUNT(&allowed);
	return capacity;
}
