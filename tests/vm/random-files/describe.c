/* Reads files and trees, and describes them in a form that is equal on all filesystems. */
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/vm/random-files/random_files.h"

#define TEXT_BYTES  160
#define PIECE_BYTES (16 * CLUSTER)
#define DATA_MAX    (256 << 20) /* no file gets so much: the rest is holes */

static int by_name(const void *one, const void *other)
{
	return strcmp((*(struct dirent *const *)one)->d_name,
		      (*(struct dirent *const *)other)->d_name);
}

static bool is_listed(const char *name)
{
	return strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && strncmp(name, ".nfs", 4) != 0;
}

int list_directory(int top, const char *path, struct dirent ***entries)
{
	const int fd = openat(top, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
	DIR *directory = fd < 0 ? NULL : fdopendir(fd);
	const struct dirent *entry;
	size_t count = 0;

	*entries = NULL;
	if (!directory)
		return -1;
	while (errno = 0, (entry = readdir(directory))) {
		if (!is_listed(entry->d_name))
			continue;
		struct dirent *copy = malloc(sizeof(*copy));
		if (count % 64 == 0)
			*entries = reallocarray(*entries, count + 64, sizeof(struct dirent *));
		if (!copy || !*entries)
			fault("out of memory");
		copy->d_type = entry->d_type;
		strcpy(copy->d_name, entry->d_name);
		(*entries)[count++] = copy;
	}
	if (errno && !is_refusal(errno))
		fault("list %s: %s", shown(path), strerror(errno));
	closedir(directory);
	if (count > 0)
		qsort(*entries, count, sizeof(struct dirent *), by_name);
	return (int)count;
}

void free_list(struct dirent **entries, int count)
{
	for (int i = 0; i < count; i++)
		free(entries[i]);
	free(entries);
}

/* `path` may be `directory`. */
void join(char path[PATH_MAX], const char *directory, const char *name)
{
	const size_t length = strlen(directory);

	if (length + 1 + strlen(name) >= PATH_MAX)
		fault("%s is too deep", shown(directory));
	memmove(path, directory, length + 1);
	path[length] = '/';
	strcpy(path + length + 1, name);
}

static uint64_t mix(uint64_t digest, uint64_t word)
{
	digest = (digest ^ word) * 0x9e3779b97f4a7c15;
	return digest ^ (digest >> 29);
}

static uint64_t mix_text(uint64_t digest, const char *text)
{
	while (*text)
		digest = mix(digest, (uint8_t)*text++);
	return mix(digest, 0);
}

/* Zeros do not count, so holes need not be equal. Data that SEEK_DATA skips are missed by cp too. */
static uint64_t content_digest(int fd)
{
	static uint64_t words[PIECE_BYTES / sizeof(uint64_t)];
	uint64_t digest = 0;
	off_t at = 0;

	for (size_t total = 0; (at = lseek(fd, at, SEEK_DATA)) >= 0; total += PIECE_BYTES) {
		at -= at % CLUSTER;
		const ssize_t got = pread(fd, words, PIECE_BYTES, at);
		if (got <= 0 || total > DATA_MAX)
			fault("read at %lld: %s", (long long)at,
			      got < 0 ? strerror(errno) : "SEEK_DATA is wrong");
		memset((char *)words + got, 0, (size_t)-got % sizeof(*words));
		for (size_t i = 0; i * sizeof(*words) < (size_t)got; i++)
			if (words[i])
				digest = mix(mix(digest, (uint64_t)at + i * sizeof(*words)),
					     words[i]);
		at += got;
	}
	if (errno != ENXIO)
		fault("seek: %s", strerror(errno));
	return digest;
}

static void describe_file(int fd, char text[TEXT_BYTES])
{
	struct stat st;

	posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED); /* ask the server */
	if (fstat(fd, &st) < 0)
		fault("fstat: %s", strerror(errno));
	snprintf(text, TEXT_BYTES, "mode %o, %lld bytes, time %lld, content %llx", st.st_mode,
		 (long long)st.st_size,
		 st.st_mtim.tv_nsec == ODD_TIME_NS ? (long long)st.st_mtim.tv_sec : 0,
		 (unsigned long long)content_digest(fd));
}

void compare_file(struct pair file)
{
	char real[TEXT_BYTES], model[TEXT_BYTES];

	describe_file(file.real, real);
	describe_file(file.model, model);
	if (strcmp(real, model) != 0)
		fault("the file has %s; the model has %s", real, model);
}

/* Returns whether it is a directory. */
static bool describe(int top, const char *path, bool links, char text[TEXT_BYTES])
{
	char target[PATH_MAX] = "";
	struct stat st;

	if (fstatat(top, path, &st, AT_SYMLINK_NOFOLLOW) < 0) {
		snprintf(text, TEXT_BYTES, "%s", strerror(errno));
		return false;
	}
	if (S_ISREG(st.st_mode)) {
		const int fd = openat(top, path, O_RDONLY);
		if (fd < 0)
			fault("open %s: %s", shown(path), strerror(errno));
		describe_file(fd, text);
		close(fd);
	} else if (S_ISLNK(st.st_mode)) {
		if (readlinkat(top, path, target, sizeof(target) - 1) < 0)
			fault("readlink %s: %s", shown(path), strerror(errno));
		snprintf(text, TEXT_BYTES, "link of %lld bytes, target %llx", (long long)st.st_size,
			 (unsigned long long)mix_text(0, target));
	} else {
		snprintf(text, TEXT_BYTES, "mode %o", st.st_mode);
	}
	if (links)
		sprintf(text + strlen(text), ", %u links", (unsigned)st.st_nlink);
	return S_ISDIR(st.st_mode);
}

void compare_tree(const char *path, bool links)
{
	char real[TEXT_BYTES], model[TEXT_BYTES], inner[PATH_MAX];
	struct dirent **found, **wanted;
	const bool is_directory = describe(run.top.model, path, links, model);

	describe(run.top.real, path, links, real);
	if (strcmp(real, model) != 0)
		fault("%s has %s; the model has %s", shown(path), real, model);
	if (!is_directory)
		return;
	const int found_count = list_directory(run.top.real, path, &found);
	const int count = list_directory(run.top.model, path, &wanted);
	for (int i = 0; i < count || i < found_count; i++) {
		const char *name = i < found_count ? found[i]->d_name : "";
		const char *wanted_name = i < count ? wanted[i]->d_name : "";
		if (i >= count || strcmp(name, wanted_name) != 0)
			fault("%s lists \"%s\"; the model lists \"%s\"", shown(path), shown(name),
			      shown(wanted_name));
		join(inner, path, name);
		compare_tree(inner, links);
	}
	free_list(found, found_count);
	free_list(wanted, count);
}

uint64_t tree_digest(int top, const char *path)
{
	char text[TEXT_BYTES], inner[PATH_MAX];
	struct dirent **entries = NULL;
	const int count =
		describe(top, path, false, text) ? list_directory(top, path, &entries) : 0;
	uint64_t digest = mix_text(mix_text(0, path), text);

	for (int i = 0; i < count; i++) {
		join(inner, path, entries[i]->d_name);
		digest = mix(digest, tree_digest(top, inner));
	}
	free_list(entries, count);
	return digest;
}
