/* supervisor members [--stats] [--json]; supervisor members --watch [--json] [--exec PROGRAM] */
#include <arpa/inet.h>
#include <errno.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "src/base/clock.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/client.h"
#include "src/cli/commands.h"
#include "src/config/cluster.h"

struct printer {
	bool json, first;
	bool stats;
	const char *program; /* --exec */
	bool stale;
	uint64_t stale_ms;
	/* --watch: of each member, the first event that its printed state does not contain. */
	struct {
		char name[NAME_BYTES];
		uint64_t number;
	} seen[CLUSTER_NODES_MAX];
};

static const char *shown_state(const struct control_member *m)
{
	const struct member_said *said = &m->view.said;

	return m->view.revoked	? "revoked"
	       : said->conflict ? member_conflict_name(said->conflict)
				: member_state_name(said->state);
}

static const char *shown_address(const struct control_member *m)
{
	static char text[INET_ADDRSTRLEN];

	return inet_ntop(AF_INET, &m->view.address, text, sizeof(text)) ? text : "";
}

static const char *shown_tags(const struct control_member *m)
{
	static char text[MEMBERSHIP_TAGS_MAX + 1];

	snprintf(text, sizeof(text), "%.*s", m->view.said.tags_bytes, m->view.said.tags);
	return text;
}

static const char *shown_rtt(uint32_t us, char text[24])
{
	if (us)
		snprintf(text, 24, "%u.%02ums", us / 1000, us % 1000 / 10);
	else
		snprintf(text, 24, "-");
	return text;
}

/* ---- tables ---- */

static void print_member(const struct control_member *m)
{
	char since[16], rtt[24], services[24] = "-";
	const char *state = shown_state(m), *tags = shown_tags(m);
	const struct member_said *said = &m->view.said;

	if (said->services)
		snprintf(services, sizeof(services), "%u/%u", said->services_ready, said->services);
	printf("%-16s %-8s %-16s %s%-9s%s %-6s %8s %9s %8s%s%s%s\n", m->view.name, m->view.role,
	       shown_address(m), client_colour(state), state, client_colour_end(),
	       said->ready ? "ready" : "-", client_duration(m->since_ms, since, sizeof(since)),
	       services, shown_rtt(m->view.way.rtt_us, rtt), m->self ? "  (this node)" : "",
	       tags[0] ? "  " : "", tags);
	if (m->alarm[0])
		printf("    ALARM: %s\n", m->alarm);
}

static void print_gossip(const struct control_gossip *g)
{
	const struct gossip_progress *p = &g->progress;
	char since[16];

	printf("gossip: %s for %s; local health %u (0 best), %llu periods, %llu of them late; "
	       "memory %slocked, %s\n",
	       g->running ? "running" : "stopped",
	       client_duration(g->since_ms, since, sizeof(since)), p->health,
	       (unsigned long long)p->ticks, (unsigned long long)p->late_ticks,
	       p->locked ? "" : "not ", p->realtime ? "real-time" : "not real-time");
	printf("in:  %llu packets, %llu bytes\nout: %llu packets, %llu bytes\n",
	       (unsigned long long)p->packets_in, (unsigned long long)p->bytes_in,
	       (unsigned long long)p->packets_out, (unsigned long long)p->bytes_out);
	printf("suspected %llu times, objected %llu times; %llu changes\ndropped:",
	       (unsigned long long)p->suspicions, (unsigned long long)p->objections,
	       (unsigned long long)g->changes);
	for (unsigned i = 0; i < GOSSIP_DROP_REASONS; i++)
		printf(" %s %llu", gossip_drop_name(i), (unsigned long long)p->dropped[i]);
	printf("\n\n%-16s %-9s %9s %9s %9s %7s %10s %10s %8s %8s\n", "NAME", "STATE", "RTT",
	       "LEAST", "LAST", "LOSS", "SENT", "RECEIVED", "MISSED", "VERSION");
}

static void print_peer(const struct control_member *m)
{
	const struct member_way *way = &m->view.way;
	char rtt[24], least[24], last[24];

	printf("%-16s %-9s %9s %9s %9s %4u.%u%% %10llu %10llu %8llu %8u%s\n", m->view.name,
	       shown_state(m), shown_rtt(way->rtt_us, rtt), shown_rtt(way->rtt_min_us, least),
	       shown_rtt(way->rtt_last_us, last), way->loss_permille / 10u,
	       way->loss_permille % 10u, (unsigned long long)way->sent,
	       (unsigned long long)way->received, (unsigned long long)way->missed, way->version,
	       m->self ? "  (this node)" : "");
}

/* ---- JSON ---- */

