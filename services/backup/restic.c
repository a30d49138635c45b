#include "services/backup/restic.h"

#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <signal.h>

#include "services/monitor/text.h"
#include "src/base/log.h"
#include "src/base/utf8.h"
#include "src/syntax/lines.h"
#include "src/syntax/moment.h"
#include "src/worker/worker.h"

#define RESTIC	   "/usr/bin/restic"
#define CACHE	   BACKUP_FOLDER "/cache"
#define KEYS	   "/tmp/keys"
#define OPEN_TRIES 4
#define SITE_TAG   "site:"
/* For jq. restic lists them by time. */
#define SNAPSHOT_LINES                                                                     \
	".[] | (.tags // []) as $tags | ($tags[] | select(. == \"cluster\" or "            \
	"startswith(\"site:\"))) as $tag | "                                               \
	"\"\\(.id) \\(.time) \\(.summary.total_bytes_processed // 0) \\($tags | any(. == " \
	"\"database\")) \\($tag)\""

/* restic may read the key. A link of a site cannot lead there, because nobody knows its name. */
static char *ssh_option(const struct cluster *cluster, const char *key,
			struct confinement *confinement)
{
	uint8_t random[16];
	char name[2 * sizeof(random) + 1];

	randombytes_buf(random, sizeof(random));
	sodium_bin2hex(name, sizeof(name), random, sizeof(random));
	task_make(KEYS, 0711, 0);
	confinement->read[0] = task_text(KEYS "/%s", name);
	confinement->read[1] = task_text(KEYS "/%s.hosts", name);
	task_write(confinement->read[0],
		   task_text("-----BEGIN OPENSSH PRIVATE KEY-----\n%s\n-----END OPENSSH PRIVATE "
			     "KEY-----\n",
			     key),
		   0644);
	task_write(confinement->read[1],
		   task_text("server %s\n", backup_settings(cluster)->host_key), 0644);
	return task_text(
		"--option=sftp.args=-F none -i %s -oUserKnownHostsFile=%s -oHostKeyAlias=server "
		"-oStrictHostKeyChecking=yes -oBatchMode=yes -oServerAliveInterval=30 "
		"-oConnectTimeout=30",
		confinement->read[0], confinement->read[1]);
}

static void read_messages(int fd, pid_t pid, struct restic *restic)
{
	FILE *from = fdopen(fd, "r");
	char line[8192];
	int tries = 0;

	restic->said[0] = '\0';
	restic->only_vanished = true;
	while (from && fgets(line, sizeof(line), from)) {
		const size_t used = strlen(restic->said);
		/* For a wrong address or a missing bucket, restic would keep trying for 15 minutes. */
		if (strstr(line, "(<config/") && strstr(line, "retrying") && ++tries == OPEN_TRIES)
			kill(pid, SIGTERM);
		if (strstr(line, ": no such file or directory\n") &&
		    strncmp(line, "Fatal", 5) != 0 && strcmp(restic->word[0], "backup") == 0)
			continue;
		restic->only_vanished &= strncmp(line, "Warning: at least one source", 28) == 0 ||
					 strstr(line, ", retrying after ") ||
					 strstr(line, " operation successful after ");
		line[strcspn(line, "\n")] = '\0';
		text_format(restic->said + used, sizeof(restic->said) - used, "%s%s",
			    used ? " " : "", line);
	}
	if (from)
		fclose(from);
}

void restic_require(const struct cluster *cluster)
{
	if (!backup_settings(cluster)->repository)
		fatalx("found no key \"backup\" in the cluster file, expected a repository");
	if (!task_exists(RESTIC))
		fatalx("this image has no restic: build the data image with `--with restic`");
}

