/*
 * The kernel command line, as the kernel hands it to its init: any words, as process 1 and as any
 * other. What is taken must be usable as it stands; process 1 is never refused for a word that it
 * does not know.
 *
 * The input: one byte, odd for process 1; then the words, each ended by a zero.
 */
#include <unistd.h>

static pid_t this_process;

#define getpid() this_process
#include "src/init/main.c"
#undef getpid

#include <assert.h>
#include <stdint.h>

#include "tests/fuzz/quiet.h"

#define WORDS 64

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int split(char *text, size_t bytes, char *argv[WORDS + 2])
{
	int count = 1;
	argv[0] = (char *)(uintptr_t) "supervisor";
	for (size_t at = 0; at < bytes && count <= WORDS; at += strlen(text + at) + 1)
		argv[count++] = text + at;
	argv[count] = NULL;
	return count;
}

/* The options, each with its value behind `=` or in the next word; *at: moved on to that. */
static bool is_ours(char **argv, int *at)
{
	static const char *const names[] = {"--profile", "--node", "--config", "--run",
					    "--emergency-shell"};
	const char *word = argv[*at], *next = argv[*at + 1];
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		const size_t length = strlen(names[i]);
		if (strncmp(word, names[i], length) == 0 && word[length] == '=')
			return true;
		if (strcmp(word, names[i]) == 0 && next && strncmp(next, "--", 2) != 0)
			return ++*at;
	}
	return false;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *argv[WORDS + 2];
	struct options options;
	bool unknown = false;
	if (size < 1)
		return 0;
	this_process = data[0] & 1 ? 1 : 2;
	char *text = malloc(size);
	assert(text);
	memcpy(text, data + 1, size - 1);
	text[size - 1] = '\0';
	int argc = split(text, size - 1, argv);
	for (int i = 1; i < argc; i++)
		unknown = !is_ours(argv, &i) || unknown;
	if (parse_options(argc, argv, &(struct config_source){0}, &options) == 0) {
		assert(this_process == 1 || !unknown);
		assert(options.source.profile && *options.source.profile);
		assert(!options.source.node || *options.source.node);
		assert(options.source.directory[0] == '/' && options.run_dir[0] == '/');
		assert(!options.emergency_shell || options.emergency_shell[0] == '/');
	} else if (this_process == 1 && options.source.profile && *options.source.profile &&
		   !options.source.node) {
		/* Then the value of another word was at fault: empty, or too long. */
		assert(!*options.source.directory || !*options.run_dir ||
		       strlen(options.source.directory) + strlen(options.run_dir) > 1000);
	}
	free(text);
	return 0;
}
