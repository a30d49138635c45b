#include "services/storage/ocfs2/repair.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/storage/ocfs2/chains.h"
#include "services/storage/ocfs2/superblock.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"

#define ROUNDS	      10
#define REPLAY_ROUNDS 3
#define TUNEFS_ROUNDS 100
#define KILLED	      128
/* fsck.ocfs2 would append zeros to a sound file that has space reserved past its end. */
#define DECLINED "[INODE_SPARSE_SIZE] "

/* It repairs all of a directory block's trailer (fs/ocfs2/ocfs2_fs.h) but the signature. */
#define BAD_TRAILER   "pass2: Bad magic number in directory block while reading dir block "
#define TRAILER_BYTES 64
#define SIGNATURE_AT  16
#define SIGNATURE     "DIRTRL1"

/* Between these lines it checks the chains. It prints no name of a file before the second. */
#define CHAINS_BEGIN "Pass 0b: "
#define CHAINS_END   "Pass 1: "
#define ABORT	     "\033"

struct dialogue {
	const char *device;
	enum { BEFORE_CHAINS, IN_CHAINS, PAST_CHAINS, ABORTED } stage;
	int from, to;
	unsigned long corrections;
	char line[2 * PATH_MAX];
	size_t length;
};

static bool line_ends_with(const struct dialogue *d, const char *end)
{
	const size_t length = strlen(end);

	return d->length >= length && memcmp(d->line + d->length - length, end, length) == 0;
}

static bool line_starts_with(const struct dialogue *d, const char *start)
{
	return d->length >= strlen(start) && memcmp(d->line, start, strlen(start)) == 0;
}

static void end_line(struct dialogue *d)
{
	if (d->stage == BEFORE_CHAINS && line_starts_with(d, CHAINS_BEGIN))
		d->stage = IN_CHAINS;
	if (d->stage == IN_CHAINS && line_starts_with(d, CHAINS_END))
		d->stage = PAST_CHAINS;
	d->length = 0;
}

/* A question ends with its default, and is the last output until one byte is read. */
static void answer(struct dialogue *d)
{
	if (!line_ends_with(d, " <y> ") && !line_ends_with(d, " <n> "))
		return;
	if (d->stage == IN_CHAINS)
		d->stage = chains_are_whole(d->device) ? PAST_CHAINS : ABORTED;
	const bool declined = line_starts_with(d, DECLINED);
	d->corrections += !declined;
	if (write(d->to, d->stage == ABORTED ? ABORT : declined ? "n" : "y", 1) != 1)
		log_warn("answer " FSCK);
}

static void converse(struct dialogue *d)
{
	char chunk[PIPE_BUF];

	for (ssize_t got; (got = read(d->from, chunk, sizeof(chunk))) > 0;) {
		fwrite(chunk, 1, (size_t)got, stdout);
		fflush(stdout);
		for (ssize_t i = 0; i < got; i++) {
			if (chunk[i] == '\n' || d->length == sizeof(d->line))
				end_line(d);
			if (chunk[i] != '\n')
				d->line[d->length++] = chunk[i];
		}
		answer(d);
	}
}

static void sign_trailer(const char *device, uint64_t number)
{
	const int fd = open(device, O_RDWR | O_EXCL | O_CLOEXEC);
	struct ocfs2_block block;
	uint8_t *trailer = block.byte + sizeof(block.byte) - TRAILER_BYTES;
	const bool is_read = ocfs2_read_block(fd, number, "", &block) == 0;

	memset(trailer, 0, TRAILER_BYTES);
	memcpy(trailer + SIGNATURE_AT, SIGNATURE, sizeof(SIGNATURE));
	if (!is_read || ocfs2_write_block(fd, number, &block) < 0)
		log_warn("repair the directory block %" PRIu64, number);
	close(fd);
}

