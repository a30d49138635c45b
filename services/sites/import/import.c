#include "services/sites/import/import.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/str.h"
#include "src/syntax/values.h"

/* What systemd gives a service where its unit says nothing, and what is longer than ours. */
#define SYSTEMD_TIMEOUT "90s"
#define DAY_US		86400000000.0

typedef bool converter(struct import *import, const struct unit_line *line, const char *key);

bool import_leave(struct import *import, const struct unit_line *line, const char *fmt, ...)
{
	char text[256];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	config_report_add(import->left, import->unit.file, line->number, "%s=%.80s: %s", line->key,
			  line->value, text);
	return false;
}

const char *import_text(struct import *import, const struct unit_line *line, const char *text)
{
	static const struct {
		char letter;
		const char *text;
	} known[] = {
		{'%', "%%"},   {'i', "%i"},	  {'I', "%i"},	       {'j', "%i"},
		{'t', "/run"}, {'S', "/var/lib"}, {'C', "/var/cache"}, {'L', "/var/log"},
		{'E', "/etc"}, {'T', "/tmp"},	  {'V', "/var/tmp"},   {'p', NULL},
		{'N', NULL},   {'n', NULL},
	};
	char *result = NULL;
	size_t bytes = 0;
	FILE *to = open_memstream(&result, &bytes);

	for (; to && *text; text++) {
		size_t i = 0;
		const size_t count = sizeof(known) / sizeof(known[0]);
		while (*text == '%' && i < count && known[i].letter != text[1])
			i++;
		if (*text != '%')
			putc(*text, to);
		else if (i == count)
			import_leave(import, line, "%%%c means nothing here", text[1]);
		else
			fputs(known[i].text ? known[i].text : import->name, to);
		text += *text == '%' && text[1] > ' '; /* not half a letter of UTF-8 */
	}
	if (to)
		fclose(to);
	const char *kept = arena_strndup(import->unit.arena, result ? result : "", bytes);
	free(result);
	return kept ? kept : "";
}

void import_word(struct import *import, const char *word)
{
	const bool quoted = !*word || strpbrk(word, " \t#\"'\\\n") != NULL;

	fputs(quoted ? " \"" : " ", import->out);
	for (; *word; word++) {
		if (quoted && strchr("\"\\", *word))
			putc('\\', import->out);
		putc(*word == '\n' ? ' ' : *word, import->out);
	}
	if (quoted)
		putc('"', import->out);
}

/* ---- kinds of values ---- */

static bool as_words(struct import *import, const struct unit_line *line, const char *key)
{
	struct words words;

	if (!unit_words(import->unit.arena, line->value, &words))
		return false;
	fprintf(import->out, "%s =", key);
	for (size_t i = 0; i < words.count; i++)
		import_word(import, import_text(import, line, words.word[i]));
	putc('\n', import->out);
	return true;
}

/* Of several values of one variable the last counts, and only that may be named here. */
static bool as_environment(struct import *import, const struct unit_line *line, const char *key)
{
	struct words words;

	if (!unit_words(import->unit.arena, line->value, &words))
		return false;
	fprintf(import->out, "%s =", key);
	for (size_t i = 0; i < words.count; i++) {
		const size_t name = strcspn(words.word[i], "=") + 1;
		size_t later = i + 1;
		while (later < words.count && strncmp(words.word[i], words.word[later], name) != 0)
			later++;
		if (later == words.count)
			import_word(import, import_text(import, line, words.word[i]));
	}
	putc('\n', import->out);
	return true;
}

static bool as_yes(struct import *import, const struct unit_line *line, const char *key)
{
	if (unit_yes(&import->unit, line->key))
		fprintf(import->out, "%s = yes\n", key);
	else if (!strchr("nf0o", tolower((unsigned char)line->value[0]))) /* no, false, 0, off */
		return import_leave(import, line, "expected yes or no");
	return true;
}

