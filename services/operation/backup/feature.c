#include "services/operation/backup/feature.h"

#include <string.h>
#include <strings.h>
#include <sys/param.h>
#include <sys/sysinfo.h>

#include "services/operation/backup/task.h"
#include "services/sites/share-files/upload.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/sections.h"
#include "src/syntax/values.h"

#define MEMORY_MIN    ((uint64_t)160 << 20)
#define EXCLUDES_MAX  64
#define EXCLUDE_BYTES 1024
#define KEEP_FORM     "`all`, or numbers such as \"7 daily, 4 weekly, 6 monthly, 2 yearly\""

const char *const backup_keep_words[KEEP_KINDS] = {"hourly", "daily", "weekly", "monthly",
						   "yearly"};

const struct cluster_address *backup_address(const struct cluster *cluster)
{
	const struct cluster_address *found = cluster_database(cluster);

	for (size_t i = 0; !found && i < cluster->address_count; i++)
		if (strcmp(cluster->address[i].role, "data") == 0)
			found = &cluster->address[i];
	return found;
}

static bool begins(const char *text, const char *prefix)
{
	return text && strncmp(text, prefix, strlen(prefix)) == 0 && text[strlen(prefix)];
}

bool backup_is_sftp(const struct cluster *cluster)
{
	return begins(backup_settings(cluster)->repository, "sftp:");
}

const char *backup_repository(const struct cluster *cluster, const char *site)
{
	const char *address = backup_settings(cluster)->repository;
	int length = (int)strlen(address), slashes = 0;

	if (!site)
		return address;
	if (address[length - 1] == ':') /* the home directory of an SFTP user */
		return task_text("%ssite-%s", address, site);
	while (address[length - 1] == '/')
		length--;
	for (int i = 0; i < length; i++)
		slashes += address[i] == '/';
	/* restic's REST server allows two levels of directories after "//HOST". */
	return task_text("%.*s%csite-%s", length, address,
			 begins(address, "rest:") && slashes >= 4 ? '_' : '/', site);
}

uint64_t backup_memory(const struct cluster *cluster)
{
	struct sysinfo machine = {0};

	if (backup_settings(cluster)->memory_bytes)
		return backup_settings(cluster)->memory_bytes;
	sysinfo(&machine);
	return MAX(MEMORY_MIN, (uint64_t)machine.totalram * machine.mem_unit / 4);
}

static bool set_repository(struct parser *parser, const struct place *place, const char *value)
{
	backup_settings(parser->cluster)->declined = strcasecmp(value, "none") == 0;
	if (backup_settings(parser->cluster)->declined)
		return true;
	if (!begins(value, "sftp:") && strchr(value, '@'))
		return place_wrong(
			place,
			"found a login, expected it as backup-user and backup-secret in node.conf");
	if (!begins(value, "s3:") && !begins(value, "sftp:") && !begins(value, "rest:http"))
		return place_expected(
			place, value,
			"s3:HOST/BUCKET, sftp:USER@HOST:PATH or rest:https://HOST/PATH");
	backup_settings(parser->cluster)->repository = value;
	backup_settings(parser->cluster)->line = place->line;
	return true;
}

static bool set_keep(struct parser *parser, const struct place *place, const char *value)
{
	struct backup_settings *settings = backup_settings(parser->cluster);
	struct words words;

	memset(settings->keep, 0, sizeof(settings->keep));
	settings->keep_all = strcasecmp(value, "all") == 0;
	if (settings->keep_all || !words_split(parser->arena, place, value, &words))
		return settings->keep_all;
	for (size_t i = 0; i == 0 || i < words.count; i += 2) {
		int64_t count = 0;
		size_t kind = i + 1 < words.count ? 0 : KEEP_KINDS;
		while (kind < KEEP_KINDS &&
		       strcasecmp(words.word[i + 1], backup_keep_words[kind]) != 0)
			kind++;
		if (kind == KEEP_KINDS || settings->keep[kind] ||
		    !number_in(words.word[i], 1, 9999, &count))
			return place_expected(place, value, KEEP_FORM);
		settings->keep[kind] = (uint32_t)count;
	}
	return true;
}

/* A line of ssh-keyscan has the host's name first. */
static bool set_host_key(struct parser *parser, const struct place *place, const char *value)
{
	const char *key = strstr(value, " AAAA");

	if (!key)
		return place_expected(place, value, "a public key such as ssh-ed25519 AAAA…");
	while (key > value && !strchr(" \t", key[-1]))
		key--;
	backup_settings(parser->cluster)->host_key = key;
	return true;
}

