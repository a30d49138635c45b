#include "services/sites/share-files/upload.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/capability.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "services/php/apache/feature.h"
#include "services/storage/quota/feature.h"
#include "services/storage/quota/table.h"
#include "services/sites/share-files/complete.h"
#include "services/sites/share-files/inspect.h"
#include "services/sites/share-files/seed.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/socket.h"
#include "src/base/subprocess.h"
#include "src/base/utf8.h"
#include "src/process/landlock.h"
#include "src/site/served.h"
#include "src/site/staging.h"
#include "src/site/tree_copy.h"
#include "src/worker/worker.h"

#define LOCK_MS	     15000 /* on a busy disk, the cleanup after another request takes seconds */
#define TAR	     "/usr/bin/tar"
#define LINE_BYTES   512
#define PROGRESS_MS  1000
#define NEW_SHARE_MS 10000
#define COMPLAINTS   20 /* of tar that are passed on */
#define MIB	     (1 << 20)

struct upload {
	int client;
	struct worker_context context;
	struct upload_request request;
	const struct cluster_share *share;
	struct tree_owner owner; /* of what is unpacked */
	int archive;
	int root_fd, share_fd;
	int filling_fd;			     /* ROOT/.filling/SHARE, locked */
	const char *directory;		     /* ROOT */
	char unpacking[COMPLETE_NAME_BYTES]; /* in filling_fd */
	struct inspection inspection;
	bool no_room;	      /* says tar */
	char end[LINE_BYTES]; /* the last line, for when nothing is left to do */
};

static void send_line(const struct upload *u, const char *line)
{
	if (line[0] != UPLOAD_PROGRESS)
		log_info("%s: %s", u->request.share, line + 1);
	/* The client may be gone. */
	if (socket_send_all(u->client, line, strlen(line)))
		(void)socket_send_all(u->client, "\n", 1);
}

/* One line to the client; how it ended is kept until all is put away. */
__attribute__((format(printf, 3, 4))) static void tell(struct upload *u, char kind, const char *fmt,
						       ...)
{
	char line[LINE_BYTES] = {kind};
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line + 1, sizeof(line) - 1, fmt, ap);
	va_end(ap);
	/* Names and text from an archive must not end the line, or command a terminal. */
	utf8_make_printable(line + 1);
	if (kind == UPLOAD_DONE || kind == UPLOAD_FAILED)
		memcpy(u->end, line, sizeof(line));
	else
		send_line(u, line);
}

/* For what the system refused. */
static int failed(struct upload *u, const char *what)
{
	tell(u, UPLOAD_FAILED, "%s: %s; nothing was changed", what, strerror(errno));
	return -1;
}

bool upload_path_valid(const char *path)
{
	for (const char *part = path;; part++) {
		const size_t length = strcspn(part, "/");
		if (length == 0 || length > NAME_MAX || strncmp(part, ".", length) == 0 ||
		    (length == 2 && strncmp(part, "..", 2) == 0))
			return false;
		part += length;
		if (*part == '\0')
			return true;
	}
}

/* --- unpacking */

/* tar's option for what an archive begins with. */
static const char *option_for(struct upload *u, const uint8_t *first, size_t count)
{
	static const struct {
		const char *bytes, *option,
			*program; /* program: how to undo what tar here cannot */
	} known[] = {
		{"\x1f\x8b", "--gzip", NULL},
		{"\xfd"
		 "7zXZ",
		 "--xz", NULL},
		{"BZh", NULL, "bzip2 -dc"},
		{"\x28\xb5\x2f\xfd", NULL, "zstd -dc"},
		{"PK\x03\x04", NULL, "unzip"},
	};

	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
		const size_t length = strlen(known[i].bytes);
		if (count < length || memcmp(first, known[i].bytes, length) != 0)
			continue;
		if (known[i].option == NULL)
			tell(u, UPLOAD_FAILED,
			     "found an archive for %s, expected tar, plain or compressed by gzip "
			     "or "
			     "xz: unpack it first, and send the tar",
			     known[i].program);
		return known[i].option;
	}
	return "--verbose"; /* which is there anyway */
}

/* What comes first, and stays there for tar to read: a file is looked into, a pipe copied (tee(2)).
 */
static ssize_t peek(int archive, uint8_t *first, size_t count)
{
	int copy[2];
	ssize_t n = pread(archive, first, count, 0);

	if (n >= 0 || errno != ESPIPE)
		return n;
	if (pipe2(copy, O_CLOEXEC) < 0)
		return -1;
	struct pollfd more = {.fd = archive, .events = POLLIN};
	poll(&more, 1, -1);
	n = tee(archive, copy[1], count, 0);
	if (n > 0)
		n = read(copy[0], first, (size_t)n);
	close(copy[0]);
	close(copy[1]);
	return n;
}