/* "1min 30s", "90", "infinity"; -1: something else, 0: none. */
static double microseconds(const char *value)
{
	static const struct {
		const char *unit;
		double us;
	} units[] = {{"ms", 1e3},      {"us", 1},	{"min", 6e7},  {"minutes", 6e7},
		     {"minute", 6e7},  {"m", 6e7},	{"s", 1e6},    {"sec", 1e6},
		     {"seconds", 1e6}, {"second", 1e6}, {"h", 3.6e9},  {"hr", 3.6e9},
		     {"hours", 3.6e9}, {"hour", 3.6e9}, {"d", DAY_US}, {"day", DAY_US},
		     {"days", DAY_US}, {"", 1e6}};
	double sum = 0;
	char *rest;

	if (strcmp(value, "infinity") == 0)
		return 0;
	while (*value) {
		const double number = strtod(value, &rest);
		if (rest == value || number < 0)
			return -1;
		rest += strspn(rest, " ");
		const size_t length = strspn(rest, "abcdefghijklmnopqrstuvwxyz");
		size_t i = 0;
		while (i < sizeof(units) / sizeof(units[0]) &&
		       (strlen(units[i].unit) != length ||
			strncmp(units[i].unit, rest, length) != 0))
			i++;
		if (i == sizeof(units) / sizeof(units[0]))
			return -1;
		sum += number * units[i].us;
		value = rest + length + strspn(rest + length, " ");
	}
	return sum;
}

static bool write_duration(struct import *import, const struct unit_line *line, const char *key,
			   const char *value)
{
	const double us = microseconds(value);

	if (us < 0)
		return import_leave(import, line, "this is no duration");
	if (us == 0 || us > DAY_US)
		fprintf(import->out, "%s = none\n", key);
	else if (us >= 1e6 && us / 1e6 == (double)(long)(us / 1e6))
		fprintf(import->out, "%s = %lds\n", key, (long)(us / 1e6));
	else
		fprintf(import->out, "%s = %ldms\n", key, (long)(us / 1e3));
	return true;
}

static bool as_duration(struct import *import, const struct unit_line *line, const char *key)
{
	return write_duration(import, line, key, line->value);
}

/* Numbers, sizes, percentages as we have them, too; `infinity` is our default. */
static bool as_limit(struct import *import, const struct unit_line *line, const char *key)
{
	const char *value = line->value;
	const size_t digits = strspn(value, "0123456789");

	if (strcmp(value, "infinity") == 0)
		return true;
	if (digits == 0 || strlen(value + digits) > 1 || !strchr("KMG%", value[digits]) ||
	    (value[digits] == '%' && strcmp(key, "cpu-max") != 0))
		return import_leave(import, line, "expected a number here");
	fprintf(import->out, "%s = %s\n", key, value);
	return true;
}

/* LimitNOFILE=1024:524288 */
static bool as_resource(struct import *import, const struct unit_line *line, const char *key)
{
	(void)key;
	fputs("limit-", import->out);
	for (const char *c = line->key + strlen("Limit"); *c; c++)
		putc(tolower((unsigned char)*c), import->out);
	fputs(" =", import->out);
	for (const char *part = line->value; part;
	     part = strchr(part, ':') ? strchr(part, ':') + 1 : NULL)
		if (strncmp(part, "infinity", 8) == 0)
			fputs(" unlimited", import->out);
		else
			fprintf(import->out, " %.*s", (int)strcspn(part, ":"), part);
	fputs(" optional\n", import->out); /* in a container it is refused */
	return true;
}

static bool as_signal(struct import *import, const struct unit_line *line, const char *key)
{
	const char *name = line->value;

	fprintf(import->out, "%s = %s\n", key, strncmp(name, "SIG", 3) == 0 ? name + 3 : name);
	return true;
}

static bool as_exit_codes(struct import *import, const struct unit_line *line, const char *key)
{
	if (line->value[strspn(line->value, "0123456789 ")])
		return import_leave(import, line, "only exit codes, as numbers, can be named");
	return as_words(import, line, key);
}

static bool as_restart(struct import *import, const struct unit_line *line, const char *key)
{
	const char *value = line->value;

	if (strcmp(value, "on-success") == 0)
		return import_leave(import, line, "it is restarted always, on failure, or never");
	fprintf(import->out, "%s = %s\n", key,
		strcmp(value, "no") == 0       ? "never"
		: strcmp(value, "always") == 0 ? value
					       : "on-failure");
	return true;
}

