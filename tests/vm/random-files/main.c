/*
 * random-files run DIRECTORY MODEL SEED FIRST COUNT [clear] [limited] [resent] [verbose]
 * random-files compare DIRECTORY MODEL
 * random-files digest DIRECTORY
 *
 * `run` does the operations FIRST to FIRST + COUNT - 1 of the seed. `clear` empties DIRECTORY
 * before. With the model "-" several processes can share a directory, and only the errors of a
 * damaged filesystem are faults. Exits with 1 after a line "FAULT ...".
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/vm/random-files/random_files.h"

#define TRACE_LINES 25
#define LINE_BYTES  240

static struct operation {
	const char *name;
	bool (*perform)(void);
	unsigned weight, done;
} operations[] = {
	{"write", do_write, 40, 0},
	{"append", do_append, 24, 0},
	{"write-sync", do_write_sync, 12, 0},
	{"write-direct", do_write_direct, 24, 0},
	{"write-mapped", do_write_mapped, 16, 0},
	{"sendfile", do_sendfile, 12, 0},
	{"copy-range", do_copy_range, 32, 0},
	{"allocate", do_allocate, 8, 0},
	{"punch", do_punch, 8, 0},
	{"truncate", do_truncate, 32, 0},
	{"replace", do_replace, 32, 0},
	{"fragment", do_fragment, 1, 0},
	{"read", do_read, 16, 0},
	{"delete-open", do_delete_open, 8, 0},
	{"mkdir", do_mkdir, 20, 0},
	{"rmdir", do_rmdir, 8, 0},
	{"unlink", do_unlink, 28, 0},
	{"rename", do_rename, 36, 0},
	{"link", do_link, 12, 0},
	{"symlink", do_symlink, 24, 0},
	{"chmod", do_chmod, 8, 0},
	{"times", do_times, 8, 0},
	{"lock", do_lock, 8, 0},
	{"remove-tree", do_remove_tree, 3, 0},
	{"grow-directory", do_grow_directory, 3, 0},
	{"shrink-directory", do_shrink_directory, 3, 0},
	{"compare", do_compare, 12, 0},
};

struct run run;
static const char *directory;
static char lines[TRACE_LINES][LINE_BYTES];
static uint64_t seed, number, line_count;
static unsigned over_quota, disk_full;
static bool verbose;

void trace(const char *format, ...)
{
	char *line = lines[line_count++ % TRACE_LINES];
	const int length = sprintf(line, "%llu: ", (unsigned long long)number);
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(line + length, LINE_BYTES - (size_t)length, format, arguments);
	va_end(arguments);
	if (verbose)
		printf("%s %s\n", directory, line);
}

void fault(const char *format, ...)
{
	va_list arguments;

	for (uint64_t i = line_count < TRACE_LINES ? 0 : line_count - TRACE_LINES; i < line_count;
	     i++)
		printf("  %s\n", lines[i % TRACE_LINES]);
	printf("FAULT in %s, seed %llu, operation %llu: ", directory, (unsigned long long)seed,
	       (unsigned long long)number);
	va_start(arguments, format);
	vprintf(format, arguments);
	va_end(arguments);
	putchar('\n');
	exit(1);
}

bool is_refusal(int error)
{
	if (error == EIO || error == EROFS || error == EUCLEAN || error == EREMOTEIO)
		fault("%s", strerror(error));
	if (error)
		trace("= %s", strerror(error));
	over_quota += error == EDQUOT;
	disk_full += error == ENOSPC;
	if (!has_model())
		return error != 0;
	return run.limited && (error == EDQUOT || error == ENOSPC);
}

const char *shown(const char *path)
{
	static char texts[4][LINE_BYTES / 2];
	static size_t turn;
	char *text = texts[turn++ % COUNT(texts)];
	size_t length = 0;

	while (*path && length < sizeof(texts[0]) - 16) {
		const uint8_t byte = (uint8_t)*path;
		const size_t repeats = strspn(path, (char[]){*path, '\0'});
		length += (size_t)sprintf(text + length, byte > ' ' && byte < 127 ? "%c" : "%%%02x",
					  byte);
		if (repeats > 3)
			length += (size_t)sprintf(text + length, "{%zu}", repeats);
		path += repeats > 3 ? repeats : 1;
	}
	text[length] = '\0';
	return text;
}

static struct operation *choose_operation(void)
{
	struct operation *chosen = operations;
	uint64_t total = 0;

	for (size_t i = 0; i < COUNT(operations); i++)
		total += operations[i].weight;
	for (uint64_t left = below(total); left >= chosen->weight; chosen++)
		left -= chosen->weight;
	return chosen;
}

static void perform_all(uint64_t first, uint64_t count)
{
	for (number = first; number < first + count; number++) {
		choose_seed(seed, number);
		struct operation *operation = choose_operation();
		operation->done += operation->perform();
	}
	close_deleted_files();
	printf("done operations=%llu over-quota=%u disk-full=%u", (unsigned long long)count,
	       over_quota, disk_full);
	for (size_t i = 0; i < COUNT(operations); i++)
		printf(" %s=%u", operations[i].name, operations[i].done);
	putchar('\n');
}

static int open_top(const char *path)
{
	mkdir(path, 0755);
	const int fd = open(path, O_RDONLY | O_DIRECTORY);
	if (fd < 0)
		fault("open %s: %s", path, strerror(errno));
	return fd;
}

static bool has_word(char **words, const char *word)
{
	while (*words && strcmp(*words, word) != 0)
		words++;
	return *words != NULL;
}

int main(int argc, char **argv)
{
	static char output[TRACE_LINES * LINE_BYTES * 2];
	const char *verb = argc > 1 ? argv[1] : "";

	if (!(strcmp(verb, "run") == 0 && argc >= 7) &&
	    !(strcmp(verb, "compare") == 0 && argc == 4) &&
	    !(strcmp(verb, "digest") == 0 && argc == 3)) {
		fputs("random-files: expected run, compare or digest, and their arguments\n",
		      stderr);
		return 2;
	}
	/* One write, so that the reports of several processes do not mix. */
	setvbuf(stdout, output, _IOFBF, sizeof(output));
	umask(022);
	directory = argv[2];
	run.top.real = open_top(directory);
	run.top.model = NO_MODEL;
	if (argc > 7 && has_word(argv + 7, "clear"))
		remove_tree(".");
	run.top.model = argc == 3 || strcmp(argv[3], "-") == 0 ? NO_MODEL : open_top(argv[3]);
	if (argc == 3) {
		printf("digest %llx\n", (unsigned long long)tree_digest(run.top.real, "."));
	} else if (argc == 4) {
		compare_tree(".", true);
	} else {
		run.limited = has_word(argv + 7, "limited");
		run.resent = has_word(argv + 7, "resent");
		verbose = has_word(argv + 7, "verbose");
		seed = strtoull(argv[4], NULL, 10);
		perform_all(strtoull(argv[5], NULL, 10), strtoull(argv[6], NULL, 10));
	}
	return 0;
}
