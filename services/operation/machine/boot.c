/* The kernel's first program on a node with a disk of its own. It ends by executing /init. */
#include <dirent.h>
#include <fnmatch.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/reboot.h>
#include <unistd.h>

#include "services/operation/machine/feature.h"
#include "services/operation/machine/hold.h"
#include "services/operation/machine/seed.h"
#include "services/operation/machine/slots.h"
#include "services/operation/machine/stored.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/unpack.h"
#include "src/kernel/kernel_file.h"
#include "src/kernel/modules.h"
#include "src/machine/image.h"
#include "src/machine/machine.h"

#define ALIASES		 "/image/drivers" /* lines of PATTERN MODULE, from image/baking/disk.py */
#define VMBUS_SECONDS	 3		  /* Hyper-V offers its devices after its bus is there */
#define DISK_SECONDS	 30
#define READ_SECONDS	 30 /* for a person at the console */
#define SHUTDOWN_SECONDS 120

/* The kernel's console is the serial port even where there is none. */
static void choose_console(void)
{
	if (small_file_number("/sys/class/tty/ttyS0/type") == 0 &&
	    mount("/dev/tty1", "/dev/console", NULL, MS_BIND, NULL) == 0)
		machine_mount_early();
}

static void load_drivers_of(const char *bus, FILE *aliases)
{
	char alias[128], pattern[128], module[MODULE_NAME_BYTES];

	FOR_EACH_ENTRY (device, opendir(bus)) {
		if (small_file_readf(alias, sizeof(alias), "%s/%s/modalias", bus, device.name) <= 0)
			continue;
		alias[strcspn(alias, "\n")] = '\0';
		for (rewind(aliases); fscanf(aliases, "%127s %63s", pattern, module) == 2;)
			if (fnmatch(pattern, alias, 0) == 0)
				modules_load(module);
	}
}

static void load_drivers(void)
{
	FILE *aliases = fopen(ALIASES, "re");

	if (aliases) {
		load_drivers_of("/sys/bus/pci/devices", aliases);
		load_drivers_of("/sys/bus/virtio/devices", aliases);
		load_drivers_of("/sys/bus/xen/devices", aliases);
		load_drivers_of("/sys/bus/acpi/devices", aliases);
		if (access("/sys/bus/vmbus", F_OK) == 0)
			sleep(VMBUS_SECONDS);
		load_drivers_of("/sys/bus/vmbus/devices", aliases);
		fclose(aliases);
	}
	modules_load("crc32c_generic"); /* nftables needs it, but does not depend on it */
	modules_load("sd_mod");
	modules_load("button");
	modules_load("evdev");
	if (access("/dev/watchdog", F_OK) < 0)
		modules_load("softdog");
}

/* In a process of its own, because the image that is on trial may not start any service. */
static void limit_trial(int disk)
{
	const unsigned seconds = (unsigned)strtoul(boot_parameter("trial"), NULL, 10);

	if (seconds == 0 || fork() != 0)
		return;
	kernel_file_write("/proc/self/oom_score_adj", "-1000");
	sleep(seconds);
	if (slot_permanent(disk) == slot_running())
		_exit(0);
	log_warnx("this image was not made permanent in %u s: rebooting into the other one",
		  seconds);
	kill(1, SIGINT);
	sleep(SHUTDOWN_SECONDS);
	reboot(RB_AUTOBOOT);
	_exit(1);
}

static int unpack(void *owner, const struct tar_file *file)
{
	if (!file->data || unpack_file(MACHINE_CONFIG, file) == 0)
		return 0;
	log_warn("write %s", file->name);
	*(bool *)owner = false;
	return -1;
}

static bool restore_settings(int disk)
{
	struct stored *stored = stored_new();
	bool good = stored_read(disk, stored);
	const char *error =
		good && stored->used
			? tar_each(stored->archive, stored->used + TAR_END_BYTES, unpack, &good)
			: NULL;

	if (error)
		log_warnx("the settings on the system disk: %s", error);
	stored_free(stored);
	return good && !error;
}

static int await_disk(void)
{
	int disk = disk_open_system();

	for (int i = 0; disk < 0 && i < DISK_SECONDS; i++) {
		sleep(1);
		disk = disk_open_system();
	}
	return disk;
}

/* Returns after a failure. */
static void boot(char **argv)
{
	static char init[] = "/init", unjoined[] = "--profile=" UNJOINED;
	const int disk = slot_running() ? await_disk() : -1;

	limit_trial(disk);
	if (slot_running() && !restore_settings(disk))
		return;
	argv[0] = init;
	/* A node that was built by hand keeps its config disk. Any other has a node.conf from its
	 * first boot on, so a disk that is attached later cannot take it over. */
	if (access(MACHINE_CONFIG "/node.conf", F_OK) < 0 && machine_has_config_disk())
		execv(init, argv);
	setenv(MACHINE_CONFIGURED, "1", 1);
	if (access(MACHINE_CONFIG "/cluster.conf", F_OK) == 0 && !hold_is_on())
		execv(init, argv);
	else if (hold_is_on() ? seed_put_profile() : seed_configure(disk))
		execv(init, (char *[]){init, unjoined, NULL});
}

int boot_from_disk(int argc, char **argv)
{
	(void)argc;
	if (getpid() != 1 || !machine_is_ours())
		fatalx("only the kernel runs this program");
	machine_mount_early();
	choose_console();
	image_open();
	load_drivers();
	boot(argv);
	log_warnx("cannot boot: reboot in %d s", READ_SECONDS);
	sleep(READ_SECONDS);
	return reboot(RB_AUTOBOOT);
}