static bool as_namespaces(struct import *import, const struct unit_line *line, const char *key)
{
	static const char *const kinds[][2] = {
		{"cgroup", "cgroup"}, {"ipc", "ipc"},	{"net", "net"}, {"mnt", "mount"},
		{"pid", "pid"},	      {"user", "user"}, {"uts", "uts"}};
	const bool all = unit_yes(&import->unit, line->key), but = line->value[0] == '~';
	bool any = false;

	if (!all && strcmp(line->value, "no") == 0)
		return true;
	fprintf(import->out, "%s =", key);
	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]) && !all; i++) {
		if ((strstr(line->value, kinds[i][0]) != NULL) == but)
			continue;
		fprintf(import->out, " %s", kinds[i][1]);
		any = true;
	}
	fputs(any ? "\n" : " none\n", import->out);
	return true;
}

static bool as_families(struct import *import, const struct unit_line *line, const char *key)
{
	if (line->value[0] == '~')
		return import_leave(import, line, "the allowed families are to be named here");
	return as_words(import, line, key);
}

/* `-` before a path: also when it is not there. */
static bool as_file(struct import *import, const struct unit_line *line, const char *key)
{
	const bool may_lack = line->value[0] == '-';

	fprintf(import->out, "%s =", key);
	import_word(import, import_text(import, line, line->value + may_lack));
	fputs(may_lack && strcmp(key, "environment-file") == 0 ? " optional\n" : "\n", import->out);
	return true;
}

static bool as_path_condition(struct import *import, const struct unit_line *line, const char *key)
{
	if (line->value[0] != '/')
		return import_leave(import, line, "a condition cannot be turned round");
	if (!path_is_local(line->value))
		return import_leave(import, line, "no file is waited for there");
	fprintf(import->out, "%s = path", key);
	import_word(import, import_text(import, line, line->value));
	putc('\n', import->out);
	return true;
}

bool import_is_root(const struct unit *unit)
{
	const char *user = unit_value(unit, "User"), *start = unit_value(unit, "ExecStart");

	return !user || strcmp(user, "root") == 0 || strcmp(user, "0") == 0 ||
	       (start && strcspn(start, "+!") < strspn(start, "-@:+!"));
}

/* What forbids something that needs a capability, and who is not root has none here. */
static bool as_no_capability(struct import *import, const struct unit_line *line, const char *key)
{
	(void)key;
	return !import_is_root(&import->unit) ||
	       import_leave(import, line, "leave that capability out of `capabilities`");
}

static bool as_private_users(struct import *import, const struct unit_line *line, const char *key)
{
	if (import_is_root(&import->unit) || unit_value(&import->unit, "AmbientCapabilities"))
		return import_leave(import, line, "does not go with capabilities here");
	return as_yes(import, line, key);
}

static bool as_mode(struct import *import, const struct unit_line *line, const char *key)
{
	(void)key;
	return strtol(line->value, NULL, 8) == 0755 ||
	       import_leave(import, line, "it is 0755 here");
}

static bool as_runtime_directory(struct import *import, const struct unit_line *line,
				 const char *key)
{
	if (strchr(line->value, '/'))
		return import_leave(import, line, "one directly below /run is made here");
	return as_words(import, line, key);
}

/* Ours grows from time to time, and not over restart-delay-max. */
static bool as_restart_delay(struct import *import, const struct unit_line *line, const char *key)
{
	if (microseconds(line->value) < 1e3)
		return fprintf(import->out, "%s = none\n", key) > 0;
	if (microseconds(line->value) > 30e6)
		write_duration(import, line, "restart-delay-max", line->value);
	return write_duration(import, line, key, line->value);
}

/* ---- order ---- */

/* What a machine has before any service starts, or what stands for no program. */
static bool is_always_there(const char *name)
{
	const char *dot = strrchr(name, '.');
	static const char *const there[] = {"dbus",   "syslog",	  "systemd-",
					    "auditd", "local-fs", "-"};

	for (size_t i = 0; i < sizeof(there) / sizeof(there[0]); i++)
		if (strncmp(name, there[i], strlen(there[i])) == 0)
			return true;
	return dot && (strcmp(dot, ".target") == 0 || strcmp(dot, ".slice") == 0);
}

