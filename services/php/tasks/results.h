/*
 * The last results of a site's tasks: a line for each in TURN_FILE, after that of the turn.
 *
 * The site can write the file, so a reader believes it only about that site. A node of an earlier
 * release writes no results, and removes those that it finds.
 */
#ifndef SUPERVISOR_SERVICES_TASKS_RESULTS_H
#define SUPERVISOR_SERVICES_TASKS_RESULTS_H

#include <stdint.h>
#include <stdio.h>
#include <time.h>

#define RESULTS_BYTES	  65536 /* of the file, as far as it is read */
#define RESULT_LOST	  INT32_MIN
#define RESULT_TEXT_BYTES 48

struct task_result {
	time_t known;	   /* when a php node first had the task; 0: there is no line */
	time_t start, end; /* the latest of each; 0: there was none */
	bool running;
	int32_t code; /* of the last run that ended: its exit code, minus a signal, or RESULT_LOST */
	uint32_t failures; /* in a row */
};

/* `task` is its line in the cluster file. */
void result_print(FILE *to, const char *task, const struct task_result *result);
struct task_result result_find(const char *file, const char *task);
void result_end(struct task_result *result, int32_t code, time_t now);
/* What follows "ended": "well", "with exit code 3". Returns `text`. */
const char *result_describe(int32_t code, char text[RESULT_TEXT_BYTES]);
/* On a data node: the file of that site, or "". Valid until the next call. */
const char *results_read(const char *data, const char *site);

#endif
