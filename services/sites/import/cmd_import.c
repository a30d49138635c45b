/*
 * supervisor import FILE|DIR: what another program's file says as lines of ours, on standard
 * output. A unit of systemd becomes a service's file. A .htaccess, or all those of a site's
 * directory, become the lines of a site's section.
 */
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "services/sites/import/feature.h"
#include "services/sites/import/htaccess.h"
#include "services/sites/import/import.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/client.h"
#include "src/syntax/file.h"
#include "src/syntax/lines.h"

static void print_json(const char *what, const char *text, const struct words *left)
{
	bool first = true;

	json_open(&first, NULL, '{');
	json_string(&first, what, text);
	json_open(&first, "left", '[');
	for (size_t i = 0; i < left->count; i++)
		json_string(&first, NULL, left->word[i]);
	json_close(&first, ']');
	json_close(&first, '}');
}

/* What was left out stands in the file, too, for whoever reads that later. */
static void print(const char *text, const struct words *left)
{
	fputs(text, stdout);
	if (left->count > 0)
		puts("\n# not taken over:");
	for (size_t i = 0; i < left->count; i++)
		printf("# %s\n", left->word[i]);
	if (left->count > 0)
		log_info("not everything was taken over: what is missing stands at the end of the "
			 "file");
}

static void append(struct arena *arena, struct words *words, char *word)
{
	if (!words_add(arena, words, word))
		fatal("import");
}

static bool import_service(struct arena *arena, const char *path, struct words *left, FILE *out)
{
	static struct import import;
	static struct config_report report;
	const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
	struct file_text file;

	errno = file_read(arena, path, &file);
	if (errno)
		fatal("%s", path);
	import = (struct import){.unit = {.arena = arena, .file = path},
				 .name = arena_strndup(arena, name, strcspn(name, ".@")),
				 .out = out,
				 .left = &report};
	if (!import.name)
		fatal("import");
	if (!unit_read(&import.unit, &report, file.text, file.size) || !import_unit(&import)) {
		log_warnx("%s", report.latest);
		return false;
	}
	for (size_t i = 0; i < report.count && i < CONFIG_FINDINGS_MAX; i++)
		append(arena, left, report.finding[i]);
	return true;
}

static bool import_file(struct htaccess *site, const char *path)
{
	struct file_text file;

	errno = file_read(site->arena, path, &file);
	if (errno)
		fatal("%s", path);
	if (htaccess_import(site, path, NULL, file.text, file.size))
		return true;
	log_warnx("%s", site->notes.word[0]);
	return false;
}

/* Imports the folder's file, and adds its subfolders to `folders`. Links to folders are not
 * followed: guards count for a link's target too. */
static void import_folder(struct htaccess *site, const char *top, const char *folder,
			  struct words *folders)
{
	const char *directory = arena_printf(site->arena, "%s%s", top, folder);
	const char *path = arena_printf(site->arena, "%s%s/.htaccess", top, folder);
	struct dirent **entries = NULL;
	struct file_text file;

	if (!directory || !path)
		fatal("import");
	const int error = file_read(site->arena, path, &file);
	if (error == 0)
		htaccess_import(site, path, folder, file.text, file.size);
	else if (error != ENOENT)
		htaccess_unreadable(site, path, strerror(error));
	const int count = scandir(directory, &entries, NULL, alphasort);
	if (count < 0)
		htaccess_unreadable(site, directory, strerror(errno));
	for (int i = 0; i < count; i++) {
		const char *name = entries[i]->d_name;
		char below[PATH_MAX + NAME_MAX + 2];
		struct stat status;
		snprintf(below, sizeof(below), "%s/%s", directory, name);
		/* No other name that begins with a dot is served. */
		if (name[0] != '.' || strcmp(name, ".well-known") == 0) {
			if (lstat(below, &status) < 0)
				htaccess_unreadable(site, below, strerror(errno));
			else if (S_ISDIR(status.st_mode))
				append(site->arena, folders,
				       arena_printf(site->arena, "%s/%s", folder, name));
		}
		free(entries[i]);
	}
	free((void *)entries);
}

static void import_directory(struct htaccess *site, const char *path)
{
	char *top = arena_strndup(site->arena, path, strlen(path));
	struct words folders = {0};

	if (!top)
		fatal("import");
	for (size_t length = strlen(top); length > 1 && top[length - 1] == '/';)
		top[--length] = '\0';
	import_folder(site, top, "", &folders);
	for (size_t i = 0; i < folders.count; i++)
		import_folder(site, top, folders.word[i], &folders);
}

int cmd_import(int argc, char **argv)
{
	struct client_options options;
	struct arena arena = {0};
	struct htaccess site = {.arena = &arena};
	struct stat status;
	char *text = NULL;
	size_t bytes = 0;
	bool good = true;

	if (client_options(argc, argv, 1, 1, &options) < 0)
		return EXIT_USAGE;
	const char *path = options.argument[0];
	const bool directory = stat(path, &status) == 0 && S_ISDIR(status.st_mode);
	const bool is_site = directory || htaccess_is(path);
	FILE *out = open_memstream(&text, &bytes);
	if (!out)
		fatal("import");
	if (directory)
		import_directory(&site, path);
	else
		good = is_site ? import_file(&site, path)
			       : import_service(&arena, path, &site.notes, out);
	for (size_t i = 0; i < site.lines.count; i++)
		fprintf(out, "%s\n", site.lines.word[i]);
	if (fclose(out) != 0)
		fatal("import");
	if (good && options.json)
		print_json(is_site ? "site" : "service", text, &site.notes);
	else if (good)
		print(text, &site.notes);
	if (good && site.lost > 0)
		log_warnx("these lines serve requests that Apache refuses: see NOT ENFORCED");
	const bool inexact = is_site && (site.notes.count > 0 || site.lost > 0);
	if (good && inexact)
		log_warnx("the translation is not exact: give the site `htaccess = yes` instead");
	free(text);
	arena_free(&arena);
	return good && !inexact ? EXIT_FINE : EXIT_NO;
}