static bool set_secret(const struct place *place, const char *value, void *field)
{
	return value_secret(place, value, field, BACKUP_SECRET_BYTES);
}

static bool set_ssh_key(const struct place *place, const char *value, void *field)
{
	/* "openssh-key-v1", and the cipher "none". */
	if (!begins(value, "b3BlbnNzaC1rZXktdjEAAAAABG5vbmU") ||
	    value[strspn(value, ALPHANUMERIC "+/=")] ||
	    strlen(value) >= sizeof((struct backup_secrets){0}.ssh_key))
		return place_wrong(place, "expected an Ed25519 key without a passphrase: the "
					  "base64 lines of its file, joined into one word");
	memcpy(field, value, strlen(value));
	return true;
}

static const struct key top_keys[] = {
	{"backup", "none",
	 "restic repository for the nightly backups: `s3:…`, `sftp:…` or `rest:…`; `none` declines "
	 "them",
	 .set = set_repository},
	{"backup-keep", "`7 daily, 4 weekly, 6 monthly`",
	 "backups to keep of each site, also `N hourly`, `N yearly`; `all` for an append-only "
	 "repository",
	 COMMAS, .set = set_keep},
	{"backup-hour", "`1`", "hour of the day at which the backups begin, in UTC", 0, KIND_NUMBER,
	 .at = offsetof(struct backup_settings, hour), .most = 23},
	{"backup-host-key", "none", "public SSH key of the server of an `sftp:` repository",
	 .set = set_host_key},
	{"backup-memory", "a quarter of the node's",
	 "memory limit for the backup of one site, at least `160M`", 0, KIND_SIZE,
	 .at = offsetof(struct backup_settings, memory_bytes), .least = MEMORY_MIN,
	 .most = (int64_t)1 << 40},
	{0},
};

static bool set_exclude(struct parser *parser, const struct place *place, const char *value)
{
	struct words *all = &backup_site(parser_site(parser))->exclude, words;

	if (!words_split(parser->arena, place, value, &words))
		return false;
	for (size_t i = 0; i < words.count; i++) {
		const char *path = words.word[i];
		if (*path != '/' || !upload_path_valid(path + 1) || strstr(path, "**") ||
		    strlen(path) >= EXCLUDE_BYTES)
			return place_expected(
				place, path,
				"a path in the site, such as /wp-content/cache or /logs/*.gz");
		if (all->count == EXCLUDES_MAX)
			return place_wrong(place, "found too many paths, expected at most %d",
					   EXCLUDES_MAX);
		if (!cluster_add_word(parser, place, all, path + 1))
			return false;
	}
	return true;
}

static const struct key site_keys[] = {
	{"backup-exclude", "none",
	 "paths that backups leave out, and restores leave alone; `*` matches within a name",
	 REPEATS, .set = set_exclude},
	{"backup-every", "`none`", "time between further backups, from `5m` to `12h`", SAME_PAGES,
	 KIND_TIME, .at = offsetof(struct backup_site, every_ms), .least = 300000, .most = 43200000,
	 .step = 60000, .none = "none"},
	{0},
};

static const struct backup_settings defaults = {.hour = 1, .keep = {[KEEP_DAILY] = 7, 4, 6}};

#define AT(member) offsetof(struct backup_secrets, member)
static const struct key node_keys[] = {
	{"backup-password", "none", "password that encrypts the backups; on data nodes only",
	 .at = AT(password), .secret = set_secret},
	{"backup-user", "none", "access key ID for S3, or user name at a REST server",
	 .at = AT(user), .secret = set_secret},
	{"backup-secret", "none", "secret access key for S3, or password at a REST server",
	 .at = AT(secret), .secret = set_secret},
	{"backup-ssh-key", "none",
	 "private Ed25519 key for SFTP: the base64 lines of its file, joined into one word",
	 .at = AT(ssh_key), .secret = set_ssh_key},
	{0},
};

static void resolve(struct parser *parser)
{
	const struct backup_settings *settings = backup_settings(parser->cluster);

	if (backup_is_sftp(parser->cluster) && !settings->host_key)
		config_report_add(
			parser->report, parser->file, settings->line,
			"backup: found no key \"backup-host-key\", expected one for SFTP");
	for (size_t i = 0; !settings->repository && i < parser->cluster->share_count; i++)
		if (backup_site(&parser->cluster->share[i])->every_ms)
			config_report_add(parser->report, parser->file, 0,
					  "[site %s] backup-every: found no key \"backup\" at the "
					  "top, expected a repository",
					  parser->cluster->share[i].section);
}