static void json_member_fields(bool *first, const struct control_member *m)
{
	const struct member_said *said = &m->view.said;
	char boot[20];

	snprintf(boot, sizeof(boot), "%016llx", (unsigned long long)said->boot_id);
	json_string(first, "name", m->view.name);
	json_string(first, "role", m->view.role);
	json_string(first, "address", shown_address(m));
	json_string(first, "state", member_state_name(said->state));
	json_bool(first, "ready", said->ready);
	json_bool(first, "self", m->self);
	json_bool(first, "revoked", m->view.revoked);
	json_string(first, "conflict", member_conflict_name(said->conflict));
	json_number(first, "services", said->services);
	json_number(first, "services_ready", said->services_ready);
	json_number(first, "services_failed", said->services_failed);
	json_number(first, "generation", said->generation);
	json_number(first, "incarnation", said->incarnation);
	json_string(first, "boot", said->boot_id ? boot : "");
	json_string(first, "tags", shown_tags(m));
}

static void json_member(struct printer *p, const struct control_member *m)
{
	const struct member_way *way = &m->view.way;

	json_open(&p->first, NULL, '{');
	json_member_fields(&p->first, m);
	json_string(&p->first, "alarm", m->alarm);
	json_bool(&p->first, "stale", m->stale);
	json_number(&p->first, "since_ms", (int64_t)m->since_ms);
	json_number(&p->first, "rtt_us", way->rtt_us);
	if (p->stats) {
		json_number(&p->first, "rtt_min_us", way->rtt_min_us);
		json_number(&p->first, "rtt_last_us", way->rtt_last_us);
		json_number(&p->first, "loss_permille", way->loss_permille);
		json_number(&p->first, "sent", (int64_t)way->sent);
		json_number(&p->first, "received", (int64_t)way->received);
		json_number(&p->first, "missed", (int64_t)way->missed);
		json_number(&p->first, "version", way->version);
		json_bool(&p->first, "session", way->session);
	}
	json_close(&p->first, '}');
}

static void json_gossip(struct printer *p, const struct control_gossip *g)
{
	const struct gossip_progress *progress = &g->progress;

	json_open(&p->first, NULL, '{');
	json_bool(&p->first, "running", g->running);
	json_number(&p->first, "since_ms", (int64_t)g->since_ms);
	json_number(&p->first, "health", progress->health);
	json_bool(&p->first, "locked", progress->locked);
	json_bool(&p->first, "realtime", progress->realtime);
	json_number(&p->first, "ticks", (int64_t)progress->ticks);
	json_number(&p->first, "late_ticks", (int64_t)progress->late_ticks);
	json_number(&p->first, "packets_in", (int64_t)progress->packets_in);
	json_number(&p->first, "packets_out", (int64_t)progress->packets_out);
	json_number(&p->first, "bytes_in", (int64_t)progress->bytes_in);
	json_number(&p->first, "bytes_out", (int64_t)progress->bytes_out);
	json_number(&p->first, "changes", (int64_t)g->changes);
	json_number(&p->first, "suspicions", (int64_t)progress->suspicions);
	json_number(&p->first, "objections", (int64_t)progress->objections);
	json_open(&p->first, "dropped", '{');
	for (unsigned i = 0; i < GOSSIP_DROP_REASONS; i++)
		json_number(&p->first, gossip_drop_name(i), (int64_t)progress->dropped[i]);
	json_close(&p->first, '}');
	json_open(&p->first, "members", '[');
}

/* ---- events ---- */

/* RFC 3339, UTC, milliseconds. */
static void stamp(uint64_t age_ms, char text[40])
{
	char day[32];

	int64_t ms = (int64_t)clock_now_ms(CLOCK_REALTIME) - (int64_t)age_ms;
	clock_utc(day, sizeof(day), "%FT%T", (time_t)(ms / 1000));
	snprintf(text, 40, "%s.%03dZ", day, (int)(ms % 1000));
}

/* A member's first record says how it is, and contains every event before its number. */
static bool is_news(struct printer *p, const struct control_event *e)
{
	size_t i = 0;

	if (e->member.view.name[0] == '\0')
		return true;
	while (i < CLUSTER_NODES_MAX && p->seen[i].name[0] &&
	       strcmp(p->seen[i].name, e->member.view.name) != 0)
		i++;
	if (i == CLUSTER_NODES_MAX)
		return true;
	snprintf(p->seen[i].name, sizeof(p->seen[i].name), "%s", e->member.view.name);
	if (strcmp(e->what, "now") != 0)
		return e->number >= p->seen[i].number;
	p->seen[i].number = e->number;
	return true;
}