/* The share's user, without any right but to write here. */
static int become_user(const struct upload *u, int rules)
{
	cap_t nothing = cap_init();

	if (setgroups(0, NULL) < 0 || setresgid(u->owner.gid, u->owner.gid, u->owner.gid) < 0 ||
	    setresuid(u->owner.uid, u->owner.uid, u->owner.uid) < 0 || nothing == NULL ||
	    prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0) < 0 ||
	    cap_set_proc(nothing) < 0 || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0)
		return -1;
	return rules < 0 ? 0 : landlock_enter(rules);
}

/* -1 with errno: a kernel without Landlock is no reason to refuse, since the user's rights are
 * enough. */
static int rules_for(const struct upload *u)
{
	char path[PATH_MAX];
	char *writable[] = {path, NULL}, *programs[] = {"/usr", "/lib", "/lib64", NULL};
	uint32_t index;
	const struct cage cage = {
		.paths = {[CAGE_READ] = {.word = writable, .count = 1},
			  [CAGE_WRITE] = {.word = writable, .count = 1},
			  [CAGE_EXECUTE] = {.word = programs, .count = 3}},
	};

	snprintf(path, sizeof(path), "%s/" FILLING "/%s/%s", u->directory, u->request.share,
		 u->unpacking);
	return landlock_prepare(&cage, TAR, -1, NULL, NULL, &index);
}

struct tar_place {
	const struct upload *upload;
	int directory, rules;
};

static int prepare_tar(const void *context)
{
	const struct tar_place *place = context;

	umask(022);
	if (fchdir(place->directory) < 0 || become_user(place->upload, place->rules) != 0)
		return -1;
	return prctl(PR_SET_PDEATHSIG, SIGKILL); /* a change of user undoes SUBPROCESS_TIED */
}

static pid_t start_tar(const struct upload *u, int into_fd, const char *option, const int out[2],
		       const int err[2])
{
	/* A backup's dumps and logs are not restored, and must not use up the quota. */
#define EXCLUDE(name) ("--exclude=./" name),
	char *const argv[] = {"tar",
			      "--extract",
			      "--verbose",
			      "--file=-",
			      "--no-same-owner",
			      "--no-same-permissions",
			      "--delay-directory-restore",
			      "--warning=no-timestamp",
			      "--warning=no-unknown-keyword",
			      (char *)(uintptr_t)option,
			      u->request.path[0] == '\0' ? "--anchored" : NULL,
			      SHARE_PAST(EXCLUDE) NULL};
	int rules = rules_for(u);

	if (rules < 0 && errno != ENOSYS && errno != EOPNOTSUPP)
		return -1;
	const struct tar_place place = {u, into_fd, rules};
	const pid_t child = subprocess_start(&(struct subprocess){.argv = argv,
								  .path = TAR,
								  .input = u->archive,
								  .output = out[1],
								  .errors = err[1],
								  .prepare = prepare_tar,
								  .context = &place});
	fd_close(rules, 0);
	return child;
}

/* What tar complains of goes to the client, up to a point. */
static void pass_on(struct upload *u, char *text, unsigned *complaints)
{
	u->no_room |= strstr(text, "quota exceeded") || strstr(text, "No space left") ||
		      strstr(text, ": Wrote only ");
	for (char *line = strtok(text, "\n"); line != NULL; line = strtok(NULL, "\n"))
		if ((*complaints)++ < COMPLAINTS)
			tell(u, UPLOAD_NOTE, "%.400s", line);
}

/* Until tar has said all, which is a line for each file. False: the client has gone. */
static bool follow_tar(struct upload *u, int out, int err)
{
	struct pollfd wait[] = {{.fd = out, .events = POLLIN},
				{.fd = err, .events = POLLIN},
				{.fd = u->client, .events = POLLRDHUP}};
	unsigned long files = 0;
	unsigned complaints = 0;
	uint64_t said_ms = loop_now_ms();
	char text[4096];

	while (wait[0].fd >= 0 || wait[1].fd >= 0) {
		if (poll(wait, 3, -1) < 0 && errno != EINTR)
			return false;
		if (wait[2].revents != 0)
			return false;
		for (int i = 0; i < 2; i++) {
			if (wait[i].fd < 0 || wait[i].revents == 0)
				continue;
			ssize_t n = read(wait[i].fd, text, sizeof(text) - 1);
			if (n <= 0) {
				wait[i].fd = -1;
				continue;
			}
			text[n] = '\0';
			if (i == 1)
				pass_on(u, text, &complaints);
			else
				for (ssize_t at = 0; at < n; at++)
					files += text[at] == '\n';
		}
		if (loop_now_ms() - said_ms >= PROGRESS_MS) {
			said_ms = loop_now_ms();
			tell(u, UPLOAD_PROGRESS, "%lu files unpacked", files);
		}
	}
	return true;
}

