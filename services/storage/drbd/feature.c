#include "services/storage/drbd/feature.h"

#include "services/storage/drbd/drbd.h"
#include "src/cli/verbs.h"

static const struct verb verbs[] = {
	{"fence", cmd_fence, "", "show which data node may write, and why", .role = VERB_READ},
	{"fence", cmd_fence, "confirm NODE [--yes] [--no-wait]",
	 "confirm that the other data node is off", .role = VERB_ADMIN},
	{"fence", cmd_fence, "discard NODE [--yes] [--no-wait]",
	 "discard writes that only this disk has", .role = VERB_ADMIN},
	{"fence-peer", cmd_fence_peer, "[RESOURCE]", "DRBD's handler: exit 7 if peer is fenced",
	 .role = VERB_ADMIN},
	{"verify", cmd_verify, "", "show where the two data disks differ", .role = VERB_READ,
	 .node = "data", .service = "disk-verify"},
	{"verify", cmd_verify, "now", "start a comparison of the data disks", .role = VERB_OPERATE,
	 .node = "data", .service = "disk-verify"},
	{"verify", cmd_verify, "show BLOCK", "show a block's file and both versions",
	 .role = VERB_ADMIN, .node = "data", .service = "disk-verify"},
	{"verify", cmd_verify, "repair NODE [BLOCK…] [--yes] [--force]",
	 "overwrite this disk's damaged blocks", .role = VERB_ADMIN, .node = "named"},
	{0},
};

static const struct worker workers[] = {
	{"data-health", data_health_worker},
	{"data-partition", data_partition_worker},
	{"disk-verify", disk_verify_worker},
	{"drbd", drbd_worker},
	{"fence", fence_worker},
	{0},
};

static const struct worker hooks[] = {
	{DRBD_HELPER_NAME, drbd_helper},
	{0},
};

const struct feature drbd_feature = {
	.verbs = verbs,
	.workers = workers,
	.hooks = hooks,
};
