/*
 * Worker `@notify`, on data and web nodes. It needs neither the storage nor a majority.
 *
 *  1. One node is the sender. The others copy its ledger from its report, and can continue.
 *  2. The sender stays until it dies or a message fails. Then the first standby takes over.
 *  3. Data nodes come before web nodes, and replace a sender that is a web node.
 *  4. A node that starts listens first. One that has failed rests, so that another can try.
 *
 * Each part of a split cluster gets a sender: two messages are better than none.
 */
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <sys/prctl.h>

#include "services/sites/mail/feature.h"
#include "services/operation/notify/feature.h"
#include "services/operation/notify/message.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/worker/metrics.h"

#define LOOK_MS	     2000
#define REST_MS	     20000
#define HEARTBEAT_MS 60000
#define REPORTED     "notify: "
#define TOLD	     "told "
#define SERIAL	     "serial "
#define CLAIM_MS     6000 /* for two nodes that took over at once to hear of each other */

struct notifier {
	struct worker_context context;
	char *password;
	struct view view;
	struct ledger ledger;
	bool sends;
	uint64_t rest_until_ms, claimed_ms, heartbeat_ms;
	uint64_t serial;  /* of the ledger: counts the deliveries */
	unsigned failing; /* a bit for each target */
};

static size_t rank(const struct view *view, size_t index)
{
	return strcmp(view->member[index].view.role, "data") == 0 ? index
								  : CLUSTER_NODES_MAX + index;
}

static bool is_other_notifier(const struct control_member *member)
{
	return !member->self &&
	       (strcmp(member->view.role, "data") == 0 || strcmp(member->view.role, "web") == 0);
}

static void adopt(struct notifier *n, const struct report *report, uint64_t least_serial)
{
	const char *at = report->text;
	char serial[TEXT_LINE_BYTES];

	if (!text_next(&at, REPORTED SERIAL, serial) || strtoull(serial, NULL, 10) < least_serial)
		return;
	n->serial = strtoull(serial, NULL, 10);
	ledger_adopt(&n->ledger, REPORTED TOLD, report->text);
}

/* The best rank among the other nodes that say this; SIZE_MAX: none does. */
static size_t best_other(const struct view *view, const struct report *report, const char *word)
{
	size_t best = SIZE_MAX;

	for (size_t i = 0; i < view->members; i++) {
		if (is_other_notifier(&view->member[i]) && rank(view, i) < best &&
		    report_has(&report[i], REPORTED, word))
			best = rank(view, i);
	}
	return best;
}

static void choose_sender(struct notifier *n, const struct report *report, bool able)
{
	const size_t own = rank(&n->view, n->context.self->id - 1U);
	const size_t sender = best_other(&n->view, report, "sender");
	const bool vacant =
		sender == SIZE_MAX || (own < CLUSTER_NODES_MAX && sender >= CLUSTER_NODES_MAX);

	if (!n->sends && sender != SIZE_MAX)
		adopt(n, &report[sender % CLUSTER_NODES_MAX], 0);
	/*
	 * The sender may have reached some targets before it failed at another. One that is being
	 * replaced may have sent a last message.
	 */
	const bool between =
		n->sends ? loop_now_ms() - n->claimed_ms < CLAIM_MS : sender == SIZE_MAX;
	for (size_t i = 0; between && i < n->view.members; i++)
		if (is_other_notifier(&n->view.member[i]) && report[i].current)
			adopt(n, &report[i], n->serial + 1);
	n->sends = able && (n->sends ? own < sender
				     : vacant && own < best_other(&n->view, report, "standby"));
}

static bool has_news(const struct ledger *ledger, size_t target)
{
	for (size_t i = 0; i < ledger->count; i++)
		if (ledger_news(ledger, i, target) != NEWS_NONE)
			return true;
	return false;
}

static void publish(const struct notifier *n, bool able)
{
	FILE *to = metrics_begin();

	fprintf(to, "# %s\n# " SERIAL "%lu\n",
		n->sends ? "sender"
		: able	 ? "standby"
			 : "resting",
		n->serial);
	ledger_print(&n->ledger, "# " TOLD, to);
	metrics_publish();
}

