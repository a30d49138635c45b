#include "services/nfs/nfsd/shares.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/sites/share-files/make.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/site/served.h"

#define MISSING_MS 3000	 /* for the node that makes it: it may be away */
#define LEAVE_MS   30000 /* for clients: their pages end, and what they have written comes in */

/* A client that was promised to be told of changes (a delegation) is asked to give that up, and is not
 * waited for: EWOULDBLOCK. No new promise is made while the file is open. */
static int open_at_once(const char *path, int flags)
{
	return open(path, O_WRONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC | flags, 0644);
}

static void replace(const char *path, const char *draft, const char *line)
{
	const int fd = open_at_once(draft, O_CREAT | O_TRUNC);

	if (fd < 0 || dprintf(fd, "%s\n", line) < 0 || rename(draft, path) < 0)
		log_warn("write %s by %s", path, draft);
	if (fd >= 0)
		close(fd);
}

/*
 * Whose file server a visitor's page came from: the node's name, in each share that it serves.
 * False: later. rename(2) would wait for who has read the old one, and he may wait for this process,
 * or not be heard any more since the address is leaving.
 */
static bool sign(const struct shares *shares, const struct cluster_share *share)
{
	const char *root = shares->exports->root;
	char path[512], draft[512];

	snprintf(path, sizeof(path), "%s/%s/" SERVED_BY, root, share->name);
	snprintf(draft, sizeof(draft), "%s/%s/" SERVED_BY ".%s", root, share->name, shares->node);
	const int old = open_at_once(path, 0);
	if (old < 0 && errno == EWOULDBLOCK)
		return false;
	replace(path, draft, shares->node);
	if (old >= 0)
		close(old);
	return true;
}

static bool is_client_role(const struct cluster *cluster, size_t node)
{
	const char *role = cluster->node[node].role;

	for (size_t i = 0; i < node; i++)
		if (strcmp(cluster->node[i].role, role) == 0)
			return false; /* it had its turn */
	return exports_admit_role(role);
}

/* What the kernel knows of one share is replaced by the answer that counts now. */
static void tell(const struct shares *shares, const char *share_name, bool refuse)
{
	static const enum exports_cache caches[] = {EXPORTS_EXPORT, EXPORTS_HANDLE};
	static char question[EXPORTS_LINE_BYTES];
	static struct exports_line line;
	const struct cluster *cluster = shares->exports->cluster;

	for (size_t i = 0; i < 2 * cluster->node_count; i++) {
		const enum exports_cache cache = caches[i % 2];
		if (!is_client_role(cluster, i / 2) ||
		    !exports_question(shares->exports, cache, cluster->node[i / 2].role, share_name,
				      question) ||
		    !exports_answer(shares->exports, cache, question, strlen(question), refuse,
				    &line))
			continue;
		if (write(shares->channel[cache], line.text, line.length) != (ssize_t)line.length)
			log_warn("%s: tell the kernel \"%.*s\"", exports_cache_name(cache),
				 (int)line.length - 1, line.text);
	}
}

static bool may_be_fatal(const struct cluster_share *share, const struct faults *faults,
			 int64_t now)
{
	return share->suspended == SITE_SUSPENDED ||
	       faults_convict(faults, exports_share_id(share->name), now);
}

void shares_refuse_fatal(struct shares *shares, const struct faults *faults, int64_t now)
{
	const struct cluster *cluster = shares->exports->cluster;

	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *share = &cluster->share[i];
		if (!cluster_share_is_at(share, shares->exports->address) ||
		    !may_be_fatal(share, faults, now))
			continue;
		shares->refused.id[shares->refused.count++] = exports_share_id(share->name);
		if (share->suspended != SITE_SUSPENDED)
			log_warnx(
				"%s is not exported: its requests have crashed or hung a data node "
				"twice",
				share->name);
	}
}

void shares_admit(struct shares *shares, const struct faults *faults, int64_t now)
{
	static struct exports_refused before;
	const struct exports old = {.refused = &before};
	const struct cluster *cluster = shares->exports->cluster;

	before = shares->refused;
	shares->refused.count = 0;
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *share = &cluster->share[i];
		if (!exports_refuse(&old, share))
			continue;
		if (may_be_fatal(share, faults, now))
			shares->refused.id[shares->refused.count++] = exports_share_id(share->name);
		else
			shares->seen[i] = false;
	}
}

