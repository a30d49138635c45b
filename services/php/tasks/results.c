#include "services/php/tasks/results.h"

#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "services/php/tasks/turn.h"
#include "src/base/crc32.h"
#include "src/site/served.h"

#define LINE "\n%08x "

static uint32_t key_of(const char *task)
{
	return crc32(0, (const uint8_t *)task, strlen(task));
}

void result_print(FILE *to, const char *task, const struct task_result *r)
{
	fprintf(to, LINE "%lld %lld %lld %d %d %u", key_of(task), (long long)r->known,
		(long long)r->start, (long long)r->end, r->running, r->code, r->failures);
}

static long long next_number(char **at, long long least, long long most)
{
	const long long number = strtoll(*at, at, 10);

	return MIN(MAX(number, least), most);
}

struct task_result result_find(const char *file, const char *task)
{
	struct task_result r = {0};
	char key[16], line[128];

	snprintf(key, sizeof(key), LINE, key_of(task));
	const char *found = strstr(file, key);
	if (!found)
		return r;
	found += strlen(key);
	snprintf(line, sizeof(line), "%.*s", (int)strcspn(found, "\n"), found);
	char *at = line;
	r.known = next_number(&at, 0, UINT32_MAX);
	r.start = next_number(&at, 0, UINT32_MAX);
	r.end = next_number(&at, 0, UINT32_MAX);
	r.running = next_number(&at, 0, 1);
	r.code = (int32_t)next_number(&at, RESULT_LOST, UINT8_MAX);
	r.failures = (uint32_t)next_number(&at, 0, INT32_MAX);
	return r;
}

void result_end(struct task_result *result, int32_t code, time_t now)
{
	result->running = false;
	result->end = now;
	result->code = code;
	result->failures = code == 0 ? 0 : result->failures + 1;
}

const char *result_describe(int32_t code, char text[RESULT_TEXT_BYTES])
{
	if (code == 0 || code == RESULT_LOST)
		snprintf(text, RESULT_TEXT_BYTES, code ? "with its node or its service" : "well");
	else
		snprintf(text, RESULT_TEXT_BYTES, code < 0 ? "by signal %d" : "with exit code %d",
			 abs(code));
	return text;
}

const char *results_read(const char *data, const char *site)
{
	static char text[RESULTS_BYTES];
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s/" TURN_FILE, data, site);
	text[served_read(AT_FDCWD, path, text, sizeof(text) - 1)] = '\0';
	return text;
}
