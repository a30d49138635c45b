/* `supervisor verify`: what the comparison of the disks has found, and the repair. */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/storage/drbd/drbd.h"
#include "services/storage/drbd/feature.h"
#include "services/storage/drbd/metadata.h"
#include "services/storage/drbd/verify_record.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/base/small_file.h"
#include "src/base/subprocess.h"
#include "src/cli/client.h"
#include "src/cli/confirm.h"
#include "src/syntax/values.h"

#define DEBUGFS	  "/usr/sbin/debugfs.ocfs2"
#define ROW_BYTES 16

struct findings {
	const char *node[2]; /* in the order of the digests */
	int self;
	struct verify_record record;
};

static const char *content(const struct difference *d, int side)
{
	if (d->digest[side] == DIGEST_UNREADABLE)
		return "unreadable";
	return d->digest[side] == DIGEST_ZEROS ? "zeros" : "data";
}

static int list_json(const struct findings *f)
{
	const struct verify_record *record = &f->record;
	bool first = true;

	json_open(&first, NULL, '{');
	json_bool(&first, "running", record->begun != 0);
	json_number(&first, "completed", record->completed);
	json_open(&first, "differences", '[');
	for (size_t i = 0; i < record->count; i++) {
		json_open(&first, NULL, '{');
		json_number(&first, "block", (int64_t)record->difference[i].block);
		json_open(&first, "content", '{');
		for (int side = 0; side < 2; side++)
			json_string(&first, f->node[side], content(&record->difference[i], side));
		json_close(&first, '}');
		json_close(&first, '}');
	}
	json_close(&first, ']');
	json_close(&first, '}');
	return record->count ? EXIT_NO : 0;
}

static int list(const struct findings *f)
{
	const struct verify_record *record = &f->record;
	char text[VERIFY_TEXT_BYTES];

	puts(verify_record_progress(record, text));
	if (record->count == 0) {
		puts("no difference is known");
		return 0;
	}
	printf("%-12s %-12s %s\n", "BLOCK", f->node[0], f->node[1]);
	for (size_t i = 0; i < record->count; i++) {
		const struct difference *d = &record->difference[i];
		printf("%-12" PRIu64 " %-12s %s\n", d->block, content(d, 0), content(d, 1));
	}
	puts("Find the damaged disk with `verify show BLOCK`. Then run `verify repair NODE` "
	     "there.");
	return EXIT_NO;
}

/* Sites choose the names and contents of their files. */
static void print_safely(const char *text, size_t bytes)
{
	for (size_t i = 0; i < bytes; i++)
		putchar(isprint((unsigned char)text[i]) ? text[i] : '.');
	putchar('\n');
}

/* What follows `number` in the tool's table; "" if it has no such row. It reads all inodes. */
static const char *ask_filesystem(const char *before, uint64_t number, const char *after)
{
	static char text[PATH_MAX];
	char command[64], *rest;
	char *const argv[] = {DEBUGFS, "-R", command, DRBD_DEVICE, NULL};

	snprintf(command, sizeof(command), "%s%" PRIu64 "%s", before, number, after);
	subprocess_capture_quietly(argv, text, sizeof(text));
	for (char *next = text, *line; (line = strsep(&next, "\n"));)
		if (strtoull(line, &rest, 10) == number && rest != line)
			return rest + strspn(rest, " \t");
	return "";
}

static void show_owner(uint64_t block)
{
	const uint64_t inode = strtoull(ask_filesystem("icheck ", block, ""), NULL, 10);
	const char *path = inode ? ask_filesystem("findpath <", inode, ">") : "";

	fputs(*path ? "file: " : "file: none found", stdout);
	print_safely(path, strlen(path));
}

static int show(const char *word)
{
	char pattern[64], data[DRBD_BLOCK_BYTES];
	int64_t block;
	glob_t kept;
	int code = 0;

	if (!number_in(word, 0, INT64_MAX, &block))
		return usage_error("verify", "found %s, expected the number of a block", word);
	snprintf(pattern, sizeof(pattern), VERIFY_KEPT "/%" PRId64 "-*[0-9a-f]", block);
	if (glob(pattern, 0, NULL, &kept) != 0) {
		log_warnx("no version of block %s is stored", word);
		return EXIT_NO;
	}
	show_owner((uint64_t)block);
	for (char **path = kept.gl_pathv; *path; path++) {
		printf("\n%s\n", *path + sizeof(VERIFY_KEPT));
		if (small_file_read_bytes(AT_FDCWD, *path, data, sizeof(data)) != sizeof(data)) {
			log_warn("read %s", *path);
			code = EXIT_NO;
			continue;
		}
		for (size_t at = 0; at < sizeof(data); at += ROW_BYTES) {
			printf("%04zx:", at);
			for (size_t i = 0; i < ROW_BYTES; i++)
				printf(" %02x", (unsigned char)data[at + i]);
			fputs("  ", stdout);
			print_safely(data + at, ROW_BYTES);
		}
	}
	globfree(&kept);
	return code;
}

