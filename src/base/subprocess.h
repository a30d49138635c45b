/*
 * Child processes of workers and of the command line. Services are started by src/process/spawn.h.
 *
 * Functions that start a child return its pid, or -1 with errno. They log nothing. A child that
 * cannot execute its program logs why and exits with 127. A child inherits everything that is not
 * named here, including ignored signals.
 */
#ifndef SUPERVISOR_BASE_SUBPROCESS_H
#define SUPERVISOR_BASE_SUBPROCESS_H

#include <stddef.h>
#include <sys/types.h>

enum {
	SUBPROCESS_TIED = 1,	/* is killed when its parent ends, unless it changes its user */
	SUBPROCESS_UNBLOCK = 2, /* starts with no signal blocked */
};

struct subprocess {
	char *const *argv;
	const char *path;	  /* NULL: argv[0]. PATH is not searched */
	char *const *environment; /* NULL: the caller's */
	/* Become descriptors 0, 1 and 2, in this order. 0: inherited. Negative: the child fails. */
	int input, output, errors;
	unsigned flags;
	/* Optional. Runs in the child, last before the program. -1 with errno: the child fails. */
	int (*prepare)(const void *context);
	const void *context;
};

/* fork(2) with SUBPROCESS_ flags: returns 0 in the child. */
[[nodiscard]] pid_t subprocess_fork(unsigned flags);
/* Runs a function in a child. Its result is the exit code; atexit(3) handlers do not run. */
pid_t subprocess_call(int (*function)(const void *context), const void *context);
pid_t subprocess_start(const struct subprocess *program);
/* Starts a program with a pipe as its output. Returns the end to read from, or -1 with errno. */
[[nodiscard]] int subprocess_open(const struct subprocess *program, pid_t *pid);

/* The exit code, or 128 + the signal. -1 with errno; for a failed start's -1, errno is kept. */
int subprocess_wait(pid_t pid);

/* The following wait for the program, and return what subprocess_wait() returns. */
int subprocess_run(char *const argv[]);
/* Stores its output as a string. The pipe is closed when `text` is full. */
int subprocess_capture(const struct subprocess *program, char *text, size_t bytes);
/* The same with no input, and with the program's messages discarded. */
int subprocess_capture_quietly(char *const argv[], char *text, size_t bytes);

/* A pipe that holds the data, at most 1 MiB. -1 with errno. */
[[nodiscard]] int subprocess_input(const void *data, size_t bytes);
/* Runs a program with that text as its input. False after a message, unless it exits with 0. */
bool subprocess_feed(char *const argv[], const char *text);

#endif
