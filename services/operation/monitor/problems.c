#include "services/operation/monitor/problems.h"

#include <string.h>
#include <sys/param.h>

#include "src/base/str.h"
#include "src/site/site.h"
#include "src/syntax/lines.h"

#define SOON_S	      10
#define SETTLED_S     60  /* longer than a takeover and what follows it */
#define MAINTENANCE_S 600 /* longer than a reboot or an upgrade of one node */
#define LINES_MAX     500 /* of one kind in one report */
#define ITEMS_MAX     (5 * CLUSTER_SHARES_MAX)
#define KIND_LETTERS  "abcdefghijklmnopqrstuvwxyz-/"
#define KIND_MAX      40
#define HOST_LETTERS  SMALL_ALPHANUMERIC ".-"

#define SET(field, ...) text_format(field, sizeof(field), __VA_ARGS__)

static bool is_data(const struct control_member *member)
{
	return strcmp(member->view.role, "data") == 0;
}

static bool data_node_says(const struct view *view, const struct report *report, const char *word)
{
	for (size_t i = 0; i < view->members; i++)
		if (is_data(&view->member[i]) && report_has(&report[i], "replication ", word))
			return true;
	return false;
}

bool problems_replicated(const struct view *view, const struct report *report)
{
	for (size_t i = 0; i < view->members; i++)
		if (is_data(&view->member[i]) && !view_is_up(&view->member[i]))
			return false;
	return data_node_says(view, report, "whole") && !data_node_says(view, report, "partial");
}

/* Returns whether it has one. */
static bool find_of_node(const struct problem_search *search, const struct control_member *member,
			 bool one_copy)
{
	const struct member_said *said = &member->view.said;
	struct problem problem = {.after_s = said->state == MEMBER_DEAD ? SOON_S : MAINTENANCE_S,
				  .calm_s = SOON_S};
	const char *state = "Its disk is being synchronised.";

	one_copy &= is_data(member);
	SET(problem.title, "%s is out of service", member->view.name);
	if (said->state == MEMBER_LEFT)
		state = "It has shut down.";
	else if (!view_is_up(member))
		state = "It does not respond. Start its machine, or read its console.";
	else if (member_drains(said) != DRAIN_OFF)
		state = "It is drained.";
	else if (!said->ready)
		state = "It runs, but is not ready.";
	else if (!one_copy || !search->is_open || !search->is_open(search->owner, problem.title))
		return false;
	SET(problem.text, "%s%s", state, one_copy ? " The data has only one current copy." : "");
	search->found(search->owner, &problem);
	return true;
}

static bool names(const char *text, const char *site)
{
	for (const char *at = text; (at = strstr(at, site)); at++)
		if ((at == text || !strchr(HOST_LETTERS, at[-1])) &&
		    strspn(at, HOST_LETTERS) == strlen(site))
			return true;
	return false;
}

/* Several nodes raise these for one cause. */
static bool is_shared(const char *kind)
{
	static const char *const shared[] = {"backup",	    "certificate", "damaged", "database",
					     "floating-ip", "full",	   "mail",    "nameserver",
					     "nearly-full", "notify",	   "quota",   "syslog",
					     "tunnel",	    "updates"};

	return STR_IS_IN(kind, shared);
}

/* Whether this alarm, or the failure of this service, stops the sites. See client/commands/health.py. */
static bool is_outage(const struct view *view, const char *node, const char *name)
{
	static const char *const vital[] = {
		"full",	    "read-only", "recovery", "stuck", "database/down", "database/disk-full",
		"address@", "lighttpd",	 "mariadb@", "nfsd@", "nginx",	       "ocfs2",
		"serve@"};
	const size_t length = strcspn(name, "@") + 1;
	bool holds = false;

	for (size_t i = 0; i < view->leases; i++)
		holds |= strcmp(view->lease[i].holder, node) == 0;
	for (size_t i = 0; holds && i < sizeof(vital) / sizeof(*vital); i++)
		if (strncmp(name, vital[i], length) == 0)
			return true;
	return false;
}

/* `site` may be NULL. `kind` may have a second word. */
static void find_in_item(const struct problem_search *search, const char *node, bool current,
			 const char *kind, const struct cluster_share *site, const char *text)
{
	struct problem problem = {
		.after_s = SETTLED_S, .calm_s = site ? MAINTENANCE_S : SETTLED_S, .reported = true};
	const int length = (int)MIN(strspn(kind, KIND_LETTERS), KIND_MAX);
	char word[STATE_ALARM_BYTES];
	const bool own = !site && !is_shared(view_alarm_kind(kind, word));

	SET(problem.title, "alarm %.*s %s %s", length, kind, site ? "of" : "on",
	    site  ? site->name
	    : own ? node
		  : "the cluster");
	SET(problem.text, "%s: %s", node, text);
	problem.outage = !site && is_outage(search->view, node, kind);
	/* A node's own trouble does not end with its death. */
	if (current || (own && search->is_open && search->is_open(search->owner, problem.title)))
		search->found(search->owner, &problem);
}