/* False: a message has failed. */
static bool deliver(struct notifier *n)
{
	const struct cluster *cluster = n->context.cluster;
	const struct words *targets = &notify_settings(cluster)->targets;
	unsigned failing = 0;

	for (size_t i = 0; i < targets->count; i++) {
		/* Web nodes have no password. */
		if (!has_news(&n->ledger, i) || (!notify_is_url(targets->word[i]) &&
						 mail_relay(cluster)->user && !*n->password))
			continue;
		n->serial += n->sends;
		if (!n->sends)
			failing |= n->failing & 1U << i;
		else if (message_send(&n->context, &n->ledger, i, n->password))
			ledger_delivered(&n->ledger, i);
		else
			failing |= 1U << i;
	}
	if (failing != n->failing)
		worker_alarm(failing ? "notify: a message cannot be delivered; see `log notify`"
				     : "",
			     false);
	n->failing = failing;
	return !n->sends || !failing;
}

/* Each data node does this, so that a recipient's failure does not look like the cluster's end. */
static void send_heartbeat(struct notifier *n)
{
	const char *url = notify_settings(n->context.cluster)->heartbeat;

	if (!url || loop_now_ms() < n->heartbeat_ms || strcmp(n->context.self->role, "data") != 0)
		return;
	for (size_t i = 0; i < n->view.leases; i++)
		if (!n->view.lease[i].holder[0])
			return;
	n->heartbeat_ms = loop_now_ms() + HEARTBEAT_MS;
	if (!message_request(url, NULL))
		log_warnx("the heartbeat has failed");
}

static void run_round(struct notifier *n)
{
	bool able = loop_now_ms() >= n->rest_until_ms;
	const bool sent_before = n->sends;

	if (!view_load(&n->view, NULL, VIEW_MEMBERS | VIEW_LEASES) ||
	    n->view.members != n->context.cluster->node_count)
		return;
	const struct report *report = reports_load(&n->view);
	ledger_advance(&n->ledger, loop_now_ms());
	choose_sender(n, report, able);
	problems_find(&(struct problem_search){n->context.cluster, &n->view, report, ledger_note,
					       ledger_is_open, &n->ledger});
	if (n->sends && !sent_before)
		n->claimed_ms = loop_now_ms();
	if ((!n->sends || loop_now_ms() - n->claimed_ms >= CLAIM_MS) && !deliver(n)) {
		n->sends = able = false;
		n->rest_until_ms = loop_now_ms() + REST_MS;
	}
	if (n->sends != sent_before)
		worker_status(n->sends ? "sends the cluster's messages" : "stands by");
	publish(n, able);
	send_heartbeat(n);
}

int notify_worker(int argc, char **argv)
{
	static struct notifier n;
	const char *password = getenv("MAIL_PASSWORD"), *directory = metrics_directory();

	(void)argc;
	(void)argv;
	n.password = allocated(strdup(password ? password : ""));
	/* curl inherits neither the secret nor a capability. */
	unsetenv("MAIL_PASSWORD");
	prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0);
	worker_load(&n.context);
	const int signals = worker_signals();
	if (signals < 0 || !directory)
		fatalx("expected METRICS_FILE in the environment");
	signal(SIGPIPE, SIG_IGN);
	ledger_advance(&n.ledger, loop_now_ms());
	ledger_adopt(&n.ledger, "# " TOLD,
		     text_read(&n.view.arena, REPORT_BYTES, NULL, "%s/node", directory));
	n.rest_until_ms = loop_now_ms() + REST_MS;
	const bool has_curl = access(MESSAGE_CURL, X_OK) == 0;
	worker_status(has_curl ? "stands by" : "does nothing: this image has no curl");
	worker_ready();
	while (worker_wait(&n.context, signals, has_curl ? LOOK_MS : -1) != WORKER_STOP)
		if (has_curl)
			run_round(&n);
	return 0;
}
