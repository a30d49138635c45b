/* supervisor reload [NAME]; supervisor reload --check [FILE]; supervisor scale POOL N|--default */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/client.h"
#include "src/cli/commands.h"
#include "src/config/config.h"

struct printer {
	bool json, first;
	const char *open; /* JSON: the list that is open */
	uint32_t kept;
	char warning[CONFIG_FINDING_BYTES];
};

/* The lists of the answer in JSON: "changes", and then "findings". */
static void open_list(struct printer *p, const char *name)
{
	if (p->open == name)
		return;
	if (p->open)
		json_close(&p->first, ']');
	json_open(&p->first, name, '[');
	p->open = name;
}

static void print_change(const struct control_change *change)
{
	if (strcmp(change->what, "refused") == 0)
		fprintf(stderr, "%s\n", change->text);
	else if (strcmp(change->what, "kept") == 0)
		printf("kept %u\n", change->number);
	else if (strcmp(change->what, "later") == 0)
		printf("%s reads cluster.conf when it starts next\n", change->text);
	else
		printf("%s %s\n", change->what, change->text);
}

static void json_change(struct printer *p, const struct control_change *change)
{
	static const char findings[] = "findings";

	if (strcmp(change->what, "kept") == 0) {
		p->kept = change->number;
	} else if (strcmp(change->what, CONTROL_WARNING) == 0) {
		snprintf(p->warning, sizeof(p->warning), "%s", change->text);
	} else if (strcmp(change->what, "refused") == 0) {
		open_list(p, findings);
		json_string(&p->first, NULL, change->text);
	} else {
		json_open(&p->first, NULL, '{');
		json_string(&p->first, "what", change->what);
		json_string(&p->first, "service", change->text);
		json_close(&p->first, '}');
	}
}

static void each(void *owner, const struct control_record *record)
{
	struct printer *p = owner;

	if (record->type != CONTROL_CHANGE_RECORD)
		return;
	if (p->json)
		json_change(p, &record->change);
	else
		print_change(&record->change);
}

static int call(const struct client_options *options, struct control_request *request)
{
	struct printer printer = {.json = options->json, .first = true};
	char said[CONTROL_TEXT_BYTES] = "";

	if (options->no_wait)
		request->flags |= CONTROL_NO_WAIT;
	if (options->json) {
		json_open(&printer.first, NULL, '{');
		open_list(&printer, "changes");
	}
	int code = client_call(options, request, each, &printer, said, sizeof(said));
	if (options->json) {
		json_close(&printer.first, ']');
		json_number(&printer.first, "kept", printer.kept);
		if (printer.warning[0])
			json_string(&printer.first, "warning", printer.warning);
		json_bool(&printer.first, "ok", code == EXIT_FINE);
		json_string(&printer.first, "text", said);
		json_close(&printer.first, '}');
	} else if (code == EXIT_FINE && said[0]) {
		puts(said);
	}
	return code;
}

/* PID 1 reads it itself, and only from where it has its other files. */
static int check_with(const struct client_options *options, struct control_request *request)
{
	const char *file = options->arguments ? options->argument[0] : "";

	if (strchr(file, '/') || strlen(file) >= sizeof(request->name) ||
	    (options->arguments && !*file)) {
		log_warnx("found \"%s\", expected the name of a file or directory beside "
			  "cluster.conf",
			  file);
		return EXIT_NO;
	}
	snprintf(request->name, sizeof(request->name), "%s", file);
	request->flags |= CONTROL_CHECK;
	return call(options, request);
}

int cmd_reload(int argc, char **argv)
{
	struct client_options options;
	struct control_request request = {.verb = CONTROL_RELOAD};

	if (client_options(argc, argv, 0, 1, &options) < 0)
		return EXIT_USAGE;
	if (options.check)
		return check_with(&options, &request);
	const char *name = options.arguments ? options.argument[0] : "";
	if (options.arguments && !*name) {
		log_warnx("no service called \"\"");
		return EXIT_NO;
	}
	if (client_name(&request, name) < 0)
		return EXIT_NO;
	return call(&options, &request);
}

int cmd_scale(int argc, char **argv)
{
	struct client_options options;
	struct control_request request = {.verb = CONTROL_SCALE};
	char *rest = NULL;

	if (client_options(argc, argv, 1, 2, &options) < 0)
		return EXIT_USAGE;
	long members = options.arguments == 2 ? strtol(options.argument[1], &rest, 10) : 0;
	if ((options.arguments == 2) == options.as_default ||
	    (rest && (*rest || members < 1 || members > POOL_MEMBERS_MAX)))
		return usage_error(argv[0],
				   "expected a number of members from 1 to %d, or --default",
				   POOL_MEMBERS_MAX);
	if (client_name(&request, options.argument[0]) < 0)
		return EXIT_NO;
	request.number = (int32_t)members;
	return call(&options, &request);
}
