#include "services/database/usage.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "src/base/clock.h"
#include "src/base/log.h"
#include "src/base/replace.h"

#define INODE_BYTES 4096 /* OCFS2 has a block for each file */
#define IDLE_MS	    3000
#define PAUSE_TIMES 10 /* measuring one site takes a tenth of the time at most */

struct database_files {
	uint64_t tables, temporary;
	uint64_t
		unconverted; /* of `tables`: MyISAM and Aria, which InnoDB makes about 3 times larger */
};

static uint64_t bytes_at(int directory, const char *name)
{
	struct stat file;

	if (fstatat(directory, name, &file, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISREG(file.st_mode))
		return 0;
	return (uint64_t)file.st_size + INODE_BYTES;
}

uint64_t usage_of_file(const char *directory, const char *name)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/files/%s", directory, name);
	return bytes_at(AT_FDCWD, path);
}

static DIR *open_database(const char *directory, const char *name)
{
	char path[PATH_MAX], encoded[5 * DATABASE_NAME_BYTES] = "";

	/* As the server encodes a name for the filesystem. */
	for (size_t used = 0; *name; name++)
		used += (size_t)snprintf(encoded + used, sizeof(encoded) - used,
					 strchr(".-", *name) ? "@%04x" : "%c", *name);
	snprintf(path, sizeof(path), "%s/files/%s", directory, encoded);
	return opendir(path);
}

static struct database_files scan(const char *directory, const char *name)
{
	struct database_files files = {0};
	DIR *dir = *name ? open_database(directory, name) : NULL;

	for (struct dirent *entry; dir && (entry = readdir(dir));) {
		const uint64_t bytes = bytes_at(dirfd(dir), entry->d_name);
		/* The copy that ALTER TABLE makes. A # in a table's own name is encoded. */
		if (strncmp(entry->d_name, "#sql", 4) == 0)
			files.temporary += bytes;
		else
			files.tables += bytes;
		if (strstr(entry->d_name, ".M"))
			files.unconverted += bytes;
	}
	if (dir)
		closedir(dir);
	return files;
}

/* The name of a query's temporary table has the id of its connection. */
static void add_temporary_tables(const char *directory, struct server_view *view)
{
	char path[PATH_MAX];
	uint64_t id;

	snprintf(path, sizeof(path), "%s/temporary", directory);
	DIR *dir = opendir(path);
	for (struct dirent *entry; dir && (entry = readdir(dir));) {
		if (sscanf(entry->d_name, "#sql-temptable-%*x-%" SCNx64, &id) != 1)
			continue;
		for (size_t i = 0; i < view->session_count; i++)
			if (view->session[i].id == id && view->session[i].site)
				view->session[i].site->temporary_bytes +=
					bytes_at(dirfd(dir), entry->d_name);
	}
	if (dir)
		closedir(dir);
}

static bool is_due(const struct server_view *view, const struct watched_site *site)
{
	uint64_t pause_ms = IDLE_MS;

	for (size_t i = 0; i < view->session_count; i++)
		if (view->session[i].site == site)
			pause_ms = 0;
	if (site->rests && pause_ms > 0 && site->events == 0)
		return false;
	return site->scanned_ms == 0 ||
	       view->now_ms >= site->scanned_ms + MAX(pause_ms, PAUSE_TIMES * site->scan_took_ms);
}

void usage_measure(const char *directory, struct server_view *view)
{
	for (size_t i = 0; i < view->site_count; i++) {
		struct watched_site *site = &view->site[i];
		site->temporary_bytes = 0;
		if (!is_due(view, site))
			continue;
		const uint64_t begun_ms = clock_now_ms(CLOCK_MONOTONIC);
		const struct database_files files = scan(directory, site->name);
		site->table_bytes = files.tables;
		site->temporary_bytes = files.temporary;
		site->scanned_ms = view->now_ms;
		site->scan_took_ms =
			MIN(clock_now_ms(CLOCK_MONOTONIC) - begun_ms, IDLE_MS / PAUSE_TIMES);
	}
	if (view->session_count > 0)
		add_temporary_tables(directory, view);
}

static void grant_allowances(const char *directory, struct server_view *view, const char *path)
{
	const struct replace_options options = {.mode = 0666, .sync = true};
	char *text = NULL;
	size_t size = 0;
	FILE *file = open_memstream(&text, &size);

	for (size_t i = 0; i < view->site_count; i++) {
		struct watched_site *site = &view->site[i];
		const struct database_files files = scan(directory, site->name);
		const uint64_t doubled =
			2 * (files.tables + 2 * files.unconverted + site->program_bytes);
		if (doubled <= site->limits.size_bytes)
			continue;
		site->allowance = doubled;
		if (file)
			fprintf(file, "%s %" PRIu64 "\n", limits_site_name(site), doubled);
	}
	if (!file || fclose(file) != 0 || replace_file(AT_FDCWD, path, text, size, &options) < 0)
		log_warn("write %s", path);
	free(text);
}

void usage_load_allowances(const char *directory, struct server_view *view)
{
	char path[PATH_MAX], name[DATABASE_NAME_BYTES];
	uint64_t bytes;

	snprintf(path, sizeof(path), "%s/allowances", directory);
	FILE *file = fopen(path, "re");
	if (!file) {
		if (errno != ENOENT)
			log_warn("read %s", path);
		grant_allowances(directory, view, path);
		return;
	}
	while (fscanf(file, "%32s %" SCNu64, name, &bytes) == 2)
		for (size_t i = 0; i < view->site_count; i++)
			if (strcmp(limits_site_name(&view->site[i]), name) == 0)
				view->site[i].allowance = bytes;
	fclose(file);
}
