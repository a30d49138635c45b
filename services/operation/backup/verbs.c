/* The verbs of this feature. They check their arguments, ask the operator, and send a request. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "services/operation/backup/request.h"
#include "services/operation/backup/task.h"
#include "services/operation/examine/site_path.h"
#include "services/operation/settings/cmd_apply.h"
#include "services/operation/site/cmd_site.h"
#include "src/clusterfile/current.h"
#include "services/operation/site/site_edit.h"
#include "services/sites/database/feature.h"
#include "services/sites/share-files/upload.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/cli/answer.h"
#include "src/cli/client.h"
#include "src/cli/confirm.h"
#include "src/site/served.h"
#include "src/syntax/moment.h"

/* What belongs to the live site alone. */
#define NOT_CLONED                                                                                \
	"address user port short-name suspended names redirect cron mail mail-from seed warm-up " \
	"hsts host-root database-names backup-every moving moved-to moved-from outgoing arriving"
#define CLONE_KEYS                                                                             \
	"mail = none\noutgoing = none\nheader = X-Robots-Tag: noindex, nofollow\nsuspended = " \
	"empty\n"

static int send_request(const struct client_options *options, struct request *request)
{
	const int fd = socket_connect(REQUEST_SOCKET);
	uint8_t code = EXIT_NO;

	request->json = options->json;
	request->force = options->force;
	request->purged = options->purged;
	fflush(stdout);
	if (fd < 0 ||
	    socket_send_with(fd, request, sizeof(*request), STDOUT_FILENO) != sizeof(*request) ||
	    socket_send_with(fd, "", 1, STDERR_FILENO) != 1)
		log_warn("ask the service backup, which runs on data nodes");
	else if (socket_receive_all(fd, &code, 1) <= 0)
		log_warnx("the command was interrupted: a backup continues, and an unfinished "
			  "restore is undone");
	else if (code != EXIT_FINE || request->action != ACTION_NONE)
		answer_is_whole();
	return code;
}

/* These three return false after a usage error. */
static bool take_site(const char *verb, const char *word, char name[NAME_BYTES])
{
	return site_name(word, name) ||
	       !usage_error(verb, "found \"%s\", expected the name of a site", word);
}

static bool take_time(const char *verb, const char *word, time_t *as_of)
{
	struct moment moment = {.last = *as_of};

	if (word && (!moment_parse(word, time(NULL), &moment) || moment.last <= 0))
		return !usage_error(verb, "found \"%s\", expected " MOMENT_FORMS, word);
	*as_of = moment.last;
	return true;
}

static bool take_path(const char *word, struct request *request)
{
	const char *start = word + (strncmp(word, "./", 2) == 0 ? 2 : strspn(word, "/"));
	size_t length = strlen(start);

	while (length > 0 && start[length - 1] == '/')
		length--;
	snprintf(request->path, sizeof(request->path), "%.*s", (int)length, start);
	return length == 0 ||
	       (length < sizeof(request->path) && upload_path_valid(request->path)) ||
	       !usage_error("restore",
			    "found \"%s\", expected a path in the site, such as /wp-content", word);
}

int cmd_backup(int argc, char **argv)
{
	struct client_options options;
	struct request request = {.action = ACTION_LIST};

	if (client_options(argc, argv, 0, 2, &options) < 0 ||
	    (options.arguments == 2 && !take_site(argv[0], options.argument[1], request.site)))
		return EXIT_USAGE;
	if (options.arguments > 0 && strcmp(options.argument[0], "now") == 0)
		request.action = ACTION_NOW;
	else if (options.arguments == 2 && strcmp(options.argument[0], "prove") == 0)
		request.action = ACTION_PROVE;
	else if (options.arguments > 0 && strcmp(options.argument[0], "list") != 0)
		return usage_error(argv[0], "found %s, expected list, now or prove SITE",
				   options.argument[0]);
	return send_request(&options, &request);
}

static int discard(const struct client_options *options, struct request *request)
{
	const char *question =
		task_text("Delete what restores of %s have replaced, for ever?", request->site);

	request->action = ACTION_DISCARD;
	return options->yes || confirm(question, "nothing was deleted", "--yes deletes")
		       ? send_request(options, request)
		       : EXIT_NO;
}

int cmd_restore(int argc, char **argv)
{
	struct client_options o;
	struct request request = {.as_of = REQUEST_LATEST};

	if (client_options(argc, argv, 0, 1, &o) < 0)
		return EXIT_USAGE;
	if (o.keys == (o.arguments == 1) ||
	    o.keys + o.back + o.discard + o.database + (o.path != NULL) > 1)
		return usage_error(argv[0], "expected one of these forms");
	if ((!o.keys && !take_site(argv[0], o.argument[0], request.site)) ||
	    !take_time(argv[0], o.as_of, &request.as_of) ||
	    (o.path && !take_path(o.path, &request)))
		return EXIT_USAGE;
	if (o.discard)
		return discard(&o, &request);
	memcpy(request.source, request.site, NAME_BYTES);
	request.action = o.keys ? ACTION_KEYS : o.back ? ACTION_UNDO : ACTION_RESTORE;
	request.suspended = o.suspended;
	request.files = !o.database;
	request.database = !o.path;
	const char *question =
		o.keys ? "Replace the certificates and the SSH host key?"
		       : task_text("Replace %s of %s? The site is offline during the change.",
				   o.path	? o.path
				   : o.database ? "the database"
						: "the data",
				   request.site);
	return o.yes || confirm(question, "nothing was restored", "--yes restores")
		       ? send_request(&o, &request)
		       : EXIT_NO;
}

