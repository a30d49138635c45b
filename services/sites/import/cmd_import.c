/* supervisor import FILE: prints a systemd unit as a service file. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/sites/import/feature.h"
#include "services/sites/import/import.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/client.h"
#include "src/syntax/file.h"

static void print_json(const char *text, const struct config_report *left)
{
	bool first = true;

	json_open(&first, NULL, '{');
	json_string(&first, "service", text);
	json_open(&first, "left", '[');
	for (size_t i = 0; i < left->count && i < CONFIG_FINDINGS_MAX; i++)
		json_string(&first, NULL, left->finding[i]);
	json_close(&first, ']');
	json_close(&first, '}');
}

/* The file also names what was left out, for its later readers. */
static void print(const char *text, const struct config_report *left)
{
	fputs(text, stdout);
	if (left->count == 0)
		return;
	puts("\n# not taken over:");
	for (size_t i = 0; i < left->count && i < CONFIG_FINDINGS_MAX; i++)
		printf("# %s\n", left->finding[i]);
	log_info("not everything was taken over: what is missing stands at the end of the file");
}

static bool import_service(struct arena *arena, const char *path, struct config_report *left,
			   FILE *out)
{
	static struct import import;
	const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
	struct file_text file;

	errno = file_read(arena, path, &file);
	if (errno)
		fatal("%s", path);
	import = (struct import){.unit = {.arena = arena, .file = path},
				 .name = arena_strndup(arena, name, strcspn(name, ".@")),
				 .out = out,
				 .left = left};
	if (!import.name)
		fatal("import");
	return unit_read(&import.unit, left, file.text, file.size) && import_unit(&import);
}

int cmd_import(int argc, char **argv)
{
	static struct config_report left;
	struct client_options options;
	struct arena arena = {0};
	char *text = nullptr;
	size_t bytes = 0;

	if (client_options(argc, argv, 1, 1, &options) < 0)
		return EXIT_USAGE;
	FILE *out = open_memstream(&text, &bytes);
	if (!out)
		fatal("import");
	const bool good = import_service(&arena, options.argument[0], &left, out);
	if (fclose(out) != 0)
		fatal("import");
	if (!good)
		log_warnx("%s", left.latest);
	else if (options.json)
		print_json(text, &left);
	else
		print(text, &left);
	free(text);
	arena_free(&arena);
	return good ? EXIT_FINE : EXIT_NO;
}
