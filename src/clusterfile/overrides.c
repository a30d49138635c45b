#include "src/clusterfile/overrides.h"

#include <string.h>

#include "src/clusterfile/sections.h"
#include "src/syntax/file.h"

#define SERVICE ".service"

enum finding { BUILT_IN, LACKING, PRESENT };

/* Where an override of FEATURE/FILE would be. A service file may be in any folder. */
static const char *override_path(const struct loader *loader, const char *need)
{
	const char *name = strchr(need, '/') + 1, *ending = strstr(name, SERVICE ":");

	if (!ending)
		return arena_printf(loader->scratch, "%s/services/%.*s", loader->directory,
				    (int)strcspn(need, ":"), need);
	const struct source_file *file =
		source_file_by_name(&loader->services, name, (size_t)(ending - name));
	return file && !file->built_in ? file->shown : NULL;
}

static bool has_outside_comments(const char *file, const char *text)
{
	for (const char *at = file; (at = strstr(at, text)); at++) {
		const char *newline = memrchr(file, '\n', (size_t)(at - file));
		const char *line = newline ? newline + 1 : file;
		line += strspn(line, " \t");
		if (*line != '#' && *line != ';' && strncmp(line, "--", 2) != 0)
			return true;
	}
	return false;
}

/* A file that cannot be read is reported when its service is compiled. */
static enum finding look_for(const struct loader *loader, const char *need)
{
	const char *path = override_path(loader, need);
	struct file_text file;

	if (!path || file_read(loader->scratch, path, &file) != 0)
		return BUILT_IN;
	return has_outside_comments(file.text, strchr(need, ':') + 1) ? PRESENT : LACKING;
}

static bool is_broken(const struct loader *loader, const struct override_rule *rule)
{
	if (look_for(loader, rule->needs[0]) != LACKING)
		return false;
	for (size_t i = 1; i < OVERRIDE_CHOICES && rule->needs[i]; i++)
		if (look_for(loader, rule->needs[i]) == PRESENT)
			return false;
	return !rule->only_if || rule->only_if(loader->node.cluster);
}

static void report_keys(const struct loader *loader, const struct override_rule *rule)
{
	char *rest = arena_strndup(loader->scratch, rule->keys, strlen(rule->keys));

	for (const char *key = NULL; (key = strsep(&rest, " "));) {
		const char *user = cluster_key_user(loader->node.cluster, key);
		if (user)
			config_report_add(loader->report, override_path(loader, rule->needs[0]), 0,
					  "found no \"%s\", expected it for the key %s of %s. Copy "
					  "the built-in file again, or remove the key",
					  strchr(rule->needs[0], ':') + 1, key, user);
	}
}

void overrides_check(struct loader *loader)
{
	for (const struct feature *const *feature = features; *feature; feature++)
		for (const struct override_rule *rule = (*feature)->override_rules;
		     rule && rule->keys; rule++)
			if (is_broken(loader, rule))
				report_keys(loader, rule);
}