/* False: it has to be looked at again. */
static bool look(struct shares *shares, const struct cluster_share *share)
{
	struct stat status;
	char path[512];

	if (exports_refuse(shares->exports, share))
		return true;
	snprintf(path, sizeof(path), "%s/%s", shares->exports->root, share->name);
	if (stat(path, &status) < 0) {
		if (shares->missing_ms == 0)
			log_warn("share %s: directory %s", share->name, path);
		return false;
	}
	if (shares->changed)
		tell(shares, share->name, false);
	return site_can_rest(share) || share->address != shares->exports->address ||
	       sign(shares, share);
}

static bool kernel_waits(const struct shares *shares)
{
	struct pollfd channel[EXPORTS_CACHES];

	for (size_t i = 0; i < EXPORTS_CACHES; i++)
		channel[i] = (struct pollfd){.fd = shares->channel[i], .events = POLLIN};
	return poll(channel, EXPORTS_CACHES, 0) > 0;
}

bool shares_look(struct shares *shares)
{
	const struct cluster *cluster = shares->exports->cluster;
	const uint64_t now_ms = loop_now_ms();
	bool all = true;

	for (size_t i = 0; i < cluster->share_count; i++) {
		/* Of a site that can rest, the kernel is only told when it is added. */
		const bool rests = site_can_rest(&cluster->share[i]);
		shares->seen[i] |= rests && !shares->changed;
		if (!shares->seen[i] && (all || !rests) &&
		    cluster_share_is_at(&cluster->share[i], shares->exports->address)) {
			/* Each site takes cluster locks. A client must not wait for them all. */
			if (kernel_waits(shares))
				return false;
			shares->seen[i] = look(shares, &cluster->share[i]);
		}
		all &= shares->seen[i] ||
		       !cluster_share_is_at(&cluster->share[i], shares->exports->address);
	}
	if (all) {
		shares->missing_ms = 0;
	} else if (shares->missing_ms == 0) {
		shares->missing_ms = now_ms;
	} else if (now_ms - shares->missing_ms >= MISSING_MS) {
		shares->missing_ms = now_ms;
		make_ask(shares->exports->address->name);
	}
	return all;
}

/* Its index where this address serves it; -1: it does not. */
static int find(const struct exports *exports, const char *name)
{
	const struct cluster_share *share = cluster_find_share(exports->cluster, name);

	return share && cluster_share_is_at(share, exports->address)
		       ? (int)(share - exports->cluster->share)
		       : -1;
}

void shares_change(struct shares *shares, const struct exports *before)
{
	bool seen[CLUSTER_SHARES_MAX];

	memcpy(seen, shares->seen, sizeof(seen));
	for (size_t i = 0; i < shares->exports->cluster->share_count; i++) {
		const int old = find(before, shares->exports->cluster->share[i].name);
		shares->seen[i] =
			old >= 0 && (seen[old] || (!shares->changed &&
						   site_can_rest(&before->cluster->share[old])));
	}
	shares->changed = true;
	for (size_t i = 0; i < before->cluster->share_count; i++) {
		const char *name = before->cluster->share[i].name;
		if (find(before, name) < 0 || find(shares->exports, name) >= 0 ||
		    shares->gone_count == CLUSTER_SHARES_MAX)
			continue;
		snprintf(shares->gone[shares->gone_count++], NAME_BYTES, "%s", name);
		shares->gone_ms = loop_now_ms() + LEAVE_MS;
	}
}

int shares_refuse(struct shares *shares)
{
	const uint64_t now_ms = loop_now_ms();

	if (shares->gone_ms == 0)
		return -1;
	if (now_ms < shares->gone_ms)
		return (int)(shares->gone_ms - now_ms);
	/* One of them may be back. */
	for (size_t i = 0; i < shares->gone_count; i++)
		if (find(shares->exports, shares->gone[i]) < 0)
			tell(shares, shares->gone[i], true);
	shares->gone_count = 0;
	shares->gone_ms = 0;
	return -1;
}
