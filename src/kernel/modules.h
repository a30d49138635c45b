/*
 * Kernel modules by libkmod. It reads depmod's indexes modules.dep.bin and modules.builtin.bin,
 * which image/baking/kmod.py puts into an image.
 *
 * A module's options stand on the kernel's command line, as for modprobe: "i6300esb.nowayout=1".
 * modprobe.d with its aliases, blacklists and soft dependencies is not read: a profile names real
 * modules, in the order in which they are wanted.
 */
#ifndef SUPERVISOR_KERNEL_MODULES_H
#define SUPERVISOR_KERNEL_MODULES_H

#include <stdbool.h>

#define MODULE_NAME_BYTES 64

/*
 * Loads module `name` ('-' and '_' are the same) and what it depends on. 0 also when it is already
 * there, or built into the kernel. -1 with a message printed: what was tried, on which file, what
 * the system answered.
 */
int modules_load(const char *name);
/* Whether it is loaded, or built into the kernel. */
bool modules_present(const char *name);

#endif
