/* supervisor site list, add, set, remove and rename */
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "services/node/outgoing/feature.h"
#include "services/operation/settings/cmd_apply.h"
#include "services/operation/site/cmd_site.h"
#include "services/operation/site/feature.h"
#include "services/operation/site/site_edit.h"
#include "services/sites/database/accounts/name.h"
#include "services/sites/database/feature.h"
#include "services/sites/database/limits/folder_sizes.h"
#include "services/web/lighttpd/feature.h"
#include "services/web/lighttpd/site.h"
#include "src/base/each.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/answer.h"
#include "src/cli/client.h"
#include "src/cli/commands.h"
#include "src/cli/view.h"
#include "src/clusterfile/current.h"
#include "src/clusterfile/parse.h"
#include "src/syntax/host.h"
#include "src/syntax/values.h"

#define DATA	 "/data"
#define READY_MS 120000
#define LOOK_MS	 100

enum { EXIT_NOT_READY = 3 };

/*
 * A user that no site has. Removed sites keep theirs, because they keep their files; one that is
 * added again with --old-data gets it back.
 * 0 after a message.
 */
static uint32_t choose_user(const struct cluster *cluster, const char *name)
{
	static bool taken[SITE_USER_MAX + 1];
	DIR *data = opendir(DATA);
	uint32_t user = SITE_USER_MIN + 1, former = 0;
	struct stat st;

	if (!data) {
		log_warn("read " DATA);
		return 0;
	}
	memset(taken, 0, sizeof(taken));
	FOR_EACH_ENTRY (entry, data) {
		if (fstatat(entry.directory, entry.name, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
		    st.st_uid > SITE_USER_MAX)
			continue;
		if (strcmp(entry.name, name) == 0)
			former = st.st_uid;
		else
			taken[st.st_uid] = true;
	}
	for (size_t i = 0; i < cluster->share_count; i++)
		taken[cluster->share[i].user] = true;
	if (former >= SITE_USER_MIN && !taken[former])
		return former;
	while (user <= SITE_USER_MAX && taken[user])
		user++;
	if (user <= SITE_USER_MAX)
		return user;
	log_warnx("found no free user up to %d: `site purge` frees the user of a removed site",
		  SITE_USER_MAX);
	return 0;
}

static bool name_of(const char *host, char name[NAME_BYTES])
{
	if (site_name(host, name))
		return true;
	log_warnx("found \"%s\", expected a host name such as example.org", host);
	return false;
}

const char *cmd_site_add(struct arena *arena, const struct cluster *cluster, const char *text,
			 struct new_site *site)
{
	static char name[NAME_BYTES];

	if (!cluster || !name_of(site->host, name))
		return NULL;
	if (cluster_find_share(cluster, name)) {
		answer_result("exists");
		log_warnx("the site %s exists already", site->host);
		return NULL;
	}
	site->name = name;
	site->user = choose_user(cluster, name);
	return site->user ? site_edit_add(arena, text, cluster, site) : NULL;
}

/* The new site, which is the last one, would not get that database. True after a message. */
static bool wants_old_database(const struct cluster *cluster)
{
	const struct database_site *site = database_site(&cluster->share[cluster->share_count - 1]);
	char path[PATH_MAX];

	for (size_t i = 0; !site->private_names && i < site->extra.count; i++) {
		const char *name = site->extra.word[i];
		snprintf(path, sizeof(path), DATA "/.database/files/%s",
			 folder_of_database(name).text);
		if (access(path, F_OK) < 0)
			continue;
		log_warnx("found the database %s, which another site has until `site purge`; see "
			  "`database-names = private`",
			  name);
		return true;
	}
	return false;
}

static const char *add_site(struct arena *arena, const struct client_options *options,
			    const char *text)
{
	static struct config_report ignored;
	const struct cluster *cluster = current_parse(arena, "cluster.conf", text);
	struct new_site site = {.host = options->argument[1],
				.setting = options->argument + 2,
				.settings = (size_t)options->arguments - 2};

	if (cluster)
		site.usual = site_settings(cluster)->new_site;
	const char *added = cmd_site_add(arena, cluster, text, &site);
	/* The nodes report errors. */
	const struct cluster *next =
		added ? cluster_parse(arena, "", added, strlen(added), &ignored) : NULL;
	return next && !options->old_data && wants_old_database(next) ? NULL : added;
}

/* Either data node may make the directory and the database, so there is no event to wait for. */
static bool wait_for_site(const struct client_options *options, const struct cluster_share *site)
{
	static struct view view;
	char path[sizeof(DATA "/") + NAME_BYTES], database[DATABASE_NAME_BYTES];

	snprintf(path, sizeof(path), DATA "/%s", site->name);
	if (!view_load(&view, options->run_dir, VIEW_SERVICES) ||
	    !view_service(&view, "share-files", NULL))
		return false;
	for (int waited_ms = 0; waited_ms < READY_MS; waited_ms += LOOK_MS) {
		if (access(path, F_OK) == 0 &&
		    (!database_site(site)->enabled || name_published(site->name, database)))
			return true;
		poll(NULL, 0, LOOK_MS);
	}
	return false;
}

static int add_and_wait(const struct client_options *options)
{
	static struct arena arena;
	struct client_options brief = *options;
	char line[HOST_BYTES + 2 * NAME_BYTES + 64];

	brief.brief = true;
	const int code = apply_edit(&brief, add_site);
	const struct cluster *cluster = code ? NULL : current_cluster(&arena, options->run_dir);
	const struct cluster_share *site = NULL;
	char name[NAME_BYTES];

	if (cluster && name_of(options->argument[1], name))
		site = cluster_find_share(cluster, name);
	if (!site)
		return code;
	const bool ready = wait_for_site(options, site);
	answer_result(ready ? "applied" : "not-ready");
	if (!ready) {
		log_warnx("%s was added, but its directory or database is not there yet. Do not "
			  "add it again; next: `supervisor -H %s site show %s`, and `why`",
			  site->name, cluster->name, site->name);
		return EXIT_NOT_READY;
	}
	snprintf(line, sizeof(line), "its URL is https://%s/", site->host);
	answer_line(line);
	snprintf(line, sizeof(line), "next: supervisor -H %s fill %s DIRECTORY", cluster->name,
		 site->name);
	answer_line(line);
	return EXIT_FINE;
}

/* NULL after a message. */
static const struct cluster_share *find_site(const struct cluster *cluster, const char *name)
{
	const struct cluster_share *site = cluster ? cluster_find_share(cluster, name) : NULL;

	if (cluster && !site) {
		answer_result("no-site");
		log_warnx("there is no site %s; `supervisor site list` shows them", name);
	}
	return site;
}

static const char *set_keys(struct arena *arena, const struct client_options *options,
			    const char *text)
{
	const struct cluster_share *site =
		find_site(current_parse(arena, "cluster.conf", text), options->argument[1]);

	return site ? site_edit_set(arena, text, site->section, options->argument + 2,
				    (size_t)options->arguments - 2)
		    : NULL;
}

/* The short name stays, so nothing moves. The old host names stay too, so no link breaks. */
static const char *rename_site(struct arena *arena, const struct client_options *options,
			       const char *text)
{
	const struct cluster *cluster = current_parse(arena, "cluster.conf", text);
	const struct cluster_share *site = find_site(cluster, options->argument[1]);
	char name[NAME_BYTES], host[HOST_BYTES];
	struct words old = {0};

	if (!site || !name_of(options->argument[2], name) || !site_names(arena, site, &old))
		return NULL;
	if (!host_normalize(options->argument[2], host))
		memcpy(host, name, NAME_BYTES);
	if (strcmp(host, site->host) == 0)
		return text;
	const char *lines = strcmp(name, site->name) == 0
				    ? ""
				    : arena_printf(arena, "short-name = %s\n", site->name);
	for (size_t i = 0; lines && i < old.count; i++)
		if (strcmp(old.word[i], host) != 0)
			lines = arena_printf(arena, "%snames = %s\n", lines, old.word[i]);
	return lines ? site_edit_change(arena, text, site->section, host, "short-name names", lines)
		     : NULL;
}

static const char *remove_site(struct arena *arena, const struct client_options *options,
			       const char *text)
{
	const struct cluster *cluster = current_parse(arena, "cluster.conf", text);
	const struct cluster_share *site = find_site(cluster, options->argument[1]);

	if (!site)
		return NULL;
	if (web_settings(cluster)->unknown_hosts == UNKNOWN_FIRST_SITE &&
	    cluster->share_count > 1 && site == &cluster->share[0])
		log_warnx("warning: %s becomes the first site, and gets the requests for unknown "
			  "host names",
			  cluster->share[1].host);
	return site_edit_remove(arena, text, site->section);
}

/* The short names of removed sites that still have their data. */
static void print_removed(const struct cluster *cluster, bool *first)
{
	json_open(first, "removed", '[');
	FOR_EACH_ENTRY (entry, opendir(DATA))
		if (is_name(entry.name) && !cluster_find_share(cluster, entry.name))
			json_string(first, NULL, entry.name);
	json_close(first, ']');
}

static void print_json(const struct cluster *cluster)
{
	struct statvfs disk;
	struct stat data, root;
	bool first = true;

	json_open(&first, NULL, '{');
	json_open(&first, "sites", '[');
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *site = &cluster->share[i];
		json_open(&first, NULL, '{');
		json_string(&first, "site", site->name);
		json_string(&first, "host", site->host);
		json_number(&first, "user", site->user);
		json_string(&first, "address", site->address->name);
		json_bool(&first, "database", database_site(site)->enabled);
		json_bool(&first, "suspended", site->suspended);
		json_bool(&first, "arriving", site_is_arriving(site));
		json_close(&first, '}');
	}
	json_close(&first, ']');
	print_removed(cluster, &first);
	json_open(&first, "lacks", '[');
	for (const struct feature *const *feature = features; *feature; feature++)
		if ((*feature)->lacks && (*feature)->lacks(cluster))
			json_string(&first, NULL, (*feature)->lacks(cluster));
	json_close(&first, ']');
	const bool mounted =
		stat(DATA, &data) == 0 && stat("/", &root) == 0 && data.st_dev != root.st_dev;
	if (!mounted || statvfs(DATA, &disk) < 0)
		disk = (struct statvfs){0};
	json_number(&first, "disk_bytes", (int64_t)(disk.f_blocks * disk.f_frsize));
	json_number(&first, "free_bytes", (int64_t)(disk.f_bavail * disk.f_frsize));
	json_close(&first, '}');
}

