/*
 * The sites' password files, for the web server:
 *
 *   supervisor worker passwords SHARES PLACE [ACCESS-LOGS]
 *
 * Copies each file that a `password` of cluster.conf names from its share, below SHARES, to PLACE,
 * in memory (site_password_file()). lighttpd reads it with each request, and must not wait for a
 * file server. A file that is not there has an empty copy: nobody gets in.
 *
 * Nor does lighttpd answer anybody else while it tries a password. Whoever writes a site's files,
 * or guesses passwords, could keep all sites waiting, if a try took long. So the copy has those
 * alone that are tried within some two milliseconds: all that htpasswd(1) makes by itself.
 */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <sys/stat.h>
#include <time.h>
#include <stdlib.h>

#include "services/web/lighttpd/feature.h"
#include "services/web/lighttpd/site.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/base/small_file.h"
#include "src/site/served.h"
#include "src/site/carry.h"
#include "src/worker/worker.h"

#define LOOK_MS	   2000
#define USED_S	   300
#define TEXT_BYTES 65536
#define DES_LENGTH 13 /* of crypt(3) as it was first: nothing tells it but that */

struct passwords {
	struct worker_context context;
	const char *shares, *place, *logs;
	bool copied[CLUSTER_SHARES_MAX];
	bool fresh; /* no look yet with these settings: what is in PLACE may be old */
};

static bool is_quick(const char *hash, size_t length)
{
	static const char *const quick[] = {"$apr1$",  "$1$",	  "{SHA}",
					    "$2y$05$", "$2b$05$", "$2a$05$"};

	for (size_t i = 0; i < sizeof(quick) / sizeof(quick[0]); i++)
		if (strncmp(hash, quick[i], strlen(quick[i])) == 0)
			return true;
	return length == DES_LENGTH && hash[0] != '$';
}

/* The lines that count, and a comment for each other one: so a change of either is one of the copy.
 * Returns how many count. */
static size_t take_lines(const char *text, char copy[TEXT_BYTES], size_t *others)
{
	size_t count = 0;

	*others = 0;
	copy[0] = '\0';
	while (text += strspn(text, "\r\n"), *text) {
		const size_t length = strcspn(text, "\r\n"), name = strcspn(text, ":\r\n");
		const bool quick = name < length && text[0] != '#' &&
				   is_quick(text + name + 1, length - name - 1);
		copy += sprintf(copy, "%.*s\n", quick ? (int)length : 1, quick ? text : "#");
		count += quick;
		*others += !quick && text[0] != '#';
		text += length;
	}
	return count;
}

/* A file of a share, or ""; no link is followed on the way. */
static void read_file(int root, const char *path, char text[TEXT_BYTES])
{
	int fd = served_open(root, ".", O_DIRECTORY);

	for (const char *end; fd >= 0 && (end = strchr(++path, '/')); path = end) {
		char name[SITE_FILE_BYTES];
		snprintf(name, sizeof(name), "%.*s", (int)(end - path), path);
		const int next = served_open(fd, name, O_DIRECTORY);
		close(fd);
		fd = next;
	}
	/* A last line without its end gets one. */
	text[fd < 0 ? 0 : served_read(fd, path, text, TEXT_BYTES - 2)] = '\0';
	if (fd >= 0)
		close(fd);
}

static size_t copy(const struct passwords *passwords, const struct cluster_share *share,
		   size_t index, int root)
{
	static char text[TEXT_BYTES], taken[TEXT_BYTES], before[TEXT_BYTES];
	const char *file = web_site(share)->passwords.word[index + 1];
	char name[SITE_FILE_BYTES], path[PATH_MAX];
	size_t others;

	site_password_file(name, share, index);
	snprintf(path, sizeof(path), "%s/%s", passwords->place, name);
	struct stat st = {0};
	fstatat(root, file + 1, &st, AT_SYMLINK_NOFOLLOW);
	read_file(root, file, text);
	const size_t count = take_lines(text, taken, &others);
	if (small_file_read(AT_FDCWD, path, before, sizeof(before)) < 0 ||
	    strcmp(before, taken) != 0) {
		if (!replace_or_warn(path, taken, strlen(taken),
				     &(struct replace_options){.mode = 0600, .sync = true}))
			return count;
		log_info("%s: %s has %zu passwords that count, %zu that do not", share->name, file,
			 count, others);
	}
	utimensat(AT_FDCWD, path, (struct timespec[]){st.st_ctim, st.st_ctim},
		  0); /* for served.lua.in */
	return count;
}

/* share@ keeps this file while the share's server does not answer: who reads there would wait. */
static bool is_away(int shares, const char *share)
{
	char sign[NAME_MAX];

	snprintf(sign, sizeof(sign), ".%s.away", share);
	return faccessat(shares, sign, F_OK, 0) == 0;
}

/* Whether it had no request of late, and its files were copied before. */
static bool rests(const struct passwords *passwords, const struct cluster_share *share)
{
	char path[PATH_MAX];
	struct stat st;

	if (!site_can_rest(share) || !passwords->logs || !passwords->copied[share->id - 1])
		return false;
	snprintf(path, sizeof(path), "%s/%s", passwords->logs, share->name);
	return stat(path, &st) < 0 || llabs(time(NULL) - st.st_mtime) > USED_S;
}

static void copy_all(struct passwords *passwords)
{
	const struct cluster *cluster = passwords->context.cluster;
	const int shares = open(passwords->shares, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	size_t files = 0, empty = 0;

	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *share = &cluster->share[i];
		if (web_site(share)->passwords.count == 0 || rests(passwords, share))
			continue;
		const struct site_place place = web_site_place(share);
		const bool away = is_away(shares, place.mount);
		if (passwords->fresh ? site_can_rest(share) : away)
			continue;
		const int root = away ? -1 : served_open(shares, place.path, O_DIRECTORY);
		passwords->copied[i] = root >= 0;
		for (size_t k = 0; k < web_site(share)->passwords.count; k += 2, files++)
			empty += copy(passwords, share, k, root) == 0;
		if (root >= 0)
			close(root);
	}
	if (shares >= 0)
		close(shares);
	worker_status("looked at %zu files; %zu let nobody in", files, empty);
}

int passwords_worker(int argc, char **argv)
{
	static struct passwords passwords;

	if (argc != 3 && argc != 4)
		return worker_usage("expected SHARES PLACE [ACCESS-LOGS]");
	passwords = (struct passwords){
		.shares = argv[1], .place = argv[2], .logs = argv[3], .fresh = true};
	const int reload = worker_reload_signal();
	worker_load(&passwords.context);
	copy_all(&passwords);
	worker_ready();
	for (;;) {
		const struct cluster *before = worker_pause(&passwords.context, reload, LOOK_MS);
		if (before)
			SITES_CARRY(before, passwords.context.cluster, passwords.copied);
		passwords.fresh = before != NULL;
		copy_all(&passwords);
	}
}