/* An alarm without items is one problem for each site that it names. */
static void find_in_alarm(const struct problem_search *search, const char *node, bool current,
			  const char *alarm)
{
	char kind[STATE_ALARM_BYTES];
	bool named = false;

	view_alarm_kind(alarm, kind);
	for (size_t i = 0; i < search->cluster->share_count; i++) {
		if (!names(alarm, search->cluster->share[i].name))
			continue;
		named = true;
		find_in_item(search, node, current, kind, &search->cluster->share[i], alarm);
	}
	if (!named)
		find_in_item(search, node, current, kind, NULL, alarm);
}

static void find_in_items(const struct problem_search *search, const char *node,
			  const struct report *report)
{
	char line[TEXT_LINE_BYTES], said[PROBLEM_TEXT_BYTES], word[STATE_ALARM_BYTES];
	const char *at = report->text;

	for (int i = 0; i < ITEMS_MAX && text_next(&at, "item ", line); i++) {
		char *site = text_split(line), *text = text_split(site);
		SET(said, "%s: %s", view_alarm_kind(line, word), text);
		find_in_item(search, node, report->current, line,
			     cluster_find_share(search->cluster, site), said);
	}
}

static void find_in_report(const struct problem_search *search, const struct control_member *member,
			   const struct report *report)
{
	struct problem problem = {.after_s = SETTLED_S, .calm_s = SETTLED_S, .reported = true};
	const char *node = member->view.name, *at = report->text;
	char line[TEXT_LINE_BYTES];

	for (int i = 0; i < LINES_MAX && text_next(&at, "alarm ", line); i++)
		if (strncmp(line, "- ", 2) != 0)
			find_in_alarm(search, node, report->current, text_split(line));
	find_in_items(search, node, report);
	/* Gossip has one word, also from hosts and older releases. */
	if (!report->current && view_is_up(member) && *member_alarm_word(&member->view.said, line))
		find_in_alarm(search, node, true, line);
	at = report->text;
	for (int i = 0; i < LINES_MAX && report->current && text_next(&at, "failed ", line); i++) {
		SET(problem.text, "%s: %s", node, text_split(line));
		SET(problem.title, "service %.*s fails", (int)strspn(line, ALPHANUMERIC ".-_@"),
		    line);
		problem.outage = is_outage(search->view, node, line);
		search->found(search->owner, &problem);
	}
}

size_t problem_group(const char *title)
{
	const char *of = strstr(title, " of "), *at = strchr(title, '@');

	if (of && strncmp(title, "alarm ", strlen("alarm ")) == 0)
		return (size_t)(of - title);
	return at ? (size_t)(at + 1 - title) : 0;
}

const char *problem_site(const char *title, char name[NAME_BYTES])
{
	const char *site = title + problem_group(title);

	site += *site == ' ' ? strlen(" of ") : 0;
	snprintf(name, NAME_BYTES, "%.*s", (int)strcspn(site, " "), site);
	return name;
}

void problems_find(const struct problem_search *search)
{
	const struct view *view = search->view;
	const bool one_copy = data_node_says(view, search->report, "partial");
	struct problem problem = {.after_s = SETTLED_S, .calm_s = SOON_S, .outage = true};
	bool data_is_out = false;

	for (size_t i = 0; i < view->leases; i++) {
		if (view->lease[i].holder[0])
			continue;
		SET(problem.title, "no node holds the address %s", view->lease[i].name);
		SET(problem.text, "%s", view->lease[i].why);
		search->found(search->owner, &problem);
	}
	for (size_t i = 0; i < view->members; i++)
		if (find_of_node(search, &view->member[i], one_copy))
			data_is_out |= is_data(&view->member[i]);
	problem.outage = false;
	SET(problem.title, "the data has only one current copy");
	SET(problem.text, "`supervisor fence` shows the state of both disks.");
	if (one_copy &&
	    (!data_is_out || (search->is_open && search->is_open(search->owner, problem.title))))
		search->found(search->owner, &problem);
	for (size_t i = 0; i < view->members; i++)
		find_in_report(search, &view->member[i], &search->report[i]);
}