static int list_sites(const struct client_options *options)
{
	static struct arena arena;
	const struct cluster *cluster = current_cluster(&arena, options->run_dir);

	if (!cluster)
		return EXIT_NO;
	if (options->json) {
		print_json(cluster);
		return EXIT_FINE;
	}
	printf("%-40s %5s  %-12s %s\n", "SITE", "USER", "ADDRESS", "DATABASE");
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *site = &cluster->share[i];
		printf("%-40s %5u  %-12s %s\n", site->host, site->user, site->address->name,
		       database_site(site)->enabled ? "yes" : "no");
	}
	return EXIT_FINE;
}

int cmd_site(int argc, char **argv)
{
	struct client_options options;

	if (client_options(argc, argv, 1, CLIENT_ARGUMENTS_MAX, &options) < 0)
		return EXIT_USAGE;
	const char *action = options.argument[0];
	if (strcmp(action, "list") == 0 && options.arguments == 1)
		return options.problems ? cmd_client(argc, argv) : list_sites(&options);
	if (strcmp(action, "add") == 0 && options.arguments >= 2)
		return add_and_wait(&options);
	if (strcmp(action, "set") == 0 && options.arguments >= 3)
		return apply_edit(&options, set_keys);
	if (strcmp(action, "remove") == 0 && options.arguments == 2)
		return apply_edit(&options, remove_site);
	if (strcmp(action, "rename") == 0 && options.arguments == 3)
		return apply_edit(&options, rename_site);
	return usage_error(argv[0], "expected one of these forms");
}
