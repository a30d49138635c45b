/* supervisor status [NAME...] [--json] */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/client.h"
#include "src/cli/commands.h"
#include "src/cli/names.h"
#include "src/cli/view.h"

struct printer {
	const char *run;
	bool json, first;
	bool services;		   /* the list was opened */
	const struct names *names; /* NULL: all */
	struct control_record *row;
	size_t rows;
	int width; /* of the longest name */
};

static void print_node(const struct control_node *node, const char *alarm)
{
	char up[16], boot[16];

	printf("%s%s  profile %s  up %s", node->name[0] ? node->name : "(lone node)",
	       node->stopping ? " (stopping)" : "", node->profile,
	       client_duration(node->up_ms, up, sizeof(up)));
	if (node->boot_ms)
		printf(", ready after %s", client_duration(node->boot_ms, boot, sizeof(boot)));
	printf("  %u of %u services ready\n", node->services_ready, node->services);
	if (alarm[0])
		printf("ALARM: %s\n", alarm);
	if (node->lock_down[0])
		printf("lock-down: %s\n", node->lock_down);
}

static void print_service(const struct control_service *s, const char *alarm, int width)
{
	char since[16], pid[16] = "-";

	if (s->pid)
		snprintf(pid, sizeof(pid), "%d", s->pid);
	printf("%-*s %s%-10s%s %7s %8s %6u%s%s\n", width, s->name, client_colour(s->state),
	       s->state, client_colour_end(), pid,
	       client_duration(s->since_ms, since, sizeof(since)), s->starts, s->why[0] ? "  " : "",
	       s->why);
	if (alarm[0])
		printf("%-*s ALARM: %s\n", width, "", alarm);
	if (s->denied)
		printf("%-*s denied system calls: %llu; %s\n", width, "",
		       (unsigned long long)s->denied, s->denied_last);
}

/* The longest name says how wide the first column is, so all come first. */
static void keep_row(struct printer *p, const struct control_record *record)
{
	const int width = (int)strlen(record->service.name);

	if ((p->rows & (p->rows - 1)) == 0)
		p->row = allocated(realloc(p->row, (p->rows ? 2 * p->rows : 1) * sizeof(*p->row)));
	p->row[p->rows++] = *record;
	p->width = width > p->width ? width : p->width;
}

static void print_rows(const struct printer *p)
{
	printf("\n%-*s %-10s %7s %8s %6s\n", p->width, "SERVICE", "STATE", "PID", "SINCE",
	       "STARTS");
	for (size_t i = 0; i < p->rows; i++)
		print_service(&p->row[i].service, p->row[i].alarm, p->width);
}

static void json_node(struct printer *p, const struct control_node *node, const char *alarm)
{
	json_open(&p->first, NULL, '{');
	json_string(&p->first, "node", node->name);
	json_string(&p->first, "profile", node->profile);
	json_bool(&p->first, "ready", node->ready);
	json_bool(&p->first, "stopping", node->stopping);
	json_number(&p->first, "up_ms", (int64_t)node->up_ms);
	json_number(&p->first, "boot_ms", (int64_t)node->boot_ms);
	json_number(&p->first, "services_ready", node->services_ready);
	json_number(&p->first, "services_failed", node->services_failed);
	json_string(&p->first, "alarm", alarm);
	json_string(&p->first, "lock_down", node->lock_down);
	json_open(&p->first, "services", '[');
}

static void json_alarms(struct printer *p, const char *service, const char *summary)
{
	struct arena arena = {0};
	const struct view_alarms alarms =
		*summary ? view_load_alarms(&arena, p->run, service) : (struct view_alarms){0};

	json_open(&p->first, "alarms", '[');
	for (size_t i = 0; i < alarms.count; i++) {
		json_open(&p->first, NULL, '{');
		json_string(&p->first, "kind", alarms.item[i].kind);
		json_string(&p->first, "site", alarms.item[i].site);
		json_string(&p->first, "text", alarms.item[i].text);
		json_close(&p->first, '}');
	}
	json_close(&p->first, ']');
	arena_free(&arena);
}

