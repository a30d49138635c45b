#include "services/operation/examine/site_path.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/sites/share-files/upload.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/percent.h"
#include "src/base/tree.h"
#include "src/cli/verbs.h"
#include "src/site/quarantine.h"

/* The options are parsed for all rows of a verb at once. */
static const char *foreign_option(const struct client_options *options, const char *action)
{
	if (options->since && strcmp(action, "list") != 0)
		return "--since";
	if (options->listed && strcmp(action, "tar") != 0)
		return "--listed";
	return options->as_of && strcmp(action, "diff") != 0 ? "--as-of" : NULL;
}

bool site_path_options(int argc, char **argv, const char *action, int least, int most,
		       struct client_options *options, char site[NAME_BYTES])
{
	if (client_options(argc, argv, 2 + least, 2 + most, options) < 0)
		return false;
	if (strcmp(options->argument[0], action) != 0)
		return !usage_error(argv[0], "found %s, expected list, diff, cat, tar or delete",
				    options->argument[0]);
	if (foreign_option(options, action))
		return !usage_error(argv[0], "found %s, which `files %s` does not take",
				    foreign_option(options, action), action);
	return site_name(options->argument[1], site) ||
	       !usage_error(argv[0], "found \"%s\", expected the name of a site",
			    options->argument[1]);
}

bool site_path_parse(const char *word, char *path, size_t bytes)
{
	if (percent_decode(word + (*word == '/'), path, bytes)) {
		const size_t length = strlen(path);
		if (length > 1 && path[length - 1] == '/')
			path[length - 1] = '\0';
		if (*word && (length == 0 || upload_path_valid(path)))
			return true;
	}
	return !usage_error("files", "found \"%.200s\", expected a path as `files list` prints it",
			    word);
}

char *site_path_show(const char *path)
{
	const size_t bytes = PERCENT_BYTES(strlen(path));
	char *word = allocated(malloc(1 + bytes));

	*word = '/';
	percent_encode(path, word + 1, bytes);
	return word;
}

char *site_path_join(const char *directory, const char *name)
{
	char *path = NULL;

	if (asprintf(&path, "%s%s%s", directory, *directory ? "/" : "", name) < 0)
		fatal("name a file");
	return path;
}

int site_path_open(const char *site, const char *path, const char **name)
{
	char part[PATH_MAX];

	if (quarantine_has(site))
		fatalx("%s is in quarantine: its files could crash this node; restore it instead",
		       site);
	snprintf(part, sizeof(part), "/data/%s", site);
	int fd = tree_open(AT_FDCWD, part);
	if (fd < 0)
		fatal("open %s, the site's directory on a data node", part);
	*name = *path ? path : ".";
	for (const char *end = NULL; fd >= 0 && (end = strchr(*name, '/')); *name = end + 1) {
		snprintf(part, sizeof(part), "%.*s", (int)(end - *name), *name);
		fd = fd_close(fd, tree_open(fd, part));
	}
	if (fd < 0 || !tree_has(fd, *name))
		fatal("find %s in %s", site_path_show(path), site);
	return fd;
}
