#include "services/php/versions/version.h"

#include <stdlib.h>
#include <string.h>

#include "src/base/arena.h"
#include "src/base/embedded.h"
#include "src/base/log.h"

#define FOLDER	     "image/php/"
#define VERSIONS_MAX 16

/* The image builder reads the other lines. */
static bool read_line(struct arena *arena, char *line, struct php_version *version)
{
	char *rest = NULL;
	const char *key = strtok_r(line, " \t", &rest);

	if (!key)
		return true;
	if (strcmp(key, "default") == 0)
		version->is_default = true;
	else if (strcmp(key, "support-ends") == 0)
		version->support_ends = strtok_r(NULL, " \t", &rest);
	else if (strcmp(key, "settings") == 0 || strcmp(key, "optional") == 0)
		for (char *name = NULL; (name = strtok_r(NULL, " \t", &rest));)
			if (!words_add(arena, *key == 's' ? &version->settings : &version->optional,
				       name))
				return false;
	return true;
}

static bool read_file(const struct embedded_file *file, struct php_version *version)
{
	static struct arena arena;
	char *text = arena_printf(&arena, "%s", file->text);

	version->number = file->name + strlen(FOLDER);
	while (text)
		if (!read_line(&arena, strsep(&text, "\n"), version))
			return false;
	return version->support_ends;
}

static size_t read_files(struct php_version versions[VERSIONS_MAX])
{
	size_t count = 0;

	for (size_t i = 0; i < embedded_file_count; i++) {
		const struct embedded_file *file = &embedded_files[i];
		if (strncmp(file->name, FOLDER, strlen(FOLDER)) != 0)
			continue;
		if (count == VERSIONS_MAX || !read_file(file, &versions[count++])) {
			log_warnx("%s: out of memory, or no line \"support-ends\"", file->shown);
			exit(1);
		}
	}
	return count;
}

const struct php_version *php_version_at(size_t index)
{
	static struct php_version versions[VERSIONS_MAX];
	static size_t count;

	if (count == 0)
		count = read_files(versions);
	return index < count ? &versions[index] : NULL;
}

const struct php_version *php_version_default(void)
{
	size_t i = 0;

	while (php_version_at(i + 1) && !php_version_at(i)->is_default)
		i++;
	return php_version_at(i);
}
