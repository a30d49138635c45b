#include "services/operation/backup/record.h"

#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/operation/backup/feature.h"
#include "src/worker/text.h"
#include "src/base/replace.h"
#include "src/base/small_file.h"

#define HOUR_S	    ((time_t)3600)
#define DAY_S	    (24 * HOUR_S)
#define LIMIT_MIN_S ((time_t)900) /* restic saves its progress every ten minutes */
#define LIMIT_MAX_S (6 * HOUR_S)
#define PAUSE_MIN_S ((time_t)15)
#define WANTED	    "~wanted"
#define REPOSITORY  "~repository"
#define DATABASES   "~databases"
#define PROOFS_MIN  3
#define WEEK_DAYS   7

static const char *path_of(const struct cluster *cluster, const char *job, const char *suffix,
			   char path[PATH_MAX])
{
	const char *repository = backup_settings(cluster)->repository;
	uint8_t hash[crypto_generichash_BYTES_MIN];
	char hex[2 * sizeof(hash) + 1];

	crypto_generichash(hash, sizeof(hash), (const uint8_t *)repository, strlen(repository),
			   NULL, 0);
	snprintf(path, PATH_MAX, BACKUP_FOLDER "/%s/%s%s",
		 sodium_bin2hex(hex, sizeof(hex), hash, sizeof(hash)), job, suffix);
	return path;
}

void record_read(const struct cluster *cluster, const char *job, struct record *record)
{
	time_t *const number[] = {&record->known, &record->good,   &record->took_s,
				  &record->begun, &record->failed, &record->failures};
	char path[PATH_MAX], text[1024], *at = text;

	small_file_read(AT_FDCWD, path_of(cluster, job, "", path), text, sizeof(text));
	for (size_t i = 0; i < sizeof(number) / sizeof(*number); i++)
		*number[i] = strtoll(at, &at, 10);
	text_format(record->reason, sizeof(record->reason), "%s", at + (*at == ' '));
	small_file_read(AT_FDCWD, path_of(cluster, job, WANTED, path), text, sizeof(text));
	record->wanted = strtoll(text, NULL, 10);
}

static bool write_file(const struct cluster *cluster, const char *job, const char *suffix,
		       const char *text)
{
	char path[PATH_MAX], draft[PATH_MAX], own[16];

	snprintf(own, sizeof(own), "~%d", getpid());
	mkdir(BACKUP_FOLDER, 0700);
	mkdir(path_of(cluster, "", "", path), 0700);
	const struct replace_options options = {
		.draft = path_of(cluster, job, own, draft), .mode = 0600, .sync = true};
	return replace_or_warn(path_of(cluster, job, suffix, path), text, strlen(text), &options);
}

bool record_write(const struct cluster *cluster, const char *job, const struct record *r)
{
	char text[1024];

	snprintf(text, sizeof(text), "%ld %ld %ld %ld %ld %ld %s", r->known, r->good, r->took_s,
		 r->begun, r->failed, r->failures, r->reason);
	return write_file(cluster, job, "", text);
}

bool record_want(const struct cluster *cluster, const char *job, time_t when)
{
	char text[24];

	snprintf(text, sizeof(text), "%ld", when);
	return write_file(cluster, job, WANTED, text);
}

void record_remove(const struct cluster *cluster, const char *job)
{
	char path[PATH_MAX];

	unlink(path_of(cluster, job, "", path));
	unlink(path_of(cluster, job, WANTED, path));
	unlink(path_of(cluster, job, REPOSITORY, path));
	unlink(path_of(cluster, job, DATABASES, path));
}

void record_note_repository(const struct cluster *cluster, const char *site)
{
	write_file(cluster, site, REPOSITORY, "");
}

bool record_has_repository(const struct cluster *cluster, const char *site)
{
	char path[PATH_MAX];

	return access(path_of(cluster, site, REPOSITORY, path), F_OK) == 0;
}

void record_read_databases(const struct cluster *cluster, const char *site,
			   char text[RECORD_DATABASES_BYTES])
{
	char path[PATH_MAX];

	small_file_read(AT_FDCWD, path_of(cluster, site, DATABASES, path), text,
			RECORD_DATABASES_BYTES);
}

void record_write_databases(const struct cluster *cluster, const char *site, const char *text)
{
	write_file(cluster, site, DATABASES, text);
}

bool record_is_wanted(const struct record *record)
{
	return record->wanted > record->begun;
}

/* Four times as long after each failure. */
static time_t grown(time_t seconds, time_t failures)
{
	return seconds << 2 * MIN(MAX(failures, 0), 5);
}

time_t record_pause_s(const struct record *record)
{
	return grown(PAUSE_MIN_S, record->failures);
}

time_t record_night(time_t now, uint32_t hour)
{
	return now - (now - hour * HOUR_S) % DAY_S;
}

/* A time in the future is from a wrong clock, and must not stop the backups until then. */
bool record_is_due(const struct record *record, time_t now, uint32_t hour)
{
	const time_t night = record_night(now, hour);

	if (record_is_wanted(record))
		return true;
	if (record->failures > 0)
		return labs(now - record->failed) >= record_pause_s(record);
	return record->good < night || record->good > now + HOUR_S;
}

time_t record_limit_s(const struct record *record)
{
	return MIN(grown(MAX(LIMIT_MIN_S, 2 * record->took_s), record->failures), LIMIT_MAX_S);
}

bool record_is_overdue(const struct record *record, time_t now)
{
	return now - (record->good ? record->good : record->known) >= RECORD_OVERDUE_HOURS * HOUR_S;
}

size_t record_proofs_a_night(size_t sites)
{
	return MAX(PROOFS_MIN, howmany(sites, RECORD_ROUND_DAYS));
}

size_t record_proof_days(size_t sites, bool has_interval)
{
	const size_t days = howmany(sites, record_proofs_a_night(sites));

	return has_interval ? MIN(days, WEEK_DAYS) : days;
}
