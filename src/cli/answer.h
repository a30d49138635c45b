/*
 * What a verb says. With --json standard output is JSON in any case: what the verb has to tell, or
 * else, and for every error, {"code":…,"text":"…","error":"…"}: the exit code, what would have been
 * on standard output, and the messages, which are on standard error as ever.
 */
#ifndef SUPERVISOR_CLI_ANSWER_H
#define SUPERVISOR_CLI_ANSWER_H

/* Before anything else: looks for --json. */
void answer_begin(char **argv);
/* One line of text for standard output. */
void answer_line(const char *text);
/* The whole answer of a verb that has succeeded, of any length. */
void answer_text(const char *text);
/* What stands on standard output from now on is a file of somebody's, or lines of JSON, of which
 * there may be none. */
void answer_is_whole(void);
/* Adds "result": a word for scripts, which is not copied. NULL removes it. */
void answer_result(const char *word);
/* The verb has ended, with this exit code; returns it. */
int answer_end(int code);

#endif
