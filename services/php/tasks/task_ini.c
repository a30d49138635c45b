#include "services/php/tasks/task_ini.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char directory[] = "/tmp/.php-settings-XXXXXX";
static char path[sizeof(directory) + sizeof("/site.ini")];

/* Quoted as PHP quotes a -d argument: a value that begins with a letter or a digit may be an
 * expression, such as E_ALL&~E_NOTICE. */
static void write_setting(FILE *file, const char *setting)
{
	const char *equals = strchr(setting, '=');

	if (!equals)
		return;
	const char *value = equals + 1;
	const bool bare = !*value || isalnum((unsigned char)*value) || strchr("\"'", *value);
	const char *quote = bare ? "" : "\"";
	fprintf(file, "%.*s%s%s%s\n", (int)(value - setting), setting, quote, value, quote);
}

int task_ini_create(char *const *arguments)
{
	const char *before = getenv("PHP_INI_SCAN_DIR");
	char directories[PATH_MAX];

	if (!mkdtemp(directory))
		return -1;
	snprintf(path, sizeof(path), "%s/site.ini", directory);
	FILE *file = fopen(path, "wxe");
	if (!file)
		return -1;
	for (; *arguments; arguments++)
		if (strncmp(*arguments, "-d", 2) == 0)
			write_setting(file, *arguments + 2);
	if (fclose(file) != 0)
		return -1;
	/* An empty element stands for PHP's own directory. */
	snprintf(directories, sizeof(directories), "%s:%s", before ? before : "", directory);
	return setenv("PHP_INI_SCAN_DIR", directories, 1);
}

void task_ini_remove(void)
{
	unlink(path);
	rmdir(directory);
}