static bool as_order(struct import *import, const struct unit_line *line, const char *key)
{
	struct words words;
	bool good = unit_words(import->unit.arena, line->value, &words);

	for (size_t i = 0; good && i < words.count; i++) {
		const char *name = words.word[i], *dot = strrchr(name, '.');
		if (!is_always_there(name))
			import_leave(import, line, "write `%s = %.*s` once that has a file here",
				     key, (int)(dot ? dot - name : (ptrdiff_t)strlen(name)), name);
	}
	return good;
}

static bool waits_for_network(const struct unit *unit)
{
	for (size_t i = 0; i < unit->count; i++)
		if (strcmp(unit->line[i].key, "After") == 0 &&
		    strstr(unit->line[i].value, "network"))
			return true;
	return false;
}

/* ---- the table ---- */

/* `convert` NULL: goes without a word, or is looked at elsewhere here. */
static const struct rule {
	const char *key, *ours;
	converter *convert;
} rules[] = {
	{"Description", "description", NULL},
	{"After", "after", as_order},
	{"Wants", "wants", as_order},
	{"Requires", "requires", as_order},
	{"Requisite", "requires", as_order},
	{"BindsTo", "requires", as_order},
	{"PartOf", "requires", as_order},
	{"Conflicts", "conflicts", as_order},
	{"ConditionPathExists", "when", as_path_condition},
	{"AssertPathExists", "when", as_path_condition},
	{"TimeoutStopSec", "stop-timeout", NULL},
	{"WatchdogSec", "watchdog", as_duration},
	{"Restart", "restart", as_restart},
	{"RestartSec", "restart-delay", as_restart_delay},
	{"SuccessExitStatus", "success-exit", as_exit_codes},
	{"KillSignal", "stop-signal", as_signal},
	{"ReloadSignal", "reload-signal", as_signal},
	{"WorkingDirectory", "directory", as_file},
	{"RootDirectory", "root", as_file},
	{"Environment", "environment", as_environment},
	{"EnvironmentFile", "environment-file", as_file},
	{"PassEnvironment", "pass-environment", as_words},
	{"RuntimeDirectory", "runtime-directory", as_runtime_directory},
	{"UMask", "umask", as_words},
	{"Nice", "nice", as_words},
	{"OOMScoreAdjust", "oom-score", as_words},
	{"Limit*", "", as_resource},
	{"MemoryMax", "memory-max", as_limit},
	{"MemoryLimit", "memory-max", as_limit},
	{"MemoryHigh", "memory-high", as_limit},
	{"TasksMax", "pids-max", as_limit},
	{"CPUQuota", "cpu-max", as_limit},
	{"CPUWeight", "cpu-weight", as_limit},
	{"IOWeight", "io-weight", as_limit},
	{"PrivateTmp", "private-tmp", as_yes},
	{"PrivateNetwork", "private-network", as_yes},
	{"PrivateDevices", "private-dev", as_yes},
	{"PrivateIPC", "private-ipc", as_yes},
	{"PrivatePIDs", "private-pid", as_yes},
	{"ProtectHostname", "private-uts", as_yes},
	{"ProtectProc", "protect-proc", as_words},
	{"ProcSubset", "proc-subset", as_words},
	{"LockPersonality", "lock-personality", as_yes},
	{"RestrictSUIDSGID", "restrict-suid-sgid", as_yes},
	{"MemoryDenyWriteExecute", "deny-write-execute", as_yes},
	{"PrivateUsers", "private-users", as_private_users},
	{"ProtectClock", "", as_no_capability},
	{"ProtectKernelLogs", "", as_no_capability},
	{"ProtectKernelModules", "", as_no_capability},
	{"RestrictRealtime", "", as_no_capability},
	{"RuntimeDirectoryMode", "", as_mode},
	{"RestrictNamespaces", "namespaces", as_namespaces},
	{"RestrictAddressFamilies", "address-families", as_families},
};

/* Looked at elsewhere here, or about other things than the program: systemd's own order of boot,
 * its journal, what is the case here anyway. Of names with `*` all that begin so. */
