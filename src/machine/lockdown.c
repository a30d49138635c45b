#include "src/machine/lockdown.h"

#include <linux/capability.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/kernel/kernel_file.h"

#define BIT(capability) (UINT64_C(1) << (capability))

/* Files and cgroups of any owner; users, priorities, namespaces, mounts, device nodes and filters
 * of services; their processes; the address that it takes away at shutdown; the end of the machine.
 */
#define OWN                                                                                    \
	(BIT(CAP_CHOWN) | BIT(CAP_DAC_OVERRIDE) | BIT(CAP_DAC_READ_SEARCH) | BIT(CAP_FOWNER) | \
	 BIT(CAP_KILL) | BIT(CAP_SETGID) | BIT(CAP_SETUID) | BIT(CAP_SETPCAP) |                \
	 BIT(CAP_NET_BIND_SERVICE) | BIT(CAP_NET_ADMIN) | BIT(CAP_SYS_CHROOT) |                \
	 BIT(CAP_SYS_PTRACE) | BIT(CAP_SYS_ADMIN) | BIT(CAP_SYS_BOOT) | BIT(CAP_SYS_NICE) |    \
	 BIT(CAP_SYS_RESOURCE) | BIT(CAP_MKNOD) | BIT(38 /* CAP_PERFMON */) |                  \
	 BIT(39 /* CAP_BPF */))

int lockdown_modules(void)
{
	return kernel_file_write("/proc/sys/kernel/modules_disabled", "1");
}

uint64_t lockdown_apply(uint64_t capabilities)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct set[_LINUX_CAPABILITY_U32S_3];
	uint64_t dropped = 0;
	int has;

	capabilities |= OWN;
	/* The bounding set first, as long as nothing is given up that it takes. */
	for (unsigned long cap = 0; (has = prctl(PR_CAPBSET_READ, cap, 0, 0, 0)) >= 0; cap++) {
		if (has == 0 || capabilities & BIT(cap))
			continue;
		dropped |= BIT(cap);
		if (prctl(PR_CAPBSET_DROP, cap, 0, 0, 0) < 0)
			log_warn("give up capability %lu", cap);
	}
	if (syscall(SYS_capget, &header, set) < 0) {
		log_warn("capabilities");
		return dropped;
	}
	for (int i = 0; i < _LINUX_CAPABILITY_U32S_3; i++) {
		uint32_t keep = (uint32_t)(capabilities >> 32 * i);
		set[i].permitted &= keep;
		set[i].effective &= keep;
		set[i].inheritable &= keep;
	}
	if (syscall(SYS_capset, &header, set) < 0)
		log_warn("give up capabilities");
	return dropped;
}
