#include "services/nfs/share/volumes.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "src/base/tree.h"

enum { BYTES, FILES, MEASURES };

struct survey {
	int stop;
	uint64_t all[MEASURES], largest[MEASURES];
	char name[MEASURES][NAME_MAX + 1]; /* of the largest */
};

/* By blocks: a file that was read only in part has holes. */
static int add_file(void *owner, int fd, const char *name, int depth)
{
	struct survey *survey = owner;
	struct stat file;

	if (fstatat(fd, name, &file, AT_SYMLINK_NOFOLLOW) < 0)
		return 0; /* the kernel has removed it */
	survey->all[BYTES] += (uint64_t)file.st_blocks * 512;
	survey->all[FILES]++;
	if (!S_ISDIR(file.st_mode))
		return 0;
	return poll(&(struct pollfd){.fd = survey->stop, .events = POLLIN}, 1, 0) > 0 ||
	       tree_walk_below(fd, name, depth, survey, add_file) > 0;
}

static int add_volume(void *owner, int fd, const char *name, int depth)
{
	struct survey *survey = owner;
	const uint64_t before[MEASURES] = {survey->all[BYTES], survey->all[FILES]};
	const bool stopped = tree_walk_below(fd, name, depth, survey, add_file) > 0;

	for (int i = 0; i < MEASURES; i++) {
		if (survey->all[i] - before[i] <= survey->largest[i])
			continue;
		survey->largest[i] = survey->all[i] - before[i];
		snprintf(survey->name[i], sizeof(survey->name[i]), "%s", name);
	}
	return stopped;
}

bool volumes_find_large(const char *cache, int stop, char name[NAME_MAX + 1])
{
	struct survey survey = {.stop = stop};
	struct statvfs disk;

	if (tree_walk_below(AT_FDCWD, cache, -1, &survey, add_volume) != 0 ||
	    statvfs(cache, &disk) < 0)
		return false;
	const uint64_t unused[MEASURES] = {(uint64_t)disk.f_bavail * disk.f_frsize, disk.f_favail};
	for (int i = 0; i < MEASURES; i++) {
		if (survey.largest[i] > (survey.all[i] + unused[i]) / 2) {
			snprintf(name, NAME_MAX + 1, "%s", survey.name[i]);
			return true;
		}
	}
	return false;
}
