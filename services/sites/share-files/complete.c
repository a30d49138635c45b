#include "services/sites/share-files/complete.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "services/sites/share-files/seed.h"
#include "src/base/descriptor.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/site/serving.h"

#define TAKE_MS	    30000 /* for the other node: to begin, and to end once it serves no more */
#define LOOK_MS	    100
#define HANDED_OVER "/handed-over" /* ends replaced@NODE; a node of 1.12.0 expects it */

enum { ADDING, REPLACING, GIVEN, REPLACED, UNPACKING };

/* The name of a step of `node`. */
static const char *step_of(int step, const char *node, char name[COMPLETE_NAME_BYTES])
{
	static const char *const steps[] = {"adding", "replacing", "given", "replaced",
					    "unpacking"};

	snprintf(name, COMPLETE_NAME_BYTES, "%s@%s", steps[step], node);
	return name;
}

const char *complete_unpacking(const char *node, char name[COMPLETE_NAME_BYTES])
{
	return step_of(UNPACKING, node, name);
}

/* --- by the other data node */

/* Whether `server` has done it, and what came of that. */
static bool read_replaced(int filling_fd, const char *server, struct tree_merge *merge)
{
	char name[COMPLETE_NAME_BYTES], text[100];
	ssize_t n = readlinkat(filling_fd, step_of(REPLACED, server, name), text, sizeof(text) - 1);

	if (n < 0)
		return false;
	text[n] = '\0';
	sscanf(text, "%lu/%lu/%lu", &merge->kept, &merge->replaced, &merge->clashes);
	unlinkat(filling_fd, name, 0);
	return true;
}

/* 0: done. 1: the server has not begun in time, and the files are `mine` now. */
static int give(int filling_fd, const char *address, const char *name, const char *mine,
		const char *server, struct tree_merge *merge)
{
	char given[COMPLETE_NAME_BYTES];
	uint64_t end_ms = loop_now_ms() + TAKE_MS;

	unlinkat(filling_fd, step_of(REPLACED, server, given), 0);
	if (renameat(filling_fd, name, filling_fd, step_of(GIVEN, server, given)) < 0)
		return -1;
	while (!read_replaced(filling_fd, server, merge)) {
		poll(NULL, 0, LOOK_MS);
		if (loop_now_ms() < end_ms)
			continue;
		if (renameat(filling_fd, given, filling_fd, mine) == 0)
			return 1;
		if (serving_is(address, NULL)) {
			errno = ETIMEDOUT;
			return -1;
		}
	}
	return 0;
}

static int take(int filling_fd, int share_fd, const char *share_name, const char *node)
{
	struct tree_merge merge = {.replace = true};
	char name[COMPLETE_NAME_BYTES], text[100];

	if (tree_move_in(filling_fd, step_of(REPLACING, node, name), share_fd, &merge) < 0)
		return -1;
	log_info("%s: files that came by the other data node are moved in", share_name);
	snprintf(text, sizeof(text), "%lu/%lu/%lu" HANDED_OVER, merge.kept, merge.replaced,
		 merge.clashes);
	return symlinkat(text, filling_fd, step_of(REPLACED, node, name));
}

bool complete_is_given(int root_fd, const char *node)
{
	char path[sizeof(FILLING "/") + NAME_BYTES + COMPLETE_NAME_BYTES],
		name[COMPLETE_NAME_BYTES];

	step_of(GIVEN, node, name);
	FOR_EACH_ENTRY (entry, directory_of(tree_open(root_fd, FILLING))) {
		snprintf(path, sizeof(path), "%.*s/%s", NAME_BYTES, entry.name, name);
		if (entry.name[0] != '.' && tree_has(entry.directory, path))
			return true;
	}
	return false;
}

/* --- by this one */

int complete_move_in(int filling_fd, int share_fd, const char *name,
		     const struct worker_context *context, const char *address,
		     struct tree_merge *merge)
{
	char mine[COMPLETE_NAME_BYTES];
	const char *self = context->self->name;

	step_of(merge->replace ? REPLACING : ADDING, self, mine);
	if (merge->replace && context->peer && !serving_is(address, NULL)) {
		int result = give(filling_fd, address, name, mine, context->peer->name, merge);
		if (result <= 0)
			return result;
	} else if (renameat(filling_fd, name, filling_fd, mine) < 0) {
		return -1;
	}
	return tree_move_in(filling_fd, mine, share_fd, merge);
}

int complete_recover(int share_fd, int filling_fd, const char *share_name, const char *node)
{
	char name[COMPLETE_NAME_BYTES], mine[COMPLETE_NAME_BYTES];

	for (int step = ADDING; step <= REPLACING; step++) {
		struct tree_merge merge = {.replace = step == REPLACING};
		if (!tree_has(filling_fd, step_of(step, node, name)))
			continue;
		if (tree_move_in(filling_fd, name, share_fd, &merge) < 0)
			return -1;
		log_info("%s: what was interrupted while it was moved in is complete", share_name);
	}
	if (renameat(filling_fd, step_of(GIVEN, node, name), filling_fd,
		     step_of(REPLACING, node, mine)) == 0 &&
	    take(filling_fd, share_fd, share_name, node) < 0)
		return -1;
	return tree_remove(filling_fd, step_of(UNPACKING, node, name));
}

/* Whether that node may have left something to finish or to remove. Only reads, unlike seed_lock(). */
static bool has_step(int root_fd, const char *share_name, const char *node)
{
	char path[sizeof(FILLING "/") + NAME_BYTES];
	bool found = false, empty = true;

	snprintf(path, sizeof(path), FILLING "/%s", share_name);
	const int fd = tree_open(root_fd, path);
	FOR_EACH_ENTRY (entry, directory_of(fd)) {
		const char *at = strchr(entry.name, '@');
		empty &= entry.name[0] == '.';
		found |= at && strcmp(at + 1, node) == 0;
	}
	return fd >= 0 && (found || empty);
}

void complete_recover_all(const struct worker_context *context, int root_fd)
{
	static ino_t due[CLUSTER_SHARES_MAX];

	sites_listed(context->cluster, root_fd, FILLING, "", due);
	for (size_t i = 0; i < context->cluster->share_count; i++) {
		const char *name = context->cluster->share[i].name;
		if (!due[i] || !has_step(root_fd, name, context->self->name))
			continue;
		int filling_fd = seed_lock(root_fd, name);
		if (filling_fd < 0)
			continue;
		int share_fd = tree_open(root_fd, name);
		/* Nothing was moved into one that is not there yet. */
		if ((share_fd < 0 && errno != ENOENT) ||
		    (share_fd >= 0 &&
		     complete_recover(share_fd, filling_fd, name, context->self->name) < 0))
			log_warn("%s: complete what was interrupted", name);
		fd_close(share_fd, 0);
		seed_unlock(root_fd, filling_fd, name);
	}
}
