#include "services/operation/settings/bundle.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <sys/param.h>

#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/tar.h"
#include "src/syntax/file.h"
#include "src/base/buffer.h"
#include "src/clusterfile/site_files.h"

#define CLUSTER_FILE "cluster.conf"

static bool is_in_folders(const char *name)
{
	return strncmp(name, "services/", 9) == 0 || strncmp(name, "profiles/", 9) == 0;
}

static int add(struct bundle *bundle, const struct tar_file *file)
{
	const size_t used = tar_add(bundle->archive, sizeof(bundle->archive), bundle->used, file);

	if (used == 0) {
		log_warnx("%s: its name is too long, or all together is more than %zu KiB",
			  file->name, sizeof(bundle->archive) / 1024);
		return -1;
	}
	bundle->used = used;
	bundle->folders |= is_in_folders(file->name);
	if (strcmp(file->name, CLUSTER_FILE) == 0)
		bundle->time = file->time;
	return 0;
}

static bool read_file(struct arena *arena, const char *path, struct file_text *text,
		      struct stat *st)
{
	const int error = stat(path, st) < 0 ? errno : file_read(arena, path, text);

	if (error)
		log_warnx("read %s: %s", path,
			  error == EINVAL ? "not a regular file" : strerror(error));
	return error == 0;
}

static int add_file(struct bundle *bundle, const char *path, const char *name)
{
	struct arena arena = {0};
	struct file_text text;
	struct stat st = {0};
	int result = -1;

	if (read_file(&arena, path, &text, &st))
		result = add(bundle, &(struct tar_file){.name = name,
							.data = text.text,
							.bytes = text.size,
							.time = st.st_mtime});
	arena_free(&arena);
	return result;
}

/* services/NAME.service, services/NAME/ANYTHING, profiles/NAME.profile. */
static int add_folder(struct bundle *bundle, const char *directory, const char *folder, int depth)
{
	char path[PATH_MAX], name[PATH_MAX / 2];
	struct dirent **entry;
	struct stat st;
	int result = 0;

	snprintf(path, sizeof(path), "%s/%s", directory, folder);
	const int count = scandir(path, &entry, NULL, alphasort);
	if (count < 0 && errno == ENOENT && depth == 0)
		return 0;
	if (count < 0) {
		log_warn("read %s", path);
		return -1;
	}
	for (int i = 0; i < count; i++) {
		const char *what = entry[i]->d_name;
		snprintf(name, sizeof(name), "%s/%s", folder, what);
		snprintf(path, sizeof(path), "%s/%s", directory, name);
		if (result < 0 || what[0] == '.')
			;
		else if (stat(path, &st) == 0 && S_ISDIR(st.st_mode) && depth < 2)
			result = add_folder(bundle, directory, name, depth + 1);
		else
			result = add_file(bundle, path, name);
		free(entry[i]);
	}
	free(entry);
	return result;
}

/* Adds cluster.conf with the sites' files, which were printed into `sites`, and frees that. */
static int add_joined(struct bundle *bundle, struct tar_file file, struct buffer *sites)
{
	struct buffer all = {0};

	buffer_end(sites);
	fwrite(file.data ? file.data : "", 1, file.bytes, buffer_begin(&all));
	fwrite(sites->text, 1, sites->size, all.stream);
	buffer_end(&all);
	const int result = !file.data ? 0
				      : add(bundle, &(struct tar_file){.name = CLUSTER_FILE,
								       .data = all.text,
								       .bytes = all.size,
								       .time = file.time});
	free(sites->text);
	free(all.text);
	return result;
}

static int add_cluster_file(struct bundle *bundle, const char *directory)
{
	static struct config_report report;
	struct file_text text = {0};
	struct buffer sites = {0};
	struct arena arena = {0};
	struct stat st = {0};
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" CLUSTER_FILE, directory);
	bool good = read_file(&arena, path, &text, &st);
	good &= site_files_print(buffer_begin(&sites), directory, &st.st_mtime, &report);
	config_report_log(&report);
	good &= add_joined(bundle,
			   (struct tar_file){
				   .data = text.text, .bytes = text.size, .time = st.st_mtime},
			   &sites) == 0;
	arena_free(&arena);
	return good ? 0 : -1;
}

