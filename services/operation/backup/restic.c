#include "services/operation/backup/restic.h"

#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <signal.h>

#include "src/worker/text.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/worker/worker.h"

#define RESTIC	   "/usr/bin/restic"
#define CACHES	   BACKUP_FOLDER "/caches"
#define KEYS	   "/tmp/keys"
#define OPEN_TRIES 4
#define WATCH_US   50000
#define LINE_END   100 /* bytes; a long path is in the middle of a message */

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
	char line[4 * PATH_MAX];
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
		const size_t length = strcspn(line, "\n");
		line[length] = '\0';
		if (length / 3 > LINE_END)
			memmove(stpcpy(line + LINE_END, "..."), line + length - LINE_END,
				LINE_END + 1);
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

const char *restic_cache(const char *site)
{
	return site ? task_text(CACHES "/%s", site) : BACKUP_FOLDER "/cache";
}

void restic_add(struct restic *restic, const char *word)
{
	size_t count = 0;

	while (restic->word[count])
		count++;
	if (count + 1 == RESTIC_WORDS)
		fatalx("too many arguments for restic");
	restic->word[count] = word;
}

struct limit {
	pid_t pid;
	uint64_t bytes;
};

/*
 * Returns 1 if it has killed the process, and 0 when that has ended. The service's `memory-max`
 * would kill the other tasks too, and RLIMIT_DATA counts what Go has long given back.
 */
static int watch_memory(const void *context)
{
	const struct limit *limit = context;
	const char *path = task_text("/proc/%d/status", limit->pid);
	char text[4096];

	for (; small_file_read(AT_FDCWD, path, text, sizeof(text)) > 0; usleep(WATCH_US)) {
		const char *line = strstr(text, "\nRssAnon:");
		if (!line)
			return 0;
		if (strtoull(strchr(line, ':') + 1, NULL, 10) << 10 > limit->bytes)
			break;
	}
	kill(limit->pid, SIGKILL);
	return 1;
}

static int await_end(const struct limit *limit, int messages, struct restic *restic)
{
	const pid_t watcher = restic->limited ? subprocess_call(watch_memory, limit) : 0;

	if (watcher < 0)
		fatal("watch the memory of restic");
	read_messages(messages, limit->pid, restic);
	if (watcher && subprocess_wait(watcher) != 0)
		snprintf(restic->said, sizeof(restic->said),
			 "it needs more than %lu MiB: raise `backup-memory`, or use "
			 "`backup-exclude`",
			 limit->bytes >> 20);
	return subprocess_wait(limit->pid);
}

int restic_try(const struct cluster *cluster, struct restic *restic)
{
	const uint64_t memory = backup_memory(cluster);
	struct confinement confinement = restic->confinement;
	const char *argv[RESTIC_WORDS + 8] = {RESTIC, "--quiet"};
	struct node_identity identity;
	size_t count = 2;
	int messages[2];

	restic_require(cluster);
	worker_load_identity(&identity);
	const struct backup_secrets *secrets = backup_secrets(&identity.secrets);
	task_make(CONFINE_TMP, 01777, 0);
	task_make(BACKUP_FOLDER, 0700, 0);
	task_make(CACHES, 0700, 0);
	if (!confinement.parks) {
		confinement.write = restic_cache(restic->cache ? restic->cache : restic->site);
		task_make(confinement.write, 0700, READER_USER);
	}
	/* One thread, and little memory: the node's first job is to serve files. Packs wait in TMPDIR. */
	char *const environment[] = {
		"PATH=/usr/bin",
		"GOMAXPROCS=1",
		"GOGC=25",
		restic->limited ? task_text("GOMEMLIMIT=%lu", memory / 4 * 3) : "GOMEMLIMIT=off",
		"RESTIC_PACK_SIZE=8",
		task_text("TMPDIR=%s", CONFINE_TMP),
		task_text("RESTIC_CACHE_DIR=%s%s", confinement.write,
			  confinement.parks ? "/cache" : ""),
		task_text("RESTIC_REPOSITORY=%s", backup_repository(cluster, restic->site)),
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
	if (pid < 0)
		fatal("start restic");
	const int code = await_end(&(struct limit){pid, memory}, messages[0], restic);
	for (size_t i = 0; i < 2 && confinement.read[i]; i++)
		unlink(confinement.read[i]);
	return code != 0 && strstr(restic->said, "bucket does not exist") ? RESTIC_NO_REPOSITORY
									  : code;
}

void restic_expect(const struct restic *restic, int code)
{
	if (code != 0)
		fatalx("restic %s: %s (exit code %d)", restic->word[0], restic->said, code);
}

void restic_run(const struct cluster *cluster, struct restic *restic)
{
	restic_expect(restic, restic_try(cluster, restic));
}

FILE *restic_capture(struct restic *restic)
{
	FILE *file = tmpfile();

	if (!file)
		fatal("make a temporary file");
	restic->output = fileno(file);
	return file;
}