static const char *const passed_over[] = {
	"User",
	"Group",
	"SupplementaryGroups",
	"Exec*",
	"Type",
	"PIDFile",
	"RemainAfterExit",
	"Timeout*",
	"StartLimit*",
	"NoNewPrivileges",
	"CapabilityBoundingSet",
	"AmbientCapabilities",
	"ProtectSystem",
	"ProtectHome",
	"ReadWrite*",
	"ReadOnly*",
	"Inaccessible*",
	"ProtectKernelTunables",
	"ProtectControlGroups",
	"Documentation",
	"Before",
	"DefaultDependencies",
	"SourcePath",
	"RefuseManual*",
	"OnFailureJobMode",
	"Syslog*",
	"NotifyAccess",
	"SendSIGKILL",
	"IgnoreSIGPIPE",
	"GuessMainPID",
	"Slice",
	"KeyringMode",
	"SystemCallArchitectures",
	"SystemCallErrorNumber",
	"PrivateMounts",
	"RuntimeDirectoryPreserve",
	"StateDirectoryMode",
	"CacheDirectoryMode",
	"LogsDirectoryMode",
	"ConfigurationDirectoryMode",
	"RemoveIPC",
	"RestartSteps",
	"Requires*For",
	"CollectMode",
	"BusName",
	"ReloadPropagatedFrom",
};

/* Why, where that helps. */
static const struct {
	const char *key, *why;
} reasons[] = {
	{"SystemCallFilter", "`supervisor learn` writes a list for seccomp here"},
	{"KillMode", "all that it started is ended with it here"},
	{"StateDirectory", "make it once below /var/lib, its user's"},
	{"CacheDirectory", "make it once below /var/cache, its user's"},
	{"LogsDirectory", "make it once below /var/log, its user's"},
	{"ConfigurationDirectory", "make it once below /etc"},
	{"DynamicUser", "make a user for it, and name that as `user`"},
	{"StandardOutput", "it goes to the log here: supervisor log"},
	{"StandardError", "it goes to the log here: supervisor log"},
	{"Sockets", "`listen` names the sockets here"},
	{"RestartPreventExitStatus", "`success-exit` with `restart = on-failure` may do"},
};

static bool is_named(const char *pattern, const char *key)
{
	const size_t length = strcspn(pattern, "*");

	return pattern[length] ? strncmp(pattern, key, length) == 0 : strcmp(pattern, key) == 0;
}

/* Keys whose lines add up: each in one line, or each for itself. */
static const char *const joined[] = {
	"AmbientCapabilities", "CapabilityBoundingSet",	  "Environment",
	"PassEnvironment",     "RestrictAddressFamilies", "RuntimeDirectory",
	"StateDirectory",      "SuccessExitStatus",	  "SupplementaryGroups"};
static const char *const repeated[] = {"After", "ConditionPathExists", "EnvironmentFile",
				       "Requires", "Wants"};

static bool is_last(const struct unit *unit, const struct unit_line *line)
{
	return STR_IS_IN(line->key, repeated) || unit_value(unit, line->key) == line->value;
}

static void import_line(struct import *import, const struct unit_line *line)
{
	const char *why = "no key does that here";

	if (strcmp(line->section, "Install") == 0 || strncmp(line->key, "X-", 2) == 0 ||
	    !is_last(&import->unit, line))
		return;
	for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
		if (!is_named(rules[i].key, line->key))
			continue;
		if (rules[i].convert)
			rules[i].convert(import, line, rules[i].ours);
		return;
	}
	for (size_t i = 0; i < sizeof(passed_over) / sizeof(passed_over[0]); i++)
		if (is_named(passed_over[i], line->key))
			return;
	for (size_t i = 0; i < sizeof(reasons) / sizeof(reasons[0]); i++)
		if (strcmp(reasons[i].key, line->key) == 0)
			why = reasons[i].why;
	import_leave(import, line, "%s", why);
}

/* ---- what several settings say together ---- */

static void write_kind(struct import *import, bool oneshot)
{
	const struct unit *unit = &import->unit;
	const char *type = unit_value(unit, "Type"), *pid_file = unit_value(unit, "PIDFile");
	const struct unit_line line = {"Service", "Type", type ? type : "simple", 0};

	if (oneshot)
		fputs("kind = oneshot\n", import->out);
	else if (type && strncmp(type, "notify", 6) == 0)
		fputs("ready = notify\n", import->out);
	else if (type && strcmp(type, "forking") == 0 && pid_file)
		fprintf(import->out, "ready = pid-file %s%s\n", *pid_file == '/' ? "" : "/run/",
			strncmp(pid_file, "/var/run/", 9) == 0 ? pid_file + 4 : pid_file);
	else if (type && strcmp(type, "forking") == 0)
		import_leave(import, &line,
			     "have it stay in the foreground, or write a file for "
			     "`ready = pid-file`");
	else if (type && strcmp(type, "dbus") == 0)
		import_leave(import, &line, "it counts as ready as soon as it runs");
}

