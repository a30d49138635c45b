/* Finds configuration files in places where the compiler does not look. */
#include <dirent.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/affix.h"
#include "src/compile/check.h"

/* Where a file of that name is looked for; NULL: it is nobody's business. */
static const char *home(const char *name)
{
	return ends_with(name, ".service")   ? "services/ or services/ANY/"
	       : ends_with(name, ".profile") ? "profiles/"
	       : strcmp(name, "cluster.conf") == 0 || strcmp(name, "node.conf") == 0
		       ? "the directory itself"
		       : NULL;
}

static bool at_home(const char *name, const char *folder, int depth)
{
	if (ends_with(name, ".service"))
		return strncmp(folder, "services", 8) == 0 && depth <= 2;
	if (ends_with(name, ".profile"))
		return strcmp(folder, "profiles") == 0 && depth == 1;
	return depth == 0;
}

/* `folder`: below the directory, "" at first. Returns how many files have a place here. */
static size_t look_into(struct arena *arena, struct config_report *report, const char *directory,
			const char *folder, int depth)
{
	const char *path = arena_printf(arena, "%s%s%s", directory, *folder ? "/" : "", folder);
	struct dirent **entry;
	int count = path && depth <= 4 ? scandir(path, &entry, NULL, alphasort) : 0;
	size_t known = 0;

	for (int i = 0; i < count; i++) {
		const char *name = entry[i]->d_name, *where = home(name);
		if (name[0] == '.')
			;
		else if (where && at_home(name, folder, depth))
			known++;
		else if (where)
			config_report_add(report, path, 0,
					  "found %s, where nobody looks for it, expected it in %s",
					  name, where);
		else if (entry[i]->d_type == DT_DIR)
			known += look_into(
				arena, report, directory,
				arena_printf(arena, "%s%s%s", folder, *folder ? "/" : "", name),
				depth + 1);
		free(entry[i]);
	}
	if (count > 0)
		free(entry);
	return known;
}

void check_places(const char *directory, bool given, struct config_report *report)
{
	struct arena arena = {0};
	size_t before = report->seen;

	if (look_into(&arena, report, directory, "", 0) == 0 && given && report->seen == before)
		config_report_add(report, directory, 0,
				  "found no cluster.conf, no services/*.service and no "
				  "profiles/*.profile, expected one of them");
	arena_free(&arena);
}
