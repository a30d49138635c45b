/*
 * Backups by restic, and the commands that replace, copy or delete a site's data
 * (docs/operate/backup.md).
 *
 * The service `backup` runs on both data nodes. Only the holder of backup_address() is active,
 * because it has the database server. The verbs send it a request (request.h).
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_FEATURE_H
#define SUPERVISOR_SERVICES_BACKUP_FEATURE_H

#include "src/site/site.h"

#define DATA	      "/data"
#define BACKUP_FOLDER DATA "/.backup"

extern const struct feature backup_feature;

enum { KEEP_HOURLY, KEEP_DAILY, KEEP_WEEKLY, KEEP_MONTHLY, KEEP_YEARLY, KEEP_KINDS };
extern const char *const backup_keep_words[KEEP_KINDS];

struct backup_settings {
	bool declined;		/* `backup = none` */
	const char *repository; /* NULL: no backups */
	const char *host_key;
	int line;
	uint32_t hour;
	uint32_t keep[KEEP_KINDS];
	bool keep_all;
	uint64_t memory_bytes; /* 0: not given */
};

static inline struct backup_settings *backup_settings(const struct cluster *cluster)
{
	return feature_settings(&backup_feature, KEYS_TOP, cluster->settings);
}

struct backup_site {
	struct words exclude; /* relative paths, in which * is a wildcard */
	uint32_t every_ms;    /* 0: only in the night */
};

static inline struct backup_site *backup_site(const struct cluster_share *site)
{
	return feature_settings(&backup_feature, KEYS_SITE, &site->settings);
}

#define BACKUP_SECRET_BYTES 160

struct backup_secrets {
	char password[BACKUP_SECRET_BYTES], user[BACKUP_SECRET_BYTES], secret[BACKUP_SECRET_BYTES];
	char ssh_key[512];
};

static inline struct backup_secrets *backup_secrets(const struct key_values *secrets)
{
	return feature_settings(&backup_feature, KEYS_NODE, secrets);
}

/* That of the database, or else the first of role data. NULL: there is none. */
const struct cluster_address *backup_address(const struct cluster *cluster);
bool backup_is_sftp(const struct cluster *cluster);
/* In a task: the address of a site's repository, or with NULL of the main one (repository.h). */
const char *backup_repository(const struct cluster *cluster, const char *site);
/* The bytes that one job's restic may take on this node. */
uint64_t backup_memory(const struct cluster *cluster);

int backup_worker(int argc, char **argv);
int cmd_backup(int argc, char **argv);
int cmd_files_delete(int argc, char **argv);
int cmd_files_diff(int argc, char **argv);
int cmd_restore(int argc, char **argv);
int cmd_site_clone(int argc, char **argv);
int cmd_site_purge(int argc, char **argv);

#endif
