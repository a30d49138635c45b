#include "services/sites/database/limits/usage.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "services/sites/database/dumps/scratch.h"
#include "services/sites/database/limits/folder_sizes.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/replace.h"

/* The time in each look for files that were never measured. */
#define MEASURE_MS 50
#define URGENT_MS  500 /* while the disk is low, or a site may wait for its privileges */

/* For each index in the view: that site's database and loan, and that extra database. */
enum { MAIN, LENT, EXTRA, KINDS };
static struct folder_size folders[KINDS * WATCHED_MAX];

uint64_t usage_of_file(const char *directory, const char *name)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/files/%s", directory, name);
	return folder_file_bytes(AT_FDCWD, path);
}

static void follow(struct folder_size *folder, const char *directory, const char *name)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/files/%s", directory, folder_of_database(name).text);
	folder_size_follow(folder, *name ? path : "");
}

/* The name of a query's temporary table has the id of its connection. A server that counts sort
 * files for a session has included these tables. */
static void add_temporary_tables(const char *directory, struct server_view *view)
{
	char path[PATH_MAX];
	uint64_t named[SESSIONS_MAX] = {0};
	uint64_t id;

	snprintf(path, sizeof(path), "%s/temporary", directory);
	FOR_EACH_ENTRY (entry, opendir(path)) {
		if (sscanf(entry.name, "#sql-temptable-%*x-%" SCNx64, &id) != 1)
			continue;
		for (size_t i = 0; i < view->session_count; i++)
			if (view->session[i].id == id)
				named[i] += folder_file_bytes(entry.directory, entry.name);
	}
	for (size_t i = 0; i < view->session_count; i++)
		if (view->session[i].site)
			view->session[i].site->temporary_bytes +=
				MAX(named[i], view->session[i].temporary_bytes);
}

static bool is_in_use(const struct server_view *view, const struct watched_site *site)
{
	bool used = !site->rests || site->events > 0;

	for (size_t i = 0; !used && i < view->session_count; i++)
		used = view->session[i].site == site;
	return used;
}

static void follow_loan(struct folder_size *folder, const char *directory,
			const struct watched_site *site)
{
	if (site->loan.state != LOAN_NONE)
		follow(folder, directory, scratch_lent_name(site->name, site->loan.borrower).text);
}

static void add_extra_sizes(struct server_view *view)
{
	for (size_t i = 0; i < view->extra_count; i++) {
		const struct folder_size *folder = &folders[KINDS * i + EXTRA];
		struct watched_site *site = view->extra[i].site;
		if (!site)
			continue;
		site->table_bytes += folder->innodb + folder->other_engines;
		site->temporary_bytes += folder->temporary;
		site->partial |= folder->partial;
	}
}

void usage_measure(const char *directory, struct server_view *view)
{
	bool urgent = view->disk != DISK_WELL;

	for (size_t i = 0; i < view->site_count; i++) {
		if (is_in_use(view, &view->site[i]))
			follow(&folders[KINDS * i], directory, view->site[i].name);
		follow_loan(&folders[KINDS * i + LENT], directory, &view->site[i]);
		urgent |= (folders[KINDS * i].partial || view->site[i].partial) &&
			  !(view->site[i].granted & MAY_GROW);
	}
	for (size_t i = 0; i < view->extra_count; i++)
		if (view->extra[i].site && is_in_use(view, view->extra[i].site))
			follow(&folders[KINDS * i + EXTRA], directory, view->extra[i].name);
	folder_sizes_update(folders, KINDS * MAX(view->site_count, view->extra_count),
			    urgent ? URGENT_MS : MEASURE_MS);
	for (size_t i = 0; i < view->site_count; i++) {
		struct watched_site *site = &view->site[i];
		site->table_bytes = folders[KINDS * i].innodb + folders[KINDS * i].other_engines;
		site->temporary_bytes = folders[KINDS * i].temporary;
		site->partial = folders[KINDS * i].partial;
		const struct folder_size *lent = &folders[KINDS * i + LENT];
		if (site->loan.state != LOAN_NONE)
			site->loan.table_bytes =
				lent->innodb + lent->other_engines + lent->temporary;
	}
	add_extra_sizes(view);
	if (view->session_count > 0)
		add_temporary_tables(directory, view);
}

static void grant_allowances(const char *directory, struct server_view *view, const char *path)
{
	const struct replace_options options = {.mode = 0666, .sync = true};
	char *text = NULL;
	size_t size = 0;
	FILE *file = open_memstream(&text, &size);

	for (size_t i = 0; i < view->site_count; i++)
		follow(&folders[KINDS * i], directory, view->site[i].name);
	folder_sizes_update(folders, KINDS * MAX(view->site_count, view->extra_count), UINT32_MAX);
	for (size_t i = 0; i < view->site_count; i++) {
		struct watched_site *site = &view->site[i];
		/* The conversion to InnoDB makes a table about 3 times larger. */
		const uint64_t doubled =
			2 * (folders[KINDS * i].innodb + 3 * folders[KINDS * i].other_engines +
			     site->program_bytes);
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