int restic_try(const struct cluster *cluster, struct restic *restic)
{
	const char *repository = backup_settings(cluster)->repository;
	struct confinement confinement = restic->confinement;
	const char *argv[RESTIC_WORDS + 8] = {RESTIC, "--quiet", "--retry-lock=5m"};
	struct node_identity identity;
	size_t count = 3;
	int messages[2];

	restic_require(cluster);
	worker_load_identity(&identity);
	const struct backup_secrets *secrets = backup_secrets(&identity.secrets);
	task_make(CONFINE_TMP, 01777, 0);
	task_make(BACKUP_FOLDER, 0700, 0);
	task_make(CACHE, 0700, READER_USER);
	confinement.write = confinement.parks ? confinement.write : CACHE;
	/* One thread, and little memory: the node's first job is to serve files. Packs wait in TMPDIR. */
	char *const environment[] = {"PATH=/usr/bin",
				     "GOMAXPROCS=1",
				     "GOGC=25",
				     "RESTIC_PACK_SIZE=8",
				     task_text("TMPDIR=%s", CONFINE_TMP),
				     task_text("RESTIC_CACHE_DIR=%s%s", confinement.write,
					       confinement.parks ? "/cache" : ""),
				     task_text("RESTIC_REPOSITORY=%s", repository),
				     task_text("RESTIC_PASSWORD=%s", secrets->password),
				     task_text("RESTIC_REST_USERNAME=%s", secrets->user),
				     task_text("RESTIC_REST_PASSWORD=%s", secrets->secret),
				     task_text("AWS_ACCESS_KEY_ID=%s", secrets->user),
				     task_text("AWS_SECRET_ACCESS_KEY=%s", secrets->secret),
				     NULL};
	if (backup_is_sftp(cluster))
		argv[count++] = ssh_option(cluster, secrets->ssh_key, &confinement);
	memcpy(argv + count, restic->word, sizeof(restic->word));
	const int null = open("/dev/null", O_RDWR | O_CLOEXEC);
	if (pipe2(messages, O_CLOEXEC) < 0)
		fatal("make a pipe");
	const pid_t pid = subprocess_start(
		&(struct subprocess){.argv = (char *const *)(void *)argv,
				     .environment = environment,
				     .input = null,
				     .output = restic->output ? restic->output : null,
				     .errors = messages[1],
				     .prepare = confine,
				     .context = &confinement});
	close(messages[1]);
	close(null);
	read_messages(messages[0], pid, restic);
	for (size_t i = 0; i < 2 && confinement.read[i]; i++)
		unlink(confinement.read[i]);
	const int code = subprocess_wait(pid);
	return code != 0 && strstr(restic->said, "bucket does not exist") ? RESTIC_NO_REPOSITORY
									  : code;
}

void restic_run(const struct cluster *cluster, struct restic *restic)
{
	const int code = restic_try(cluster, restic);

	if (code != 0)
		fatalx("restic %s: %s (exit code %d)", restic->word[0], restic->said, code);
}

static bool parse_snapshot(char *id, struct snapshot *snapshot)
{
	char *time = text_split(id), *bytes = text_split(time), *database = text_split(bytes),
	     *tag = text_split(database);
	struct moment moment;

	tag[strspn(tag, SMALL_ALPHANUMERIC ".-:")] = '\0';
	if (id[strspn(id, SMALL_ALPHANUMERIC)] || !moment_parse(time, 0, &moment))
		return false;
	*snapshot = (struct snapshot){
		.id = task_text("%s", id),
		.site = task_text("%s", strncmp(tag, SITE_TAG, strlen(SITE_TAG)) == 0
						? tag + strlen(SITE_TAG)
						: ""),
		.time = moment.first,
		.bytes = strtoull(bytes, NULL, 10),
		.database = strcmp(database, "true") == 0};
	return true;
}

size_t restic_snapshots(const struct cluster *cluster, const char *site, struct snapshot **all)
{
	static struct arena arena;
	FILE *json = tmpfile();
	char line[512];
	size_t count = 0;
	pid_t jq = -1;

	if (!json)
		fatal("make a temporary file");
	/* jq holds the whole list in memory, which is too much for a thousand sites. */
	const char *tag = *site ? task_text("--tag=" SITE_TAG "%s", site) : "--tag=cluster";
	restic_run(cluster, &(struct restic){{"snapshots", "--json", "--no-lock", tag},
					     .output = fileno(json)});
	lseek(fileno(json), 0, SEEK_SET);
	FILE *lines = fdopen(
		subprocess_open(
			&(struct subprocess){
				.argv = (char *[]){"/usr/bin/jq", "-r", SNAPSHOT_LINES, NULL},
				.input = fileno(json),
				.prepare = confine,
				.context = &(struct confinement){.parks = false}},
			&jq),
		"r");
	for (*all = NULL; lines && fgets(line, sizeof(line), lines);) {
		*all = text_allocated(arena_grow(&arena, *all, count, sizeof(**all)));
		count +=
			parse_snapshot(line, *all + count) && strcmp((*all)[count].site, site) == 0;
	}
	if (!lines || fclose(lines) != 0 || fclose(json) != 0 || subprocess_wait(jq) != 0)
		fatalx("cannot read restic's list of snapshots");
	return count;
}

struct snapshot restic_find(const struct cluster *cluster, const char *site, time_t as_of)
{
	struct snapshot *all = NULL, found = {0};
	const size_t count = restic_snapshots(cluster, site, &all);
	char time[MOMENT_BYTES];

	for (size_t i = 0; i < count; i++)
		if (all[i].time <= as_of && all[i].time >= found.time)
			found = all[i];
	if (!found.id)
		fatalx("found no such backup of %s; `supervisor backup list %s` shows them",
		       *site ? site : "the cluster", site);
	log_info("fetching the backup of %s", moment_text(found.time, time));
	return found;
}