static bool check_node(const struct cluster *cluster, const struct cluster_node *self,
		       const struct key_values *values, const char *directory,
		       struct config_report *report)
{
	const struct backup_secrets *secrets = backup_secrets(values);
	/* Without a login, restic would ask the provider's metadata service for one. */
	const bool is_s3 = begins(backup_settings(cluster)->repository, "s3:");
	const char *missing = !*secrets->password			      ? "password"
			      : backup_is_sftp(cluster) && !*secrets->ssh_key ? "ssh-key"
			      : is_s3 && !*secrets->user		      ? "user"
			      : is_s3 && !*secrets->secret		      ? "secret"
									      : NULL;
	const bool is_data = strcmp(self->role, "data") == 0;

	if (!is_data && (*secrets->password || *secrets->secret || *secrets->ssh_key))
		config_report_add(report, directory, 0,
				  "node.conf: found secrets of the backups, expected them on data "
				  "nodes only");
	else if (is_data && missing && backup_settings(cluster)->repository)
		config_report_add(report, directory, 0,
				  "node.conf: found no key \"backup-%s\", expected one on all data "
				  "nodes for \"backup\"",
				  missing);
	else
		return true;
	return false;
}

/* The first rows continue those of the feature before this one in supervisor.c. */
static const struct verb verbs[] = {
	{"site", cmd_site_clone, "clone SITE NAME [--as-of=TIME] [--force] [--yes]",
	 "make a staging copy of a site", .role = VERB_ADMIN, .node = "data", .service = "backup"},
	{"site", cmd_site_purge, "purge SITE [--yes]", "delete the data of a removed site",
	 .role = VERB_ADMIN, .node = "data", .service = "backup"},
	{"backup", cmd_backup, "list [SITE] [--purged]", "list the backups", .role = VERB_READ,
	 .node = "data", .service = "backup"},
	{"backup", cmd_backup, "now [SITE]", "make a backup, and wait for it", .role = VERB_OPERATE,
	 .node = "data", .service = "backup"},
	{"backup", cmd_backup, "prove SITE", "test that its last backup restores",
	 .role = VERB_ADMIN, .node = "data", .service = "backup"},
	{"restore", cmd_restore,
	 "SITE [--as-of=TIME] [--path=PATH|--database] [--suspended] [--purged] [--force] [--yes]",
	 "replace a site's data by a backup", .role = VERB_ADMIN, .node = "data",
	 .service = "backup"},
	{"restore", cmd_restore, "SITE --back [--as-of=TIME] [--force] [--yes]", "undo a restore",
	 .role = VERB_ADMIN, .node = "data", .service = "backup"},
	{"restore", cmd_restore, "SITE --discard [--as-of=TIME] [--yes]",
	 "delete what restores have replaced", .role = VERB_ADMIN, .node = "data",
	 .service = "backup"},
	{"restore", cmd_restore, "--keys [--as-of=TIME] [--yes]",
	 "restore certificates and SSH host key", .role = VERB_ADMIN, .node = "data",
	 .service = "backup"},
	{"files", cmd_files_diff, "diff SITE [--as-of=TIME]",
	 "compare a site's files with a backup", .role = VERB_ADMIN, .node = "data",
	 .service = "backup"},
	{"files", cmd_files_delete, "delete SITE PATH... [--yes]",
	 "delete files of a suspended site", .role = VERB_ADMIN, .node = "data",
	 .service = "backup"},
	{0},
};

static const struct worker workers[] = {
	{"backup", backup_worker},
	{0},
};

static const char *lacks(const struct cluster *cluster)
{
	const struct backup_settings *settings = backup_settings(cluster);

	return settings->repository || settings->declined ? NULL : "backups (key backup)";
}

const struct feature backup_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct backup_settings), &defaults},
	.keys[KEYS_SITE] = {site_keys, sizeof(struct backup_site), NULL},
	.keys[KEYS_NODE] = {node_keys, sizeof(struct backup_secrets), NULL},
	.resolve = resolve,
	.lacks = lacks,
	.check_node = check_node,
	.verbs = verbs,
	.workers = workers,
};
