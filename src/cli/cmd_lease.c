/* supervisor lease [--json]; supervisor lease move NAME [NODE] */
#include <stdio.h>
#include <string.h>

#include "src/base/json.h"
#include "src/cli/client.h"
#include "src/cli/commands.h"

struct printer {
	bool json, first, open; /* open: a lease's nodes follow */
	bool line;
	char why[CONTROL_TEXT_BYTES];
};

static void close_lease(struct printer *p)
{
	if (p->open && p->json) {
		json_close(&p->first, '}');
		json_close(&p->first, '}');
	} else if (p->open) {
		printf("%s%s\n", p->why[0] ? "  " : "", p->why);
	}
	p->open = p->line = false;
}

static void print_lease(struct printer *p, const struct control_lease *l)
{
	const char *holder = l->holder[0] ? l->holder : "-";

	if (p->first)
		printf("%-16s %-18s %-12s %-12s %s\n", "LEASE", "ADDRESS", "HOLDER", "PREFERRED",
		       "NODES");
	p->first = false;
	printf("%-16s %-18s %s%-12s%s %-12s", l->name, l->address,
	       client_colour(l->holder[0] ? "held" : "failed"), holder, client_colour_end(),
	       l->prefer);
	snprintf(p->why, sizeof(p->why), "%s", l->why);
}

static void json_lease(struct printer *p, const struct control_lease *l)
{
	json_open(&p->first, NULL, '{');
	json_string(&p->first, "name", l->name);
	json_string(&p->first, "address", l->address);
	json_string(&p->first, "address6", l->address6);
	json_string(&p->first, "role", l->role);
	json_string(&p->first, "prefer", l->prefer);
	json_string(&p->first, "holder", l->holder);
	json_number(&p->first, "left_ms", (int64_t)l->left_ms);
	json_string(&p->first, "state", l->state);
	json_bool(&p->first, "held", l->held);
	json_bool(&p->first, "eligible", l->eligible);
	json_bool(&p->first, "in_use", l->in_use);
	json_string(&p->first, "heir", l->heir);
	json_number(&p->first, "failback_ms", l->failback_ms);
	json_number(&p->first, "hold_ms", l->hold_ms);
	json_string(&p->first, "why", l->why);
	json_open(&p->first, "nodes", '{');
}

static void each(void *owner, const struct control_record *record)
{
	struct printer *p = owner;

	if (record->type == CONTROL_LEASE_RECORD || record->type == CONTROL_END)
		close_lease(p);
	if (record->type == CONTROL_LEASE_RECORD) {
		if (p->json)
			json_lease(p, &record->lease);
		else
			print_lease(p, &record->lease);
		p->open = true;
	} else if (record->type == CONTROL_VOICE_RECORD && p->json) {
		json_string(&p->first, record->voice.name, record->voice.what);
	} else if (record->type == CONTROL_VOICE_RECORD) {
		printf(" %s:%s", record->voice.name, record->voice.what);
	}
}

static int list(const struct client_options *options)
{
	struct control_request request = {.verb = CONTROL_LEASE};
	struct printer printer = {.json = options->json, .first = true};

	return client_list(options, &request, each, &printer, &printer.first, NULL, 0);
}

int cmd_lease(int argc, char **argv)
{
	struct client_options options;
	struct control_request request = {.verb = CONTROL_MOVE};

	if (client_options(argc, argv, 0, 3, &options) < 0)
		return EXIT_USAGE;
	if (options.arguments == 0)
		return list(&options);
	if (strcmp(options.argument[0], "move") != 0 || options.arguments < 2)
		return usage_error(argv[0], "found %s, expected move and a lease",
				   options.argument[0]);
	if (options.arguments == 3 && client_node(&request, options.argument[2]) < 0)
		return EXIT_NO;
	snprintf(request.name, sizeof(request.name), "%s", options.argument[1]);
	return client_follow(&options, &request);
}
