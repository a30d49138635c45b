#include "src/kernel/modules.h"

#include <errno.h>
#include <fcntl.h>
#include <libkmod.h>
#include <string.h>

#include "src/base/log.h"
#include "src/base/small_file.h"

struct module {
	struct kmod_ctx *context;
	struct kmod_module *it; /* NULL: no memory. libkmod's functions fail on that */
};

/* Each call has its own context: at boot, /usr is mounted over the first index. */
static struct module module_open(const char *name)
{
	static const char *const no_modprobe_d[] = {NULL};
	struct module module = {.context = kmod_new(NULL, no_modprobe_d)};

	kmod_module_new_from_name(module.context, name, &module.it);
	return module;
}

static void module_close(struct module *module)
{
	kmod_module_unref(module->it);
	kmod_unref(module->context);
}

bool modules_present(const char *name)
{
	[[gnu::cleanup(module_close)]] struct module module = module_open(name);

	return kmod_module_get_initstate(module.it) >= 0;
}

/* kernel.modules_disabled: it stays so until the next boot. */
static bool kernel_is_closed(void)
{
	char said[2];

	small_file_read(AT_FDCWD, "/proc/sys/kernel/modules_disabled", said, sizeof(said));
	return said[0] == '1';
}

int modules_load(const char *name)
{
	/* libkmod would ignore the rest from a dot on. */
	if (!*name || strlen(name) >= MODULE_NAME_BYTES || strpbrk(name, "/.")) {
		log_warnx("kernel module %s: not a module's name", name);
		return -1;
	}
	[[gnu::cleanup(module_close)]] struct module module = module_open(name);
	const char *path = kmod_module_get_path(module.it);

	/* One that is present may be half loaded by another process: only an insertion waits. */
	if (path && !kernel_is_closed()) {
		const int result =
			kmod_module_probe_insert_module(module.it, 0, NULL, NULL, NULL, NULL);
		if (result == 0)
			return 0;
		const char *options = kmod_module_get_options(module.it);
		errno = -result;
		log_warn("kernel module %s: load %s%s%s, with what it depends on", name, path,
			 options ? " " : "", options ? options : "");
	} else if (kmod_module_get_initstate(module.it) >= 0) {
		return 0;
	} else if (kernel_is_closed()) {
		log_warnx("kernel module %s: the kernel takes no more modules since it was locked "
			  "down (lock-down of the profile): name module@%s in the profile, and "
			  "reboot",
			  name, name);
	} else {
		log_warnx("kernel module %s: neither in the index of /lib/modules nor part of the "
			  "kernel",
			  name);
	}
	return -1;
}