/* The errors are kept apart from the questions, in which the name of a file could imitate one. */
static unsigned long follow_errors(const char *device, int fd)
{
	FILE *errors = fdopen(fd, "r");
	unsigned long corrections = 0;
	char line[PATH_MAX];

	if (!errors || fseek(errors, 0, SEEK_SET) < 0)
		fatal("read the errors of " FSCK);
	while (fgets(line, sizeof(line), errors)) {
		fputs(line, stderr);
		if (strncmp(line, BAD_TRAILER, strlen(BAD_TRAILER)) != 0)
			continue;
		sign_trailer(device, strtoull(line + strlen(BAD_TRAILER), NULL, 10));
		corrections++;
	}
	fclose(errors);
	return corrections;
}

/*
 * Its exit code, or -1 if the repair cannot go on.
 * -F: it knows nothing of our lock manager, and asks whether really nobody has it mounted.
 */
static int fsck(const char *device, const char *options, unsigned long *corrections)
{
	const char *const argv[] = {FSCK, options, device, NULL};
	struct dialogue d = {.device = device};
	const int errors = open("/run", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	int input[2];
	pid_t pid;

	if (errors < 0 || pipe2(input, O_CLOEXEC) < 0 || write(input[1], "y\n", 2) != 2)
		fatal("prepare the streams of " FSCK);
	d.to = input[1];
	d.from = subprocess_open(&(struct subprocess){.argv = (char *const *)(uintptr_t)argv,
						      .input = input[0],
						      .errors = errors},
				 &pid);
	if (d.from < 0)
		fatal("start " FSCK);
	converse(&d);
	close(d.from);
	close(input[0]);
	close(input[1]);
	const int code = subprocess_wait(pid);
	*corrections = d.corrections + follow_errors(device, errors);
	if (d.stage == ABORTED && !chains_restore(device)) {
		log_warnx("an allocator is beyond repair. Export the sites, or create the cluster "
			  "from its backup");
		return -1;
	}
	return code;
}

static bool remove_reflinks(const char *device)
{
	const char *const argv[] = {TUNEFS, "--yes", "--fs-features=norefcount", device, NULL};
	unsigned long corrections;
	int code = KILLED;

	log_info("removing all reflinks");
	/* tunefs.ocfs2 needs clean journals. Without -f, fsck.ocfs2 does no more than that. */
	for (int i = 0; i < REPLAY_ROUNDS && fsck(device, "-F", &corrections) != 0; i++)
		;
	if (!superblock_set_owner(device, OWNER_REPAIR))
		return false;
	/* It aborts after a group of files whose counts were too high. That group is done. */
	for (int i = 0; i < TUNEFS_ROUNDS && code >= KILLED; i++)
		code = subprocess_run((char *const *)(uintptr_t)argv);
	if (code != 0)
		log_warnx(TUNEFS " ended with %d. If it lacks space: reboot, delete files, and "
				 "repeat the repair",
			  code);
	return code == 0;
}

/* After it has replayed a journal, it begins again without the -F and fails. So a failure too is
 * followed by another round. */
static bool check_until_clean(const char *device)
{
	struct superblock super;
	unsigned long corrections;
	int code = 0;

	for (int i = 0; i < ROUNDS; i++) {
		code = fsck(device, "-fF", &corrections);
		if (code == 0 && corrections == 0)
			return true;
		if (code < 0)
			return false;
		if (code >= KILLED && superblock_load(device, &super) && super.reflinks &&
		    !remove_reflinks(device))
			return false;
	}
	log_warnx("errors are left after %d rounds; " FSCK " ended with %d", ROUNDS, code);
	return false;
}

bool repair_filesystem(const char *device)
{
	struct superblock super;
	const bool clean = check_until_clean(device);

	if (!superblock_load(device, &super) ||
	    (super.owner != OWNER_CLUSTER && !superblock_set_owner(device, OWNER_CLUSTER)))
		return false;
	if (clean)
		log_info("the filesystem is sound; the lines above show what was repaired");
	return clean;
}
