/* `supervisor scrub`: lists the damaged files, and passes requests to the service (findings.h). */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "services/storage/scrub/feature.h"
#include "services/storage/scrub/findings.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/cli/client.h"
#include "src/cli/confirm.h"
#include "src/worker/text.h"
#include "src/worker/worker.h"

#define DATA "/data"

struct listing {
	const char *only; /* NULL: all */
	bool json, first;
	unsigned long count;
};

static int print_damage(void *owner, int fd, const char *name, int depth)
{
	static struct damage damage;
	struct listing *listing = owner;
	char text[PATH_MAX];
	unsigned long shown = 0;

	(void)fd;
	(void)depth;
	if ((listing->only && strcmp(name, listing->only) != 0) || !findings_read(name, &damage))
		return 0;
	listing->count += damage.count;
	if (listing->json) {
		json_open(&listing->first, NULL, '{');
		json_string(&listing->first, "site", name);
		json_number(&listing->first, "count", (int64_t)damage.count);
		json_open(&listing->first, "paths", '[');
	}
	for (const char *path = NULL; (path = damage_next(&damage, path)); shown++) {
		text_format(text, sizeof(text), "%s", path);
		if (listing->json)
			json_string(&listing->first, NULL, text);
		else
			printf("%s %s\n", name, text);
	}
	if (listing->json) {
		json_close(&listing->first, ']');
		json_close(&listing->first, '}');
	} else if (shown < damage.count) {
		printf("%s (%lu more)\n", name, damage.count - shown);
	}
	return 0;
}

static int list(const char *only, bool json)
{
	struct listing listing = {.only = only, .json = json, .first = true};

	if (json)
		json_open(&listing.first, NULL, '[');
	if (tree_walk_below(AT_FDCWD, SCRUB_DAMAGED, 0, &listing, print_damage) < 0 &&
	    errno != ENOENT)
		fatal("read " DATA "/" SCRUB_DAMAGED);
	if (json)
		json_close(&listing.first, ']');
	else if (listing.count == 0)
		puts("no damaged file is known");
	else
		puts("Replace each with `restore SITE --path=PATH`. Without a backup, run `scrub "
		     "remove "
		     "SITE`.\nWhat belongs to no site, or has no path, needs `cluster repair`.");
	return listing.count ? EXIT_NO : EXIT_FINE;
}

static int request(const struct client_options *options, const char *kind)
{
	struct worker_context context;
	char name[NAME_BYTES];

	worker_load(&context);
	const struct cluster_share *site = site_name(options->argument[1], name)
						   ? cluster_find_share(context.cluster, name)
						   : NULL;
	if (!site) {
		log_warnx("found \"%s\", expected the name of a site", options->argument[1]);
		return EXIT_NO;
	}
	if (strcmp(kind, SCRUB_REMOVE) == 0 && !options->yes &&
	    !confirm("Remove its damaged files, and all that is in its damaged directories?",
		     "nothing was removed", "--yes removes them"))
		return EXIT_NO;
	if (!findings_request(site->name, kind))
		return EXIT_NO;
	log_info("waiting for the node that serves %s", site->name);
	while (tree_has(AT_FDCWD, findings_path(SCRUB_REQUESTS, site->name))) {
		/* The working directory must not keep the filesystem from being unmounted. */
		if (chdir("/") < 0 || sleep(1) != 0 || chdir(DATA "/" SCRUB_FOLDER "/..") < 0)
			fatalx("this node has unmounted the filesystem; the request stays");
	}
	return list(site->name, options->json);
}

int cmd_scrub(int argc, char **argv)
{
	struct client_options options;

	if (client_options(argc, argv, 0, 2, &options) < 0)
		return EXIT_USAGE;
	const char *action = options.arguments == 2 ? options.argument[0] : "";
	if (options.arguments > 0 && strcmp(action, "now") != 0 && strcmp(action, "remove") != 0)
		return usage_error(argv[0], "found %s, expected now SITE or remove SITE",
				   options.argument[0]);
	if (chdir(DATA "/lost+found/..") < 0) {
		log_warnx("found no filesystem on " DATA
			  ", expected a data node that is not drained");
		return EXIT_NO;
	}
	if (options.arguments == 0)
		return list(NULL, options.json);
	return request(&options, strcmp(action, "now") == 0 ? SCRUB_CHECK : SCRUB_REMOVE);
}