/* Ours are shorter, and a database that is killed while it writes is a bad start. */
static void write_timeouts(struct import *import, bool oneshot)
{
	const struct unit *unit = &import->unit;
	const char *both = unit_value(unit, "TimeoutSec"),
		   *start = unit_value(unit, "TimeoutStartSec");
	const char *stop = unit_value(unit, "TimeoutStopSec"),
		   *most = oneshot ? "0" : SYSTEMD_TIMEOUT;
	const struct unit_line line = {"Service", "TimeoutSec", both ? both : "", 0};

	write_duration(import, &line, "start-timeout", start ? start : both ? both : most);
	write_duration(import, &line, "stop-timeout", stop ? stop : both ? both : SYSTEMD_TIMEOUT);
}

static void write_restart_limit(struct import *import)
{
	const struct unit *unit = &import->unit;
	const char *burst = unit_value(unit, "StartLimitBurst");
	const char *interval = unit_value(unit, "StartLimitIntervalSec");
	const double us = microseconds(interval ? interval : "10s");

	if ((!burst && !interval) || us <= 0 || us > DAY_US)
		return;
	const long count = burst ? atol(burst) : 5;
	fprintf(import->out, "restart-limit = %ld %lds\n",
		count < 1    ? 1
		: count > 16 ? 16
			     : count,
		(long)(us / 1e6) + 1);
}

/* `-` before a path is what ours do anyway, `+` means nothing without a root. */
static void write_paths(struct import *import, const char *key, const char *begin,
			const char *const names[2])
{
	bool any = *begin != '\0';
	struct words words;

	if (any)
		fprintf(import->out, "%s = %s", key, begin);
	for (size_t i = 0; i < import->unit.count; i++) {
		const struct unit_line *line = &import->unit.line[i];
		if ((strcmp(line->key, names[0]) != 0 && strcmp(line->key, names[1]) != 0) ||
		    !unit_words(import->unit.arena, line->value, &words))
			continue;
		for (size_t j = 0; j < words.count; j++) {
			if (!any)
				fprintf(import->out, "%s =", key);
			any = true;
			for (size_t n = strlen(words.word[j]); n > 1 && words.word[j][n - 1] == '/';
			     n--)
				words.word[j][n - 1] = '\0';
			import_word(import,
				    import_text(import, line,
						words.word[j] + strspn(words.word[j], "-+")));
		}
	}
	if (any)
		putc('\n', import->out);
}

/* Where it keeps things: systemd makes these directories, and lets it write there. */
static void write_state(struct import *import, bool strict, char own[1024])
{
	static const char *const kept[][2] = {{"StateDirectory", "/var/lib"},
					      {"CacheDirectory", "/var/cache"},
					      {"LogsDirectory", "/var/log"}};
	struct words words;
	size_t used = 0;

	own[0] = '\0';
	for (size_t i = 0; i < 3; i++) {
		const char *value = unit_value(&import->unit, kept[i][0]);
		if (!value || !unit_words(import->unit.arena, value, &words))
			continue;
		for (size_t j = 0; j < words.count && strict && used < 1024; j++)
			used += (size_t)snprintf(own + used, 1024 - used, "%s%s/%s",
						 used ? " " : "", kept[i][1], words.word[j]);
	}
}