/* After a short write, tar does not say which of the two was the limit. */
static void tell_no_room(struct upload *u)
{
	struct statvfs disk = {0};
	char quota[80] = "";

	fstatvfs(u->root_fd, &disk);
	if (quota_site(u->share)->bytes > 0)
		snprintf(quota, sizeof(quota), "the site's quota is %.1f MiB, and ",
			 (double)quota_site(u->share)->bytes / MIB);
	tell(u, UPLOAD_FAILED,
	     "the archive does not fit: %sthe disk has %.1f MiB left; nothing was changed", quota,
	     (double)disk.f_bavail * (double)disk.f_frsize / MIB);
}

static int unpack(struct upload *u, int into_fd)
{
	uint8_t first[8] = {0};
	int out[2] = {-1, -1}, err[2] = {-1, -1};

	ssize_t count = peek(u->archive, first, sizeof(first));
	if (count <= 0) {
		tell(u, UPLOAD_FAILED, "found nothing to read, expected a tar archive");
		return -1;
	}
	const char *option = option_for(u, first, (size_t)count);
	if (option == NULL)
		return -1;
	if (pipe2(out, O_CLOEXEC) < 0 || pipe2(err, O_CLOEXEC) < 0)
		return failed(u, "make a pipe");
	pid_t tar = start_tar(u, into_fd, option, out, err);
	if (tar < 0)
		return failed(u, "start tar");
	close(out[1]);
	close(err[1]);
	const bool followed = follow_tar(u, out[0], err[0]);
	if (!followed)
		kill(tar, SIGKILL);
	close(out[0]);
	close(err[0]);
	const int status = subprocess_wait(tar);
	if (followed && status != 0 && u->no_room)
		tell_no_room(u);
	else if (followed && status != 0)
		tell(u, UPLOAD_FAILED, "tar could not unpack all of it; nothing was changed");
	return followed && status == 0 ? 0 : -1;
}

/* --- the steps of one upload */

/*
 * The directory of that path below fd; no link is followed. With an `owner`, what is missing is
 * made: only for the stage, where no site can swap a directory before its chown. -1 with errno.
 */
static int open_below(int fd, const char *path, const struct tree_owner *owner)
{
	char part[NAME_MAX + 1];
	int at = tree_open(fd, ".");

	while (at >= 0 && *path != '\0') {
		const size_t length = strcspn(path, "/");
		snprintf(part, sizeof(part), "%.*s", (int)length, path);
		const bool made = owner && mkdirat(at, part, 0755) == 0;
		int next = !owner || made || errno == EEXIST ? tree_open(at, part) : -1;
		if (made && next >= 0 && fchown(next, owner->uid, owner->gid) < 0)
			next = fd_close(next, -1);
		at = fd_close(at, next);
		path += length + (path[length] == '/');
	}
	return at;
}

/* The directory below fd that holds the link of --link. -1 with errno. */
static int open_above_link(const struct upload *u, int fd, const struct tree_owner *owner)
{
	const char *link = u->request.link, *slash = strrchr(link, '/');
	char above[UPLOAD_PATH_BYTES];

	snprintf(above, sizeof(above), "%.*s", slash ? (int)(slash - link) : 0, link);
	return open_below(fd, above, owner);
}

static void pass_note(void *upload, const char *text)
{
	tell(upload, UPLOAD_NOTE, "%s", text);
}

/* The directory that was filled is open to the web server, whatever mode "." had in the archive. */
static int inspect(struct upload *u, int stage_fd, int into_fd)
{
	u->inspection = (struct inspection){.site = u->share->name,
					    .has_apache = site_has_apache(u->share),
					    .filled = u->request.path,
					    .note = pass_note,
					    .owner = u};
	if (fchmod(into_fd, 0755) == 0 && inspect_tree(stage_fd, &u->inspection) == 0)
		return 0;
	if (errno != ELOOP)
		return failed(u, "check what was unpacked");
	tell(u, UPLOAD_FAILED,
	     "found directories nested deeper than %d levels; nothing was changed", TREE_DEPTH_MAX);
	return -1;
}