static void json_service(struct printer *p, const struct control_service *s, const char *alarm)
{
	static const char *const health[CONTROL_HEALTHS] = {
		[CONTROL_UNWATCHED] = "unwatched",
		[CONTROL_UNKNOWN] = "unknown",
		[CONTROL_WELL] = "well",
		[CONTROL_ILL] = "ill",
	};

	json_open(&p->first, NULL, '{');
	json_string(&p->first, "name", s->name);
	json_string(&p->first, "state", s->state);
	json_bool(&p->first, "wanted", s->wanted);
	json_number(&p->first, "pid", s->pid);
	json_number(&p->first, "since_ms", (int64_t)s->since_ms);
	json_number(&p->first, "starts", s->starts);
	json_number(&p->first, "failures", s->failures);
	json_string(&p->first, "why", s->why);
	json_string(&p->first, "health", s->health < CONTROL_HEALTHS ? health[s->health] : "?");
	json_number(&p->first, "denied", (int64_t)s->denied);
	json_string(&p->first, "denied_last", s->denied_last);
	json_number(&p->first, "check_failures", s->check_failures);
	json_string(&p->first, "check", s->check);
	json_string(&p->first, "alarm", alarm);
	json_alarms(p, s->name, alarm);
	json_close(&p->first, '}');
}

/* For people a pool comes with its members, NAME:1 and so on; scripts get what they named. */
static bool is_asked(const struct printer *p, const char *name)
{
	for (size_t i = 0; p->names && i < p->names->count; i++) {
		const char *asked = p->names->service[i].name;
		const size_t length = strlen(asked);
		if (p->names->service[i].known && strncmp(asked, name, length) == 0 &&
		    (name[length] == '\0' || (name[length] == ':' && !p->json)))
			return true;
	}
	return !p->names;
}

static void each(void *owner, const struct control_record *record)
{
	struct printer *p = owner;

	if (record->type == CONTROL_NODE_RECORD) {
		if (p->json)
			json_node(p, &record->node, record->alarm);
		else
			print_node(&record->node, record->alarm);
		p->services = true;
	} else if (record->type == CONTROL_SERVICE_RECORD && is_asked(p, record->service.name)) {
		if (p->json)
			json_service(p, &record->service, record->alarm);
		else
			keep_row(p, record);
	}
}

int cmd_status(int argc, char **argv)
{
	struct client_options options;
	struct control_request request = {.verb = CONTROL_STATUS};
	struct printer printer = {.first = true, .width = 24};
	static struct names names;
	int code = EXIT_FINE;

	if (client_options(argc, argv, 0, CLIENT_ARGUMENTS_MAX, &options) < 0)
		return EXIT_USAGE;
	if (options.cluster)
		return cmd_client(argc, argv);
	if (options.arguments)
		code = names_find(&options, options.arguments, &names);
	if (code != EXIT_FINE)
		return code;
	/* Who answers says best what is wrong with a name. */
	size_t known = 0;
	for (size_t i = 0; i < names.count; i++) {
		known += names.service[i].known;
		snprintf(request.name, sizeof(request.name), "%s", names.service[i].name);
		if (!names.service[i].known)
			code = client_call(&options, &request, NULL, NULL, NULL, 0);
	}
	if (options.arguments && known == 0)
		return code;
	request.name[0] = '\0';
	printer.names = options.arguments ? &names : NULL;
	printer.json = options.json;
	printer.run = options.run_dir;
	int answered = client_call(&options, &request, each, &printer, NULL, 0);
	code = answered > code ? answered : code;
	if (options.json && printer.services) {
		json_close(&printer.first, ']');
		json_close(&printer.first, '}');
	} else if (printer.services) {
		print_rows(&printer);
	}
	free(printer.row);
	return code;
}