static void write_files(struct import *import)
{
	char own[1024];
	const struct unit *unit = &import->unit;
	const char *system = unit_value(unit, "ProtectSystem"),
		   *home = unit_value(unit, "ProtectHome");
	const bool strict = system && strcmp(system, "strict") == 0;
	const bool full = system && strcmp(system, "full") == 0;
	const bool home_only_read = home && strcmp(home, "read-only") == 0;
	char read_only[160];

	snprintf(read_only, sizeof(read_only), "%s%s%s%s%s",
		 full || unit_yes(unit, "ProtectSystem") ? "/usr /boot " : "", full ? "/etc " : "",
		 home_only_read ? "/home /root " : "",
		 unit_yes(unit, "ProtectKernelTunables") && !strict ? "/proc/sys /sys " : "",
		 unit_yes(unit, "ProtectControlGroups") && !strict ? "/sys/fs/cgroup " : "");
	if (*read_only)
		read_only[strlen(read_only) - 1] = '\0';
	if (strict)
		fputs("read-only-root = yes\n", import->out);
	write_paths(import, "read-only", read_only,
		    (const char *const[]){"ReadOnlyPaths", "ReadOnlyDirectories"});
	write_state(import, strict, own);
	if (strict)
		write_paths(import, "writable", own,
			    (const char *const[]){"ReadWritePaths", "ReadWriteDirectories"});
	write_paths(import, "hidden",
		    home && !home_only_read && strcmp(home, "no") != 0 ? "/home /root" : "",
		    (const char *const[]){"InaccessiblePaths", "InaccessibleDirectories"});
}

/* A list of capabilities as ours; false: it is turned round. */
static bool write_capabilities(struct import *import, const char *list)
{
	struct words words;

	if (list[0] == '~' || !unit_words(import->unit.arena, list, &words))
		return false;
	fputs("capabilities =", import->out);
	for (size_t i = 0; i < words.count; i++) {
		char *name = words.word[i] + (strncasecmp(words.word[i], "cap_", 4) == 0 ? 4 : 0);
		for (char *c = name; *c; c++)
			*c = (char)tolower((unsigned char)*c);
		import_word(import, name);
	}
	putc('\n', import->out);
	return true;
}

/* Who runs it; a group alone is root's. */
static void write_user(struct import *import)
{
	static const char *const keys[][2] = {
		{"User", "user"}, {"Group", "group"}, {"SupplementaryGroups", "groups"}};
	const struct unit *unit = &import->unit;

	if (!unit_value(unit, "User") && unit_value(unit, "Group"))
		fputs("user = root\n", import->out);
	for (size_t i = 0; i < 3; i++) {
		const char *value = unit_value(unit, keys[i][0]);
		const struct unit_line line = {"Service", keys[i][0], value, 0};
		if (value && (unit_value(unit, "User") == NULL || !import_is_root(unit) ||
			      strcmp(unit_value(unit, "User"), "root") == 0))
			as_words(import, &line, keys[i][1]);
	}
}

/* Under systemd root may do everything unless its unit says otherwise; here nothing. */
static void write_rights(struct import *import)
{
	const struct unit *unit = &import->unit;
	const char *most = unit_value(unit, "CapabilityBoundingSet");
	const char *given = unit_value(unit, "AmbientCapabilities");
	const bool root = import_is_root(unit);

	if (!root && given)
		write_capabilities(import, given);
	else if (root && most && write_capabilities(import, most))
		fputs("securebits = none\n", import->out);
	else if (root)
		fputs("# as under systemd; `supervisor learn` tells which it needs\n"
		      "capabilities = all\n",
		      import->out);
	if (!unit_yes(unit, "NoNewPrivileges"))
		fputs("no-new-privileges = no\n", import->out);
}

bool import_unit(struct import *import)
{
	for (size_t i = 0; i < sizeof(joined) / sizeof(joined[0]); i++)
		unit_join(&import->unit, joined[i]);
	const struct unit *unit = &import->unit;
	const char *type = unit_value(unit, "Type"), *description = unit_value(unit, "Description");
	const struct unit_line line = {"Unit", "Description", description ? description : "", 0};
	const bool oneshot =
		(type && strcmp(type, "oneshot") == 0) ||
		(unit_yes(unit, "RemainAfterExit") && !(type && strcmp(type, "forking") == 0));

	if (description)
		fprintf(import->out, "description = %s\n", import_text(import, &line, description));
	write_kind(import, oneshot);
	if (!import_commands(import, oneshot)) {
		config_report_add(import->left, unit->file, 0,
				  "found no ExecStart, expected the unit of a service");
		return false;
	}
	if (waits_for_network(unit))
		fputs("after = network\n", import->out);
	if (!unit_value(unit, "Restart"))
		fputs("restart = never\n", import->out);
	write_timeouts(import, oneshot);
	write_restart_limit(import);
	for (size_t i = 0; i < unit->count; i++)
		import_line(import, &unit->line[i]);
	write_user(import);
	write_files(import);
	write_rights(import);
	return true;
}
