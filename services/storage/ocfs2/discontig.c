#include "services/storage/ocfs2/discontig.h"

#include <sys/xattr.h>
#include <unistd.h>

#include "src/cli/view.h"
#include "services/storage/ocfs2/sysfs.h"
#include "src/base/log.h"
#include "src/kernel/kernel_file.h"

/* An attribute of an empty directory is stored in its inode, so a disk that refuses new files still takes it. */
#define PROOF "user.supervisor.discontig-bg"

/* 0: the node is not known to be alive. */
static uint64_t boot_id_of(const struct cluster_node *node)
{
	static struct view view;
	const struct control_member *member =
		view_load(&view, NULL, VIEW_MEMBERS) ? view_member(&view, node->name) : NULL;

	if (!member || member->stale || member->view.said.state != MEMBER_ALIVE)
		return 0;
	return member->view.said.boot_id;
}

/* Its boot id, or 0. The read can wait through a takeover, so the members are asked after it. */
static uint64_t proved_boot(const char *directory, const struct cluster_node *node)
{
	uint64_t boot_id = 0;

	if (getxattr(directory, PROOF, &boot_id, sizeof(boot_id)) != sizeof(boot_id))
		return 0;
	return boot_id == boot_id_of(node) ? boot_id : 0;
}

static void prove(const char *directory, const struct cluster_node *self)
{
	const uint64_t boot_id = boot_id_of(self);

	if (proved_boot(directory, self) != boot_id &&
	    setxattr(directory, PROOF, &boot_id, sizeof(boot_id), 0) < 0)
		log_warn("set " PROOF " of %s", directory);
}

static bool command(const char *word)
{
	return kernel_file_writef(word, OCFS2_DISCONTIG) == 0;
}

bool discontig_enable(const struct worker_context *context, const char *directory, bool on_disk)
{
	const struct cluster_node *peer = context->peer;

	if (access(OCFS2_DISCONTIG, F_OK) < 0) /* Debian's own module */
		return on_disk;
	if (on_disk) /* mkfs.ocfs2 leaves one group to prepare */
		return command("enable") && command("prepare");
	if (peer && context->self->id > peer->id) {
		prove(directory, context->self);
		return false;
	}
	const uint64_t boot_id = peer ? proved_boot(directory, peer) : 0;
	if ((peer && !boot_id) || !command("prepare"))
		return false;
	if ((peer && boot_id_of(peer) != boot_id) || !command("enable"))
		return false;
	log_info("the filesystem has format 7 now: new files can use fragmented free space");
	return true;
}
