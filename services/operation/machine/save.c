/* Worker `@save-settings`: copies applied settings to the system disk, for the next boot. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sysexits.h>
#include <unistd.h>

#include "services/operation/machine/feature.h"
#include "services/operation/machine/hold.h"
#include "services/operation/machine/slots.h"
#include "services/operation/machine/stored.h"
#include "services/operation/settings/bundle.h"
#include "services/operation/settings/place.h"
#include "src/base/log.h"
#include "src/worker/worker.h"

#define RETRY_MS 10000
#define UNSAVED                                                                                  \
	"system-disk: the settings cannot be saved, so this node would boot with old ones. See " \
	"`supervisor log save-settings`"

static bool collect(struct stored *stored)
{
	struct bundle *bundle = calloc(1, sizeof(*bundle));
	const bool read = bundle && bundle_read(bundle, MACHINE_CONFIG) == 0;

	if (read) {
		memcpy(stored->archive, bundle->archive, bundle->used);
		stored->used = bundle->used;
	}
	free(bundle);
	return read && stored_add_file(stored, "node.conf");
}

/* Settings that are being exchanged may still be refused. The end of that is another change. */
static bool save(int disk, struct pollfd *changes)
{
	if (access(MACHINE_CONFIG "/" PLACE_NEXT, F_OK) == 0)
		return true;
	struct stored *stored = stored_new();
	const bool collected = collect(stored);
	const bool good = poll(changes, 1, 0) > 0 || (collected && stored_write(disk, stored));
	stored_free(stored);
	return good;
}

/* GRUB boots the other slot if the permanent one is damaged. */
static const char *slot_alarm(int disk)
{
	if (*boot_parameter("trial") || slot_running() == slot_permanent(disk))
		return "";
	return "system-disk: the permanent image did not boot. Run `machine keep` for the running "
	       "slot, then upgrade again";
}

int save_settings_worker(int argc, char **argv)
{
	char events[4096];

	(void)argc;
	(void)argv;
	if (!slot_running() || access(MACHINE_SEED, F_OK) == 0 || hold_is_on())
		return EX_UNAVAILABLE;
	const int disk = disk_open_system();
	struct pollfd changes = {.fd = inotify_init1(IN_CLOEXEC | IN_NONBLOCK), .events = POLLIN};
	if (inotify_add_watch(changes.fd, MACHINE_CONFIG, IN_CREATE | IN_DELETE | IN_MOVE) < 0)
		fatal("watch " MACHINE_CONFIG);
	worker_ready();
	for (;;) {
		while (read(changes.fd, events, sizeof(events)) > 0)
			;
		const char *alarm = save(disk, &changes) ? slot_alarm(disk) : UNSAVED;
		worker_alarm(alarm, false);
		poll(&changes, 1, *alarm ? RETRY_MS : -1);
	}
}