static int read_directory(struct bundle *bundle, const char *directory)
{
	return add_cluster_file(bundle, directory) < 0 ||
			       add_folder(bundle, directory, "services", 0) < 0 ||
			       add_folder(bundle, directory, "profiles", 0) < 0
		       ? -1
		       : 0;
}

struct picking {
	struct bundle *bundle;
	bool only_folders, failed;
	struct tar_file cluster;
	struct buffer sites;
};

static int pick(void *owner, const struct tar_file *file)
{
	struct picking *picking = owner;
	const int64_t newest = MAX(picking->cluster.time, file->time);

	if (file->data && is_in_folders(file->name)) {
		picking->failed = add(picking->bundle, file) < 0;
	} else if (file->data && site_file_is(file->name)) {
		site_file_print(picking->sites.stream, file->name, file->data, file->bytes);
		picking->cluster.time = newest;
	} else if (!picking->only_folders && strcmp(file->name, CLUSTER_FILE) == 0) {
		picking->cluster =
			(struct tar_file){.data = file->data, .bytes = file->bytes, .time = newest};
	}
	return picking->failed ? -1 : 0;
}

static int add_archive(struct bundle *bundle, const char *archive, size_t bytes, bool only_folders)
{
	struct picking picking = {.bundle = bundle, .only_folders = only_folders};

	buffer_begin(&picking.sites);
	const char *error = tar_each(archive, bytes, pick, &picking);
	if (error)
		log_warnx("the archive: %s", error);
	return add_joined(bundle, picking.cluster, &picking.sites) < 0 || error || picking.failed
		       ? -1
		       : 0;
}

int bundle_add_cluster_file(struct bundle *bundle, const char *text)
{
	return add(bundle,
		   &(struct tar_file){.name = CLUSTER_FILE, .data = text, .bytes = strlen(text)});
}

int bundle_add_all(struct bundle *bundle, const char *archive, size_t bytes)
{
	return add_archive(bundle, archive, bytes, false);
}

int bundle_add_folders(struct bundle *bundle, const char *archive, size_t bytes)
{
	return add_archive(bundle, archive, bytes, true);
}

static int read_input(struct bundle *bundle)
{
	char *input = malloc(CHANNEL_DATA_MAX);
	const ssize_t n = input ? small_file_fill(STDIN_FILENO, input, CHANNEL_DATA_MAX) : -1;
	const size_t used = (size_t)n;
	int result = -1;

	if (n < 0)
		log_warn("read standard input");
	else if (used == CHANNEL_DATA_MAX)
		log_warnx("standard input is more than %u KiB", CHANNEL_DATA_MAX / 1024);
	else if (used > 512 && memcmp(input + 257, "ustar", 5) == 0)
		result = add_archive(bundle, input, used, false);
	else
		result =
			add(bundle,
			    &(struct tar_file){.name = CLUSTER_FILE, .data = input, .bytes = used});
	free(input);
	return result;
}

void bundle_empty(struct bundle *bundle)
{
	bundle->used = 0;
	bundle->time = 0;
	bundle->folders = false;
}

static int look(void *owner, const struct tar_file *file)
{
	struct tar_file *wanted = owner;

	if (strcmp(file->name, wanted->name) != 0)
		return 0;
	wanted->data = file->data;
	wanted->bytes = file->bytes;
	return 1;
}

struct span bundle_find(const struct bundle *bundle, const char *name)
{
	struct tar_file wanted = {.name = name};

	tar_each(bundle->archive, bundle->used, look, &wanted);
	return (struct span){wanted.data, wanted.bytes};
}

struct span bundle_cluster_file(const struct bundle *bundle)
{
	return bundle_find(bundle, CLUSTER_FILE);
}

int bundle_read(struct bundle *bundle, const char *path)
{
	struct stat st;

	bundle_empty(bundle);
	if (!path)
		return read_input(bundle);
	if (stat(path, &st) < 0) {
		log_warn("%s", path);
		return -1;
	}
	return S_ISDIR(st.st_mode) ? read_directory(bundle, path)
				   : add_file(bundle, path, CLUSTER_FILE);
}

bool bundle_has(const struct bundle *bundle, const struct tar_file *file)
{
	auto const own = bundle_find(bundle, file->name);

	return own.text && own.size == file->bytes && memcmp(own.text, file->data, own.size) == 0;
}