static bool exceeds(uint64_t used, int64_t growth, uint64_t limit)
{
	return growth > 0 && used + (uint64_t)growth > limit;
}

/* Decided beforehand, since the move must not stop half way: the kernel lets this service exceed quotas. */
static int check_quota(struct upload *u, int stage_fd)
{
	struct staging_growth growth;
	struct usage usage;

	if (!table_find(u->share->name, &usage) || usage.bytes_limit == 0)
		return 0;
	if (staging_measure(stage_fd, u->share_fd, u->share->user, u->request.replace, &growth) < 0)
		return failed(u, "measure what was unpacked");
	if (exceeds(usage.bytes, growth.bytes, usage.bytes_limit))
		tell(u, UPLOAD_FAILED,
		     "the site would have %.1f MiB, and its quota is %.1f MiB; nothing was changed",
		     (double)(usage.bytes + (uint64_t)growth.bytes) / MIB,
		     (double)usage.bytes_limit / MIB);
	else if (exceeds(usage.files, growth.files, usage.files_limit))
		tell(u, UPLOAD_FAILED,
		     "the site would have %llu files, and its quota allows %llu; nothing was "
		     "changed",
		     (unsigned long long)usage.files + (uint64_t)growth.files,
		     (unsigned long long)usage.files_limit);
	else
		return 0;
	return -1;
}

static int fill_stage(struct upload *u)
{
	int stage_fd = -1, into_fd = -1, above_fd = -1, result = -1;

	if (tree_remove(u->filling_fd, u->unpacking) < 0 ||
	    mkdirat(u->filling_fd, u->unpacking, 0755) < 0 ||
	    (stage_fd = tree_open(u->filling_fd, u->unpacking)) < 0 ||
	    fchown(stage_fd, u->owner.uid, u->owner.gid) < 0 ||
	    (above_fd = open_above_link(u, stage_fd, &u->owner)) < 0 ||
	    (into_fd = open_below(stage_fd, u->request.path, &u->owner)) < 0) {
		failed(u, "make a directory to unpack in");
	} else if (unpack(u, into_fd) == 0 && inspect(u, stage_fd, into_fd) == 0 &&
		   check_quota(u, stage_fd) == 0) {
		result = syncfs(stage_fd) < 0 ? failed(u, "have it written to the disks") : 0;
	}
	fd_close(above_fd, 0);
	fd_close(into_fd, 0);
	return fd_close(stage_fd, result);
}

/* The link leads to the new path in one moment. */
static int move_link(const struct upload *u)
{
	char target[2 * UPLOAD_PATH_BYTES] = "", draft[COMPLETE_NAME_BYTES];
	const char *slash = strrchr(u->request.link, '/');

	for (const char *at = u->request.link; (at = strchr(at, '/')) != NULL; at++)
		if (strlen(target) < UPLOAD_PATH_BYTES)
			strcat(target, "../");
	strcat(target, u->request.path);
	snprintf(draft, sizeof(draft), "link@%s", u->context.self->name);
	unlinkat(u->filling_fd, draft, 0);
	int at = open_above_link(u, u->share_fd, NULL);
	if (at < 0)
		return -1;
	int result = -1;
	if (symlinkat(target, u->filling_fd, draft) == 0 &&
	    fchownat(u->filling_fd, draft, u->share->user, u->owner.gid, AT_SYMLINK_NOFOLLOW) == 0)
		result = renameat(u->filling_fd, draft, at, slash ? slash + 1 : u->request.link);
	return fd_close(at, result) < 0 ? -1 : syncfs(u->share_fd);
}

/* --- a client */

static int publish(struct upload *u)
{
	struct tree_merge merge = {.replace = u->request.replace};
	char kept[160] = "";

	if (complete_move_in(u->filling_fd, u->share_fd, u->unpacking, &u->context,
			     u->share->address->name, &merge) < 0 ||
	    (u->request.link[0] != '\0' && move_link(u) < 0)) {
		tell(u, UPLOAD_FAILED, "move it in: %s; tried again when share-files starts",
		     strerror(errno));
		return -1;
	}
	if (merge.kept > 0)
		snprintf(kept, sizeof(kept), "; %lu were there already, and stayed%s", merge.kept,
			 merge.kept == merge.clashes ? " (a directory on one side only)"
						     : " (--replace replaces them)");
	else if (merge.replaced > 0)
		snprintf(kept, sizeof(kept), "; %lu took the place of others", merge.replaced);
	tell(u, UPLOAD_DONE, "%lu files, %llu KiB%s", u->inspection.found.files,
	     (unsigned long long)u->inspection.found.bytes >> 10, kept);
	return 0;
}

