#include "services/operation/backup/digest.h"

#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/operation/backup/purged.h"
#include "services/web/certificates/pair.h"
#include "src/base/descriptor.h"
#include "src/base/tree.h"
#include "src/config/config.h"
#include "src/site/served.h"

static uint64_t chain(uint64_t hash, const void *data, size_t bytes)
{
	const uint64_t key[2] = {hash};

	crypto_shorthash((uint8_t *)&hash, data, bytes, (const uint8_t *)key);
	return hash;
}

/* A sum does not depend on the order of a directory. What cannot be read counts as missing. */
static int add_entry(void *sum, int directory, const char *name, int depth)
{
	const int fd = served_open(directory, name, 0);
	uint64_t hash = chain(0, name, strlen(name));
	char block[4096];
	ssize_t bytes = 0;

	if (fd < 0)
		return 0;
	while ((bytes = read(fd, block, sizeof(block))) > 0)
		hash = chain(hash, block, (size_t)bytes);
	if (bytes < 0)
		tree_walk(fd, depth + 1, sum, add_entry);
	*(uint64_t *)sum += hash;
	return fd_close(fd, 0);
}

static void add(uint64_t *sum, const char *directory, const char *name)
{
	const int fd = directory ? open(directory, O_PATH | O_CLOEXEC) : -1;

	if (fd >= 0)
		fd_close(fd, add_entry(sum, fd, name, 0));
}

uint64_t digest_of_settings(void)
{
	const char *config = getenv("SUPERVISOR_CONFIG");
	uint64_t sum = 0;

	add(&sum, getenv("SUPERVISOR_RUN"), CLUSTER_COPY "/cluster.conf");
	add(&sum, config, "node.conf");
	add(&sum, config, "services");
	add(&sum, config, "profiles");
	add(&sum, PAIR_STORE, pair_kinds[PAIR_OWN]);
	add(&sum, DATA, SSH_KEYS);
	add_entry(&sum, AT_FDCWD, PURGED_FILE, 0);
	return sum;
}