/* An interrupted clone has its section already. */
static const char *add_clone(struct arena *arena, const struct client_options *options,
			     const char *text)
{
	const struct cluster *cluster = current_parse(arena, "cluster.conf", text);
	char name[NAME_BYTES];

	if (!cluster || !site_name(options->argument[2], name))
		return NULL;
	const struct cluster_share *source = task_site(cluster, options->argument[1]),
				   *old = cluster_find_share(cluster, name);
	if (old && old != source && old->suspended == SITE_EMPTY)
		return text;
	if (!old && task_exists(task_text(DATA "/%s", name)))
		fatalx("a removed site %s still has its data: run `site purge` first", name);
	const char *keys = site_edit_keys(arena, text, source->section, NOT_CLONED);
	if (keys && strcasestr(keys, "X-Robots-Tag")) /* a header may be set only once */
		keys = site_edit_keys(arena, text, source->section, NOT_CLONED " header");
	const char *added = cmd_site_add(arena, cluster, text,
					 &(struct new_site){.host = options->argument[2]});
	const char *names = database_site(source)->extra.count ? "database-names = private\n" : "";
	return keys && added ? task_text("%s%s%s" CLONE_KEYS, added, keys, names) : NULL;
}

int cmd_site_clone(int argc, char **argv)
{
	struct client_options options;
	struct request request = {.action = ACTION_CLONE, .files = true, .database = true};

	if (client_options(argc, argv, 3, 3, &options) < 0 ||
	    !take_site(argv[0], options.argument[1], request.source) ||
	    !take_site(argv[0], options.argument[2], request.site) ||
	    !take_time(argv[0], options.as_of, &request.as_of))
		return EXIT_USAGE;
	if (send_request(&options, &(struct request){.action = ACTION_NONE}) != EXIT_FINE ||
	    apply_edit(&options, add_clone) != EXIT_FINE)
		return EXIT_NO;
	const int code = send_request(&options, &request);
	answer_result(code == EXIT_FINE ? "applied" : "not-ready");
	if (code != EXIT_FINE)
		log_warnx("%s stays empty and suspended: repeat the command, or remove the site",
			  request.site);
	else
		log_warnx("%s reaches nothing outside. Remove its logins to payment and mail "
			  "services, then allow that: `site set %s outgoing=all`",
			  request.site, request.site);
	return code;
}

int cmd_site_purge(int argc, char **argv)
{
	struct client_options options;
	struct request request = {.action = ACTION_PURGE};

	if (client_options(argc, argv, 2, 2, &options) < 0 ||
	    !take_site(argv[0], options.argument[1], request.site))
		return EXIT_USAGE;
	const char *question =
		task_text("Delete the files, the database and the certificates of %s for ever?",
			  request.site);
	answer_result("refused");
	if (!options.yes && !confirm(question, "nothing was deleted", "--yes deletes"))
		return EXIT_NO;
	answer_result("unknown"); /* unless the service responds */
	return send_request(&options, &request);
}

int cmd_files_diff(int argc, char **argv)
{
	struct client_options options;
	struct request request = {.action = ACTION_DIFF, .as_of = REQUEST_LATEST};

	if (!site_path_options(argc, argv, "diff", 0, 0, &options, request.site) ||
	    !take_time(argv[0], options.as_of, &request.as_of))
		return EXIT_USAGE;
	memcpy(request.source, request.site, NAME_BYTES);
	return send_request(&options, &request);
}

int cmd_files_delete(int argc, char **argv)
{
	static struct request request[CLIENT_ARGUMENTS_MAX];
	struct client_options options;
	char site[NAME_BYTES];
	int code = EXIT_FINE;

	if (!site_path_options(argc, argv, "delete", 1, CLIENT_ARGUMENTS_MAX - 2, &options, site))
		return EXIT_USAGE;
	for (int i = 2; i < options.arguments; i++) {
		request[i].action = ACTION_DELETE;
		memcpy(request[i].site, site, NAME_BYTES);
		if (!site_path_parse(options.argument[i], request[i].path, sizeof(request[i].path)))
			return EXIT_USAGE;
		if (!*request[i].path)
			return usage_error(argv[0], "found /, expected a path in the site");
	}
	if (!options.yes && !confirm(task_text("Delete this from %s for ever?", site),
				     "nothing was deleted", "--yes deletes"))
		return EXIT_NO;
	for (int i = 2; i < options.arguments; i++)
		if (send_request(&options, &request[i]) != EXIT_FINE)
			code = EXIT_NO;
	return code;
}
