/* All choices. They depend on the seed, the number of the operation, and the model. */
#define _GNU_SOURCE
#include <dirent.h>
#include <stdio.h>
#include <string.h>

#include "tests/vm/random-files/random_files.h"

#define INLINE_MAX 3896 /* OCFS2 stores so many bytes in the inode */
#define DEPTH_MAX  4
#define TRIES	   4

static uint64_t state;

/* SplitMix64 */
static uint64_t next(void)
{
	uint64_t bits = state += 0x9e3779b97f4a7c15;

	bits = (bits ^ (bits >> 30)) * 0xbf58476d1ce4e5b9;
	bits = (bits ^ (bits >> 27)) * 0x94d049bb133111eb;
	return bits ^ (bits >> 31);
}

/* For each operation, so that one other result does not change all later choices. */
void choose_seed(uint64_t seed, uint64_t operation)
{
	state = seed;
	state = next() ^ operation;
	state = next();
}

uint64_t below(uint64_t limit)
{
	return next() % limit;
}

bool one_in(unsigned count)
{
	return below(count) == 0;
}

static off_t near(off_t border)
{
	const off_t reach = one_in(2) ? 0 : one_in(2) ? 1 : 300;
	const off_t value = border - reach + (off_t)below(2 * (uint64_t)reach + 1);

	return value < 0 ? -value : value;
}

static off_t small_number(void)
{
	static const off_t borders[] = {0,	 200,	  512,	       INLINE_MAX,  INLINE_MAX,
					CLUSTER, CLUSTER, 2 * CLUSTER, 3 * CLUSTER, 16 * CLUSTER};

	if (one_in(100))
		return near(1 << 20);
	if (one_in(4))
		return (off_t)below(one_in(2) ? CLUSTER : 10 * CLUSTER);
	return near(borders[below(COUNT(borders))]);
}

size_t choose_length(void)
{
	const off_t length = small_number();

	return length > 0 ? (size_t)length : 1;
}

off_t choose_offset(off_t file_size)
{
	static const int huge_bits[] = {31, 32, 40, 44}; /* OCFS2's limit is just below the last */

	if (one_in(40)) {
		const off_t border = (off_t)1 << huge_bits[below(COUNT(huge_bits))];
		return near(border - (off_t)below(4) * CLUSTER);
	}
	if (one_in(4))
		return 0;
	if (one_in(4))
		return near(file_size);
	return one_in(5) ? (off_t)below((uint64_t)file_size + 1) : small_number();
}

/* Appends a random entry of the directory `path`: one of this type, or a directory. Returns its
 * type, or -1. */
static int descend(char path[PATH_MAX], int type)
{
	struct dirent **entries;
	const int count = list_directory(guide(run.top), path, &entries);
	const int first = count > 0 ? (int)below((uint64_t)count) : 0;
	int found = -1;

	for (int i = 0; i < count && found < 0; i++) {
		const struct dirent *entry = entries[(first + i) % count];
		if (type == DT_UNKNOWN || entry->d_type == type || entry->d_type == DT_DIR) {
			join(path, path, entry->d_name);
			found = entry->d_type;
		}
	}
	free_list(entries, count);
	return found;
}

void choose_existing(char path[PATH_MAX], int type)
{
	for (int i = 0; i < TRIES; i++) {
		int found = DT_DIR;
		strcpy(path, ".");
		for (int depth = 0; depth < 2 * DEPTH_MAX && found == DT_DIR; depth++) {
			found = descend(path, type);
			if (found == DT_DIR ? type != DT_REG && one_in(2) : found >= 0)
				return;
		}
	}
	choose_name(path);
}

void choose_name(char path[PATH_MAX])
{
	static const char *const names[] = {"a",	 "A",	   "index.php",	   " ",	   "...",
					    "-rf\n\\*?", "\x01\t", "\xc3\xa4\xff", "\x80z"};
	static const size_t lengths[] = {100, NAME_MAX - 1, NAME_MAX};
	char name[NAME_MAX + 2] = "";

	strcpy(path, ".");
	for (int depth = 0; depth < DEPTH_MAX && one_in(2); depth++)
		descend(path, DT_DIR);
	if (one_in(100))
		memset(name, 'x', NAME_MAX + 1);
	else if (one_in(4))
		memset(name, '\xe9', lengths[below(COUNT(lengths))]);
	else
		strcpy(name, names[below(COUNT(names))]);
	join(path, path, name);
}