static void run_program(const char *program, const struct control_event *e)
{
	const struct control_member *m = &e->member;
	const struct member_said *said = &m->view.said;
	const struct {
		const char *name, *text;
		uint64_t number;
	} list[] = {
		{"EVENT", e->what, 0},
		{"MISSED", NULL, e->missed},
		{"MEMBER", m->view.name, 0},
		{"ROLE", m->view.role, 0},
		{"ADDRESS", shown_address(m), 0},
		{"STATE", member_state_name(said->state), 0},
		{"READY", said->ready ? "yes" : "no", 0},
		{"CONFLICT", member_conflict_name(said->conflict), 0},
		{"TAGS", shown_tags(m), 0},
		{"SELF", m->self ? "yes" : "no", 0},
		{"GENERATION", NULL, said->generation},
		{"INCARNATION", NULL, said->incarnation},
		{"SERVICES", NULL, said->services},
		{"SERVICES_READY", NULL, said->services_ready},
		{"SERVICES_FAILED", NULL, said->services_failed},
	};
	char *argv[] = {(char *)program, NULL}, number[24];
	extern char **environ;
	pid_t pid;
	int status = 0;

	for (size_t i = 0; i < sizeof(list) / sizeof(list[0]); i++) {
		snprintf(number, sizeof(number), "%llu", (unsigned long long)list[i].number);
		setenv(list[i].name, list[i].text ? list[i].text : number, 1);
	}
	int error = posix_spawn(&pid, program, NULL, NULL, argv, environ);
	if (error) {
		errno = error;
		log_warn("run %s", program);
		return;
	}
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	if (status != 0)
		log_warnx("%s failed for %s %s: %s %d", program, m->view.name, e->what,
			  WIFSIGNALED(status) ? "signal" : "exit code",
			  WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
}

static void json_event(const struct control_event *e, const char *when)
{
	bool first = true;

	json_open(&first, NULL, '{');
	json_string(&first, "event", e->what);
	json_string(&first, "time", when);
	json_number(&first, "number", (int64_t)e->number);
	json_number(&first, "missed", (int64_t)e->missed);
	if (e->member.view.name[0])
		json_member_fields(&first, &e->member);
	json_close(&first, '}');
}

static void print_event(const struct control_event *e, const char *when)
{
	const struct control_member *m = &e->member;
	const struct member_said *said = &m->view.said;
	const char *tags = shown_tags(m);

	if (e->missed)
		printf("%s missed %llu events\n", when, (unsigned long long)e->missed);
	if (m->view.name[0])
		printf("%s %-8s %-16s %s%s%s %u/%u services, life %u, statement %u%s%s%s%s\n", when,
		       e->what, m->view.name, shown_state(m), said->ready ? " ready" : "",
		       m->self ? " (this node)" : "", said->services_ready, said->services,
		       said->generation, said->incarnation, tags[0] ? ", " : "", tags,
		       m->alarm[0] ? ", ALARM: " : "", m->alarm);
}

static void on_event(struct printer *p, const struct control_event *e)
{
	char when[40];

	if (!is_news(p, e))
		return;
	stamp(e->age_ms, when);
	if (p->program) {
		run_program(p->program, e);
		return;
	}
	if (p->json)
		json_event(e, when);
	else
		print_event(e, when);
	if (fflush(stdout) != 0)
		fatal("write to stdout"); /* whoever read it is gone */
}

/* ---- all ---- */

static void on_gossip(struct printer *p, const struct control_gossip *g)
{
	p->stale = !g->running;
	p->stale_ms = g->since_ms;
	if (!p->stats)
		return;
	if (p->json)
		json_gossip(p, g);
	else
		print_gossip(g);
}

static void on_member(struct printer *p, const struct control_member *m)
{
	if (p->json) {
		json_member(p, m);
		return;
	}
	if (p->stats) {
		print_peer(m);
		return;
	}
	if (p->first)
		printf("%-16s %-8s %-16s %-9s %-6s %8s %9s %8s\n", "NAME", "ROLE", "ADDRESS",
		       "STATE", "READY", "SINCE", "SERVICES", "RTT");
	p->first = false;
	print_member(m);
}

static void each(void *owner, const struct control_record *record)
{
	struct printer *p = owner;

	if (record->type == CONTROL_GOSSIP_RECORD)
		on_gossip(p, &record->gossip);
	else if (record->type == CONTROL_MEMBER_RECORD)
		on_member(p, &record->member);
	else if (record->type == CONTROL_EVENT_RECORD)
		on_event(p, &record->event);
}

static int list(const struct client_options *options, struct printer *p)
{
	struct control_request request = {.verb = CONTROL_MEMBERS};
	char since[16];

	int code = p->stats ? client_call(options, &request, each, p, NULL, 0)
			    : client_list(options, &request, each, p, &p->first, NULL, 0);
	if (p->stats && p->json && code == EXIT_FINE) {
		json_close(&p->first, ']');
		json_close(&p->first, '}');
	}
	if (p->stale)
		log_warnx("the gossip process does not run: this is as it was %s ago",
			  client_duration(p->stale_ms, since, sizeof(since)));
	return code;
}

int cmd_members(int argc, char **argv)
{
	struct client_options options;
	struct control_request request = {.verb = CONTROL_WATCH};
	static struct printer printer;

	if (client_options(argc, argv, 0, 0, &options) < 0)
		return EXIT_USAGE;
	if (options.watch ? options.stats : options.program != NULL)
		return usage_error(argv[0], "--exec goes with --watch, --stats without it");
	printer = (struct printer){.first = true,
				   .json = options.json,
				   .stats = options.stats,
				   .program = options.program};
	if (printer.program && access(printer.program, X_OK) != 0) {
		log_warn("--exec %s", printer.program);
		return EXIT_NO;
	}
	if (options.watch)
		return client_call(&options, &request, each, &printer, NULL, 0);
	return list(&options, &printer);
}
