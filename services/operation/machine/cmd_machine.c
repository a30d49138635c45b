/* supervisor machine …: the steps of `cluster create`, `cluster upgrade` and `node`. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "services/operation/machine/disk.h"
#include "services/operation/machine/facts.h"
#include "services/operation/machine/feature.h"
#include "services/operation/machine/hold.h"
#include "services/operation/machine/join.h"
#include "services/operation/machine/probe.h"
#include "services/operation/machine/secrets.h"
#include "services/operation/machine/slots.h"
#include "src/base/log.h"
#include "src/cli/answer.h"
#include "src/cli/client.h"
#include "src/syntax/values.h"

#define UPGRADE_LOCK	  "/run/upgrade.lock"
#define TRIAL_SECONDS_MIN 10
#define TRIAL_SECONDS_MAX 86400

static bool refuse(const char *why)
{
	log_warnx("%s", why);
	return false;
}

/* Until this process ends. -1 after a message. */
static int lock_disk(void)
{
	const int disk = disk_open_system();

	if (disk < 0)
		log_warnx(
			"this machine has no system disk of `supervisor image --disk`, or several");
	else if (flock(disk, LOCK_EX | LOCK_NB) < 0)
		log_warnx("another command is changing the system disk");
	else
		return disk;
	return -1;
}

static bool is_spare(int disk, const char *slot)
{
	if (strcmp(slot, "a") != 0 && strcmp(slot, "b") != 0)
		return refuse("expected the slot a or b");
	if (*slot == slot_running())
		return refuse("this machine is running that slot");
	if (slot_running() && slot_running() != slot_permanent(disk))
		return refuse("the running image is not permanent: run `machine keep`, or reboot");
	return true;
}

static bool write_slot(const char *const *argument)
{
	const int disk = lock_disk();

	return disk >= 0 && is_spare(disk, argument[0]) &&
	       slot_write(disk, *argument[0], STDIN_FILENO, argument[1]);
}

static bool try_slot(const char *const *argument)
{
	char running[IMAGE_ID_BYTES], other[IMAGE_ID_BYTES];
	int64_t seconds = 0;

	if (!number_in(argument[1], TRIAL_SECONDS_MIN, TRIAL_SECONDS_MAX, &seconds))
		return refuse("expected 10 to 86400 seconds");
	const int disk = lock_disk();
	if (disk < 0 || !is_spare(disk, argument[0]))
		return false;
	slot_image(disk, slot_running(), running);
	slot_image(disk, *argument[0], other);
	if (!*other || strncmp(running, other, strcspn(running, " ") + 1) != 0)
		return refuse("that slot has no image of this node's profile");
	return slot_choose(disk, slot_running(), *argument[0], (unsigned)seconds);
}

static bool keep(const char *const *argument)
{
	const int disk = lock_disk();

	if (*argument[0] != slot_running() || argument[0][1])
		return refuse("this machine is not running that slot");
	return disk >= 0 && slot_choose(disk, slot_running(), 0, 0);
}

static bool note(const char *const *argument)
{
	const size_t length = strspn(argument[0], SLOT_NOTE_LETTERS);
	const int disk = lock_disk();

	if (argument[0][length] || length >= SLOT_NOTE_BYTES)
		return refuse("expected at most 63 of a-z 0-9 -");
	return disk >= 0 && slot_write_note(disk, argument[0]);
}

/* The service `operator` ends this process when its client disconnects. */
static bool keep_lock(const char *const *argument)
{
	const int lock = open(UPGRADE_LOCK, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	(void)argument;
	if (lock < 0)
		fatal("open " UPGRADE_LOCK);
	if (flock(lock, LOCK_EX | LOCK_NB) < 0)
		return refuse("another upgrade is running");
	puts("locked");
	fflush(stdout);
	for (;;)
		pause();
}

static bool set_hold(bool on)
{
	const int disk = lock_disk();

	return disk >= 0 && hold_set(disk, on);
}

static bool hold(const char *const *argument)
{
	(void)argument;
	return set_hold(true);
}

static bool release(const char *const *argument)
{
	(void)argument;
	return set_hold(false);
}

static bool store(const char *const *argument)
{
	if (strcmp(argument[0], "-") != 0)
		return refuse("expected - for standard input");
	const int disk = lock_disk();
	return disk >= 0 && hold_store(disk);
}

static bool print_secrets(const char *const *argument)
{
	(void)argument;
	answer_is_whole();
	return secrets_print();
}

static bool replace_secrets(const char *const *argument)
{
	return strcmp(argument[0], "-") == 0 ? secrets_replace()
					     : refuse("expected - for standard input");
}

static bool install(const char *const *argument)
{
	return join_install(argument[0], argument[1]);
}

static bool erase(const char *const *argument)
{
	return join_erase(argument[0]);
}

static bool join(const char *const *argument)
{
	return join_cluster(argument[0]);
}

enum where {
	ON_DISK,      /* on a node that was booted from a slot */
	ON_INSTALLER, /* also on a new node that runs from memory */
	ANYWHERE,
};

static const struct {
	const char *name;
	bool (*run)(const char *const *argument);
	int arguments;
	enum where where;
} actions[] = {
	{"write", write_slot, 2, ON_INSTALLER},
	{"try", try_slot, 2, ON_DISK},
	{"keep", keep, 1, ON_DISK},
	{"note", note, 1, ON_DISK},
	{"lock", keep_lock, 0, ON_DISK},
	{"hold", hold, 0, ON_DISK},
	{"store", store, 1, ON_DISK},
	{"release", release, 0, ON_DISK},
	{"probe", probe_machines, 3, ANYWHERE},
	{"secrets", print_secrets, 0, ON_DISK},
	{"secrets", replace_secrets, 1, ON_DISK},
	{"install", install, 2, ON_INSTALLER},
	{"erase", erase, 1, ON_INSTALLER},
	{"join", join, 1, ON_INSTALLER},
};

static enum where here(void)
{
	if (slot_running())
		return ON_DISK;
	return access(MACHINE_SEED, F_OK) == 0 ? ON_INSTALLER : ANYWHERE;
}

int cmd_machine(int argc, char **argv)
{
	struct client_options options;

	if (client_options(argc, argv, 0, 4, &options) < 0)
		return EXIT_USAGE;
	if (options.arguments == 0) {
		(options.json ? facts_print_json : facts_print)();
		return EXIT_FINE;
	}
	for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++) {
		if (strcmp(actions[i].name, options.argument[0]) != 0 ||
		    actions[i].arguments != options.arguments - 1)
			continue;
		if (here() > actions[i].where) {
			log_warnx("this machine was not booted from a disk of `supervisor image "
				  "--disk`");
			return EXIT_NO;
		}
		return actions[i].run(options.argument + 1) ? EXIT_FINE : EXIT_NO;
	}
	return usage_error(argv[0], "unknown action, or a wrong number of arguments: %s",
			   options.argument[0]);
}