/* One that has just come to the cluster file gets its directory within seconds. */
static int open_share(int root_fd, const char *name)
{
	const uint64_t end_ms = loop_now_ms() + NEW_SHARE_MS;
	int fd;

	while ((fd = tree_open(root_fd, name)) < 0 && errno == ENOENT && loop_now_ms() < end_ms)
		poll(NULL, 0, 100);
	return fd;
}

/* Whether the link of --link can be made, or moved. */
static bool may_link(struct upload *u)
{
	const char *link = u->request.link, *slash = strrchr(link, '/');
	const int at = open_above_link(u, u->share_fd, NULL);
	struct stat st;

	if (at < 0 && errno == ENOENT)
		return true;
	if (at < 0) {
		tell(u, UPLOAD_FAILED,
		     "found a link or a file on the way to %s, expected directories", link);
		return false;
	}
	const bool taken = fstatat(at, slash ? slash + 1 : link, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
			   !S_ISLNK(st.st_mode);
	close(at);
	if (taken)
		tell(u, UPLOAD_FAILED, "%s is there, and is no link", link);
	return !taken;
}

/* Nothing is begun for a request that cannot end well. */
static bool is_possible(struct upload *u)
{
	struct upload_request *r = &u->request;

	u->share = cluster_find_share(u->context.cluster, r->share);
	if (u->share == NULL) {
		tell(u, UPLOAD_FAILED, "found \"%s\", expected a [site ...] of the cluster file",
		     r->share);
		return false;
	}
	if ((r->path[0] != '\0' && !upload_path_valid(r->path)) ||
	    (r->link[0] != '\0' && (r->path[0] == '\0' || !upload_path_valid(r->link)))) {
		tell(u, UPLOAD_FAILED, "found a path that is none in a share");
		return false;
	}
	u->share_fd = open_share(u->root_fd, r->share);
	if (u->share_fd < 0) {
		tell(u, UPLOAD_FAILED, "%s/%s: %s", u->directory, r->share, strerror(errno));
		return false;
	}
	if (r->link[0] != '\0' && !may_link(u))
		return false;
	u->filling_fd = seed_lock_soon(u->root_fd, r->share, LOCK_MS);
	if (u->filling_fd < 0 && errno == EWOULDBLOCK)
		tell(u, UPLOAD_FAILED,
		     "its seed or other files are being copied into it: try again");
	else if (u->filling_fd < 0)
		failed(u, "make a directory to unpack in");
	return u->filling_fd >= 0;
}

static int serve(struct upload *u, gid_t group)
{
	int result = -1;

	worker_load(&u->context);
	u->root_fd = open(u->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (u->root_fd < 0)
		return failed(u, u->directory);
	if (!is_possible(u))
		return -1;
	const uid_t user = u->share->user;
	u->owner = (struct tree_owner){quota_site(u->share)->bytes > 0 ? staging_user(user) : user,
				       group};
	complete_unpacking(u->context.self->name, u->unpacking);
	if (complete_recover(u->share_fd, u->filling_fd, u->share->name, u->context.self->name) < 0)
		failed(u, "complete what was interrupted before");
	else if (fill_stage(u) == 0)
		result = publish(u);
	if (result < 0 && tree_remove(u->filling_fd, u->unpacking) < 0)
		log_warn("%s: remove what was unpacked", u->share->name);
	seed_unlock(u->root_fd, u->filling_fd, u->share->name);
	return result;
}

int upload_serve(int client, const char *directory, gid_t group)
{
	static struct upload u;
	struct upload_request *r = &u.request;

	u.archive = -1;
	u.client = client;
	u.directory = directory;
	ssize_t n = socket_receive_with(client, r, sizeof(*r), 0, &u.archive);
	if (n != sizeof(*r) || u.archive < 0 || !memchr(r->share, '\0', sizeof(r->share)) ||
	    !memchr(r->path, '\0', sizeof(r->path)) || !memchr(r->link, '\0', sizeof(r->link))) {
		log_warnx("a client has sent no request");
		return 1;
	}
	int result = serve(&u, group);
	if (u.end[0] != '\0')
		send_line(&u, u.end);
	return result < 0;
}