static int start_pass(void)
{
	if (replace_file(AT_FDCWD, VERIFY_NOW, "", 0, &(struct replace_options){.mode = 0600}) <
	    0) {
		log_warn("write " VERIFY_FOLDER "/" VERIFY_NOW);
		return EXIT_NO;
	}
	puts("the comparison is requested; `supervisor verify` shows its progress");
	return 0;
}

static bool is_named(const struct client_options *options, uint64_t block)
{
	bool named = options->arguments == 2;
	int64_t number;

	for (int i = 2; i < options->arguments; i++)
		named |= number_in(options->argument[i], (int64_t)block, (int64_t)block, &number);
	return named;
}

/* Returns how many blocks are to be overwritten; 0 after a message. */
static size_t choose(const struct findings *f, const struct client_options *options,
		     uint64_t *block)
{
	const int source = !f->self;
	size_t count = 0;

	for (size_t i = 0; i < f->record.count; i++) {
		const struct difference *d = &f->record.difference[i];
		if (!is_named(options, d->block))
			continue;
		const bool erases = d->digest[source] == DIGEST_ZEROS &&
				    d->digest[f->self] != DIGEST_UNREADABLE;
		if (d->digest[source] == DIGEST_UNREADABLE || (erases && !options->force)) {
			log_warnx("block %" PRIu64
				  " is %s on %s, so that disk seems to be the damaged one%s",
				  d->block, content(d, source), f->node[source],
				  erases ? "; --force copies the zeros" : "");
			return 0;
		}
		block[count++] = d->block;
	}
	if (count == 0 || count < (size_t)options->arguments - 2) {
		log_warnx(
			"found no such difference, expected blocks that `supervisor verify` lists");
		return 0;
	}
	return count;
}

static int repair(const struct findings *f, const struct client_options *options)
{
	static uint64_t block[VERIFY_DIFFERENCES_MAX];
	const struct client_options patient = {.run_dir = options->run_dir};
	const char *self = f->node[f->self];

	if (strcmp(options->argument[1], self) != 0) {
		log_warnx("this is %s: run it on %s, whose disk is to be overwritten", self,
			  options->argument[1]);
		return EXIT_NO;
	}
	const size_t count = choose(f, options, block);
	if (count == 0)
		return EXIT_NO;
	fprintf(stderr, "%s is drained, and %zu of its blocks are overwritten with those of %s.\n",
		self, count, f->node[!f->self]);
	if (!options->yes && !confirm("Repair?", "not repaired", "--yes repairs it"))
		return EXIT_NO;
	if (!verify_is_paired()) {
		log_warnx(
			"not repaired: both disks must be connected and current: supervisor fence");
		return EXIT_NO;
	}
	/* The drain unmounts the working directory. */
	if (chdir("/") < 0)
		fatal("leave " VERIFY_FOLDER);
	int code = client_follow(&patient, &(struct control_request){.verb = CONTROL_DRAIN});
	if (code == 0 && drbd_request_repair(block, count) < 0)
		code = EXIT_NO;
	const int back =
		client_follow(&patient, &(struct control_request){.verb = CONTROL_UNDRAIN});
	if (code == 0 && back == 0)
		puts("the alarm ends when the blocks are copied and compared again");
	return code ? code : back;
}

static bool load(struct findings *f)
{
	struct worker_context context;

	worker_load_only(&context, NULL);
	if (!context.peer || chdir(VERIFY_FOLDER) < 0) {
		log_warnx("found no " VERIFY_FOLDER
			  ", expected one of two data nodes, not drained");
		return false;
	}
	f->self = context.self->id > context.peer->id;
	f->node[f->self] = context.self->name;
	f->node[!f->self] = context.peer->name;
	if (verify_record_read(&f->record) == 0 || errno == ENOENT)
		return true;
	log_warn("read the record in " VERIFY_FOLDER);
	return false;
}

int cmd_verify(int argc, char **argv)
{
	static struct findings f;
	struct client_options options;

	if (client_options(argc, argv, 0, CLIENT_ARGUMENTS_MAX, &options) < 0)
		return EXIT_USAGE;
	const char *action = options.argument[0];
	if (options.arguments == 0)
		return load(&f) ? (options.json ? list_json : list)(&f) : EXIT_NO;
	if (options.arguments == 1 && strcmp(action, "now") == 0)
		return load(&f) ? start_pass() : EXIT_NO;
	if (options.arguments == 2 && strcmp(action, "show") == 0)
		return load(&f) ? show(options.argument[1]) : EXIT_NO;
	if (options.arguments >= 2 && strcmp(action, "repair") == 0)
		return load(&f) ? repair(&f, &options) : EXIT_NO;
	return usage_error(argv[0], "found %s, expected now, show BLOCK or repair NODE", action);
}
