#include "src/clusterfile/site_files.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "src/syntax/lines.h"

#define MARK   "\n\n#: " /* client/commands/one_node.py writes it too */
#define FOLDER "sites/"

bool site_file_is(const char *name)
{
	return fnmatch(FOLDER "*.conf", name, FNM_PATHNAME | FNM_PERIOD) == 0 &&
	       !strchr(name, '\n');
}

void site_file_print(FILE *to, const char *name, const char *text, size_t size)
{
	fprintf(to, MARK "%s\n", name);
	fwrite(text, 1, size, to);
}

static void note_time(const char *path, time_t *changed)
{
	struct stat st;

	if (stat(path, &st) == 0 && st.st_mtime > *changed)
		*changed = st.st_mtime;
}

bool site_files_print(FILE *to, const char *directory, time_t *changed,
		      struct config_report *report)
{
	const size_t before = report->seen;
	struct dirent **entry = NULL;
	struct arena arena = {0};
	char path[PATH_MAX], name[sizeof(FOLDER) + NAME_MAX];

	snprintf(path, sizeof(path), "%s/" FOLDER, directory);
	note_time(path, changed);
	const int count = scandir(path, &entry, NULL, alphasort);
	if (count < 0 && errno != ENOENT && errno != ENOTDIR)
		config_report_add(report, path, 0, "cannot be read: %s", strerror(errno));
	for (int i = 0; i < count; i++) {
		struct file_text file = {0};
		snprintf(name, sizeof(name), FOLDER "%s", entry[i]->d_name);
		snprintf(path, sizeof(path), "%s/%s", directory, name);
		free(entry[i]);
		if (!site_file_is(name))
			continue;
		const int error = file_read(&arena, path, &file);
		if (error)
			config_report_add(report, path, 0, "cannot be read: %s", strerror(error));
		else
			site_file_print(to, name, file.text, file.size);
		note_time(path, changed);
	}
	free((void *)entry);
	arena_free(&arena);
	return report->seen == before;
}

/* The name in the next mark from `at` on; NULL: there is none. */
static const char *next_name(const char *at, const char *end)
{
	at = memmem(at, (size_t)(end - at), MARK FOLDER, strlen(MARK FOLDER));
	return at ? at + strlen(MARK) : NULL;
}

static const char *line_end(const char *at, const char *end)
{
	const char *newline = memchr(at, '\n', (size_t)(end - at));

	return newline ? newline : end;
}

/* Such a key would change the site of the file before. */
static bool begins_with_key(const char *name, const char *end)
{
	for (const char *at = line_end(name, end); at < end && *at != '['; at++) {
		if (*at == '#' || *at == ';')
			at = line_end(at, end) - 1;
		else if (strchr(ALPHANUMERIC, *at))
			return true;
	}
	return false;
}

static void add_origin(char finding[CONFIG_FINDING_BYTES], long number, const char *text,
		       const char *end)
{
	const char *name = NULL, *next = next_name(text, end);
	const size_t used = strlen(finding);
	int within = 0;

	for (const char *at = text; number-- > 1 && at < end; within++) {
		at = line_end(at, end);
		if (next && next < at) {
			name = next;
			next = next_name(at, end);
			within = 0;
		}
		at += at < end;
	}
	if (name)
		snprintf(finding + used, CONFIG_FINDING_BYTES - used, " (%.*s:%d)",
			 (int)(line_end(name, end) - name), name, within);
}

void site_files_explain(const char *file, const char *text, size_t size, size_t first,
			struct config_report *report)
{
	const char *end = text + size;

	for (size_t i = first; i < report->count && i < CONFIG_FINDINGS_MAX; i++)
		if (strlen(report->finding[i]) > strlen(file))
			add_origin(report->finding[i],
				   strtol(report->finding[i] + strlen(file) + 1, NULL, 10), text,
				   end);
	for (const char *name = text; (name = next_name(name, end));)
		if (begins_with_key(name, end))
			config_report_add(report, file, 0,
					  "%.*s: found a key first, expected [site NAME]",
					  (int)(line_end(name, end) - name), name);
}
