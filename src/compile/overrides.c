#include "src/compile/overrides.h"

#include <dirent.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/affix.h"
#include "src/base/embedded.h"
#include "src/syntax/file.h"

#define HASH_BYTES crypto_generichash_BYTES_MIN
#define HASH_SHOWN 12 /* hexadecimal digits */

/* A service file counts in any folder, and a template only in that of its feature. */
static const struct embedded_file *replaced_by(const char *name)
{
	const char *file = strrchr(name, '/');

	if (!starts_with(name, "services/"))
		return nullptr;
	for (size_t i = 0; i < embedded_file_count; i++) {
		const char *own = embedded_files[i].name;
		if (ends_with(name, ".service") ? strcmp(strrchr(own, '/'), file) == 0
						: strcmp(own, name) == 0)
			return &embedded_files[i];
	}
	return nullptr;
}

/* Without empty lines and those that begin with "#": a new comment outdates no override. */
static void hash_text(const char *text, char hex[2 * HASH_BYTES + 1])
{
	crypto_generichash_state state;
	uint8_t hash[HASH_BYTES];

	crypto_generichash_init(&state, nullptr, 0, sizeof(hash));
	for (size_t length = 0; *text; text += length) {
		length = strcspn(text, "\n");
		length += text[length] == '\n';
		if (*text != '\n' && *text != '#')
			crypto_generichash_update(&state, (const uint8_t *)text, length);
	}
	crypto_generichash_final(&state, hash, sizeof(hash));
	sodium_bin2hex(hex, 2 * HASH_BYTES + 1, hash, sizeof(hash));
	hex[HASH_SHOWN] = '\0';
}

void override_check(struct config_report *report, const char *shown, const char *name,
		    const char *text, size_t size)
{
	const struct embedded_file *built_in = replaced_by(name);
	char hash[2 * HASH_BYTES + 1];

	if (!built_in)
		return;
	hash_text(built_in->text, hash);
	if (!memmem(text, size, hash, HASH_SHOWN))
		config_report_add(report, shown, 0,
				  "stale override: it may lack guards of this release. Take over "
				  "the changes of the built-in file, then add the comment "
				  "\"based on %s\"; or remove the file",
				  hash);
}

/* `name` is a file, or a folder with files at most `depth` levels below it. */
static void check_entry(struct config_report *report, const char *directory, const char *name,
			int depth)
{
	struct arena arena = {0};
	const char *path = name ? arena_printf(&arena, "%s/%s", directory, name) : nullptr;
	struct dirent **entry = nullptr;
	struct file_text file;

	if (!path)
		config_report_add(report, directory, 0, "out of memory");
	else if (file_read(&arena, path, &file) == 0)
		override_check(report, path, name, file.text, file.size);
	const int count = path && depth > 0 ? scandir(path, &entry, nullptr, alphasort) : 0;
	for (int i = 0; i < count; i++) {
		if (entry[i]->d_name[0] != '.')
			check_entry(report, directory,
				    arena_printf(&arena, "%s/%s", name, entry[i]->d_name),
				    depth - 1);
		free(entry[i]);
	}
	free((void *)entry);
	arena_free(&arena);
}

void overrides_check(struct config_report *report, const char *directory)
{
	check_entry(report, directory, "services", 2);
}
