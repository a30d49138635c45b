#include "src/config/known_programs.h"

#include <stdio.h>
#include <string.h>

#include "src/base/str.h"

#define WORD_BYTES 64

/* Whoever logs in, and every job, is to be able to do what its user can elsewhere. */
#define SESSIONS "capabilities = all and no-new-privileges = no"
#define CHANGES	 "capabilities = setgid setuid and securebits = none at least"

static const struct {
	const char *name, *lines;
} programs[] = {
	{"agetty", SESSIONS},	{"atd", SESSIONS},    {"cron", SESSIONS},   {"crond", SESSIONS},
	{"dropbear", SESSIONS}, {"getty", SESSIONS},  {"login", SESSIONS},  {"sshd", SESSIONS},
	{"apache2", CHANGES},	{"dovecot", CHANGES}, {"exim4", CHANGES},   {"gosu", CHANGES},
	{"httpd", CHANGES},	{"nginx", CHANGES},   {"proftpd", CHANGES}, {"runuser", CHANGES},
	{"setpriv", CHANGES},	{"su", CHANGES},      {"vsftpd", CHANGES},
};

static const char *lines_for(const char *path, size_t length, char name[WORD_BYTES])
{
	snprintf(name, WORD_BYTES, "%.*s", (int)length, path);
	const char *slash = strrchr(name, '/');
	if (slash)
		memmove(name, slash + 1, strlen(slash));
	for (size_t i = 0; i < sizeof(programs) / sizeof(programs[0]); i++)
		if (strcmp(programs[i].name, name) == 0)
			return programs[i].lines;
	return NULL;
}

static bool is_shell(const char *path)
{
	static const char *const shells[] = {"sh", "bash", "dash", "ash", "busybox"};
	const char *slash = strrchr(path, '/');

	return STR_IS_IN(slash ? slash + 1 : path, shells);
}

/* The first known program that a script runs: where a command begins, perhaps behind `exec`. */
static const char *lines_for_script(const char *script, char name[WORD_BYTES])
{
	for (const char *at = script; *at; at += strcspn(at, ";&|()\n")) {
		at += strspn(at, ";&|() \t\n");
		if (strncmp(at, "exec ", 5) == 0)
			at += 5 + strspn(at + 5, " ");
		const char *lines = lines_for(at, strcspn(at, " \t\n;&|()"), name);
		if (lines)
			return lines;
	}
	return NULL;
}

bool known_program_lacks(const struct service_def *def, char *text, size_t bytes)
{
	const struct words *start = &def->start.argv;
	char name[WORD_BYTES];

	if (start->count == 0 || def->start.builtin || (def->has_user && def->uid != 0) ||
	    def->capabilities || def->all_capabilities)
		return false;
	const char *lines = lines_for(start->word[0], strlen(start->word[0]), name);
	for (size_t i = 1; !lines && is_shell(start->word[0]) && i < start->count; i++)
		lines = lines_for_script(start->word[i], name);
	if (lines)
		snprintf(text, bytes,
			 "%s changes its user, which root cannot without capabilities: expected %s",
			 name, lines);
	return lines != NULL;
}
