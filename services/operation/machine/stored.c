#include "services/operation/machine/stored.h"

#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "services/operation/machine/feature.h"
#include "src/base/log.h"
#include "src/syntax/file.h"

#define MAGIC	     "supervisor settings 1"
#define HEADER_BYTES offsetof(struct stored, archive)

enum copy { COPY_GOOD, COPY_NEVER_WRITTEN, COPY_DAMAGED };

struct stored *stored_new(void)
{
	struct stored *stored = allocated(calloc(1, sizeof(*stored)));
	return stored;
}

void stored_free(struct stored *stored)
{
	explicit_bzero(stored->archive, stored->used);
	free(stored);
}

bool stored_add(struct stored *stored, const struct tar_file *file)
{
	const size_t used = tar_add(stored->archive, sizeof(stored->archive), stored->used, file);

	if (used == 0)
		log_warnx("%s does not fit into the settings partition", file->name);
	else
		stored->used = used;
	return used > 0;
}

bool stored_add_file(struct stored *stored, const char *name)
{
	struct arena arena = {0};
	struct file_text file;
	char path[PATH_MAX];

	snprintf(path, sizeof(path), MACHINE_CONFIG "/%s", name);
	const int error = file_read(&arena, path, &file);
	if (error)
		log_warnx("read %s: %s", path, strerror(error));
	const bool added =
		!error &&
		stored_add(stored,
			   &(struct tar_file){.name = name, .data = file.text, .bytes = file.size});
	arena_wipe(&arena);
	arena_free(&arena);
	return added;
}

static void compute_checksum(const struct stored *stored, uint8_t checksum[CHECKSUM_BYTES])
{
	crypto_generichash(checksum, CHECKSUM_BYTES, (const uint8_t *)stored->archive, stored->used,
			   NULL, 0);
}

static enum copy read_copy(const struct partition *partition, size_t half, struct stored *stored)
{
	const uint64_t at = half * partition->bytes / 2;
	uint8_t checksum[CHECKSUM_BYTES];
	const bool has_header = partition_read(partition, at, stored, HEADER_BYTES);

	if (has_header && sodium_is_zero((const uint8_t *)stored, HEADER_BYTES))
		return COPY_NEVER_WRITTEN;
	if (has_header && memcmp(stored->magic, MAGIC, sizeof(MAGIC)) == 0 &&
	    stored->used <= sizeof(stored->archive) - TAR_END_BYTES &&
	    partition_read(partition, at + HEADER_BYTES, stored->archive, stored->used)) {
		memset(stored->archive + stored->used, 0, TAR_END_BYTES);
		compute_checksum(stored, checksum);
		if (memcmp(checksum, stored->checksum, sizeof(checksum)) == 0)
			return COPY_GOOD;
	}
	stored->used = 0;
	return COPY_DAMAGED;
}

bool stored_read(int disk, struct stored *stored)
{
	struct partition partition;

	if (!partition_find(disk, "settings", &partition))
		return false;
	if (read_copy(&partition, 0, stored) == COPY_GOOD ||
	    read_copy(&partition, 1, stored) != COPY_DAMAGED)
		return true;
	log_warnx("both copies of the settings on the system disk are damaged");
	return false;
}

bool stored_write(int disk, struct stored *stored)
{
	struct partition partition;
	bool good[2], same[2];

	if (!partition_find(disk, "settings", &partition))
		return false;
	memcpy(stored->magic, MAGIC, sizeof(MAGIC));
	compute_checksum(stored, stored->checksum);
	for (size_t half = 0; half < 2; half++) {
		struct stored *old = stored_new();
		good[half] = read_copy(&partition, half, old) == COPY_GOOD;
		same[half] =
			good[half] && memcmp(old->checksum, stored->checksum, CHECKSUM_BYTES) == 0;
		stored_free(old);
	}
	/* The only good copy is written last. */
	const size_t first = good[0] && !good[1];
	for (size_t i = 0; i < 2; i++) {
		const size_t half = first ^ i;
		if (!same[half] && !partition_write(&partition, half * partition.bytes / 2, stored,
						    HEADER_BYTES + stored->used))
			return false;
	}
	return true;
}

struct replacement {
	struct tar_file file;
	struct stored *others;
};

static int keep_other(void *owner, const struct tar_file *file)
{
	struct replacement *new = owner;

	if (strcmp(file->name, new->file.name) != 0)
		return stored_add(new->others, file) ? 0 : -1;
	if (new->file.time <= file->time)
		new->file.time = file->time + 1;
	return 0;
}

bool stored_replace(int disk, const char *name, const char *text)
{
	struct replacement new = {{name, text, text ? strlen(text) : 0, time(NULL)}, stored_new()};
	struct stored *old = stored_new();
	const bool done = stored_read(disk, old) &&
			  !tar_each(old->archive, old->used + TAR_END_BYTES, keep_other, &new) &&
			  (!text || stored_add(new.others, &new.file)) &&
			  stored_write(disk, new.others);

	stored_free(old);
	stored_free(new.others);
	return done;
}
