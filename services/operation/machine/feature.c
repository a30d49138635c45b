#include "services/operation/machine/feature.h"

#include "src/cli/commands.h"
#include "src/cli/verbs.h"

static const struct verb verbs[] = {
	{"node", cmd_client, "add ROLE MACHINE [--images=DIR] [--data-disk=DISK] [--yes]",
	 "add a php or web node", .role = VERB_LOCAL},
	{"node", cmd_client, "replace NODE MACHINE [--images=DIR] [--data-disk=DISK] [--yes]",
	 "put a new machine in a dead node's place", .role = VERB_LOCAL},
	{"node", cmd_client,
	 "replace NODE MACHINE --offline --images=DIR [--data-disk=DISK] [--secrets=FILE] [--yes]",
	 "the same while no data node serves", .role = VERB_LOCAL},
	{"node", cmd_client, "remove NODE [--pause=SECONDS] [--yes]", "remove a php or web node",
	 .role = VERB_LOCAL},
	{"machine", cmd_machine, "", "show this machine's disks and images", .role = VERB_READ},
	{"machine", cmd_machine, "write SLOT DIGEST", "write an image from standard input",
	 .role = VERB_ADMIN},
	{"machine", cmd_machine, "try SLOT SECONDS", "boot that image once, at the next reboot",
	 .role = VERB_ADMIN},
	{"machine", cmd_machine, "keep SLOT", "make the running image permanent",
	 .role = VERB_ADMIN},
	{"machine", cmd_machine, "note TEXT", "store what `cluster upgrade --back` needs",
	 .role = VERB_ADMIN},
	{"machine", cmd_machine, "lock", "keep other upgrades out while this runs",
	 .role = VERB_ADMIN},
	{"machine", cmd_machine, "hold", "boot with only the operator's access",
	 .role = VERB_ADMIN},
	{"machine", cmd_machine, "store -", "give a held node its next cluster file",
	 .role = VERB_ADMIN},
	{"machine", cmd_machine, "release", "boot as a member again", .role = VERB_ADMIN},
	{"machine", cmd_machine, "probe SECONDS PORTS ADDRESSES", "test UDP to other new machines",
	 .role = VERB_ADMIN},
	{"machine", cmd_machine, "secrets [-]", "print or replace the secrets in node.conf",
	 .role = VERB_ADMIN},
	{"machine", cmd_machine, "install DISK DIGEST", "write the boot partitions of a new node",
	 .role = VERB_ADMIN},
	{"machine", cmd_machine, "erase DISK", "make the data partition of a new node",
	 .role = VERB_ADMIN},
	{"machine", cmd_machine, "join NAME", "store the settings of a new node",
	 .role = VERB_ADMIN},
	{0},
};

static const struct worker workers[] = {
	{"save-settings", save_settings_worker},
	{"rescue", rescue_worker},
	{"screen", screen_worker},
	{"take-over", take_over_worker},
	{0},
};

static const struct worker hooks[] = {
	{"boot-from-disk", boot_from_disk},
	{0},
};

const struct feature machine_feature = {.verbs = verbs, .workers = workers, .hooks = hooks};
