/* What the supervising process keeps of the gossip process's word, what it makes of it for
 * conditions and for those who follow, and that it enforces a lease's end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/socket.h>

#include <cmocka.h>

#include "src/init/serve_members.h"
#include "src/machine/watchdog.h"

static uint32_t device_ms;
#define watchdog_timeout_ms() device_ms
#include "src/init/cluster.c"

static struct cluster cluster;
static struct config config = {.cluster = &cluster, .self = &cluster.node[0]};
static struct supervisor supervisor = {.boot_id = 1, .config = &config};
static struct cluster_state said; /* what the gossip process shows next */
static unsigned news;

static void on_news(void)
{
	news++;
}

static void make_cluster(struct cluster *made)
{
	static const char *const names[] = {"a", "b", "c"};

	memset(made, 0, sizeof(*made));
	strcpy(made->name, "demo");
	made->timers.lease = 1000;
	made->gossip_port = 1;
	made->node_count = made->voter_count = 3;
	for (size_t i = 0; i < 3; i++) {
		strcpy(made->node[i].name, names[i]);
		strcpy(made->node[i].role, i < 2 ? "data" : "web");
		made->node[i].address.address.s_addr = (uint32_t)i + 1;
		made->node[i].voter = true;
	}
	made->address_count = 2;
	strcpy(made->address[0].name, "x");
	strcpy(made->address[1].name, "y");
	for (size_t i = 0; i < 2; i++)
		strcpy(made->address[i].role, "data");
}

/* As the gossip process would show what it knows after that setup. */
static void follow_setup(void)
{
	const struct cluster_state before = said;

	cluster_state_place(&said, &before, &process.setup);
	said.head = (struct state_head){.magic = STATE_MAGIC, .kind = STATE_CLUSTER};
	said.setup = process.setup.number;
	for (size_t i = 0; i < said.lease_count; i++)
		strcpy(said.lease[i].name, process.setup.lease[i].name);
}

static int setup(void **state)
{
	(void)state;
	memset(&view, 0, sizeof(view));
	memset(&process, 0, sizeof(process));
	memset(&said, 0, sizeof(said));
	make_cluster(&cluster);
	config.secret_key[0] = 1;
	take_cluster(&supervisor);
	assert_true(process.setup.number == 1);
	view.running = true;
	follow_setup();
	cluster_on_news(on_news);
	news = 0;
	return 0;
}

static void show_state(void)
{
	static struct cluster_state sent;

	assert_true(cluster_state_valid(&said, cluster_state_bytes(&said)));
	sent = said;
	take(&supervisor, &sent);
}

/* ---- leases ---- */

static void hold(size_t lease, uint64_t until_ms)
{
	said.lease[lease].held = until_ms != 0;
	said.lease[lease].serial++;
	said.lease[lease].until_ms = until_ms;
	show_state();
}

static void a_lease_ends_by_our_own_clock(void **state)
{
	(void)state;
	const uint64_t now = loop_now_ms();

	assert_false(cluster_lease_held(cluster_lease("x")));
	hold(0, now + 300);
	assert_true(cluster_lease_held(cluster_lease("x")));
	assert_int_equal(cluster_next_ms(), now + 300);
	/* However long it says: no longer than a holder may count upon it. */
	hold(0, now + 1000000);
	assert_in_range(cluster_lease("x")->until_ms, now + process.setup.timers.lease.hold_ms,
			loop_now_ms() + process.setup.timers.lease.hold_ms);
	hold(0, now - 1);
	assert_false(cluster_lease_held(cluster_lease("x")));
	hold(0, 0);
	assert_false(cluster_lease_held(cluster_lease("x")));
	assert_null(cluster_lease("z"));
}

/* It asks for the lease anew, and is granted it, since it is of the same life. */
static void another_process_says_nothing_of_a_lease_at_first(void **state)
{
	(void)state;
	hold(0, loop_now_ms() + 300);
	said.lease[0] =
		(struct lease_view){.name = "x", .holder = GOSSIP_NONE, .heir = GOSSIP_NONE};
	show_state();
	assert_true(cluster_lease_held(cluster_lease("x")));
	hold(0, 0);
	assert_false(cluster_lease_held(cluster_lease("x")));
}

/* What follows from it is decided first: until then nothing is let go. */
static void what_was_said_is_seen_when_it_was_acted_upon(void **state)
{
	(void)state;
	hold(1, loop_now_ms() + 300);
	assert_int_equal(view.node.lease[1].seen, 0);
	cluster_show_lease(1, true, true);
	assert_int_equal(view.node.lease[1].seen, said.lease[1].serial);
}

static void leases_keep_their_names(void **state)
{
	(void)state;
	static struct cluster after;

	hold(1, loop_now_ms() + 500);
	cluster_show_lease(1, true, true);
	make_cluster(&after);
	strcpy(after.address[0].name, "y");
	strcpy(after.address[1].name, "z");
	config.cluster = &after;
	config.self = &after.node[0];
	take_cluster(&supervisor);
	assert_true(cluster_lease_held(cluster_lease("y")));
	assert_true(cluster_lease_here(cluster_lease("y"))->in_use);
	assert_false(cluster_lease_held(cluster_lease("z")));
	assert_false(cluster_lease_here(cluster_lease("z"))->in_use);
	assert_null(cluster_lease("x"));
	assert_ptr_equal(cluster_lease_address(cluster_lease("y")), &after.address[0]);
	config.cluster = &cluster;
	config.self = &cluster.node[0];
}

/* ---- members ---- */

static unsigned ready_data(const char *besides, unsigned *most)
{
	return cluster_members(&supervisor, "data", besides, most);
}

static void who_was_not_heard_of_may_be_there_at_first(void **state)
{
	(void)state;
	unsigned most;

	said.self = process.setup.self = 2;
	said.member[0].said.state = MEMBER_ALIVE; /* not ready yet: it starts, as we do */
	show_state();
	assert_int_equal(ready_data(NULL, &most), 0);
	assert_int_equal(most, 2);
	assert_int_equal(ready_data("b", &most), 0);
	assert_int_equal(most, 1);
	said.member[0].said.ready = true;
	said.member[1].said.state = MEMBER_DEAD;
	show_state();
	assert_int_equal(ready_data(NULL, &most), 1);
	assert_int_equal(most, 1);
	/* A minute later nobody is on his way any more. */
	said.member[0].said.ready = false;
	said.member[1].said.state = MEMBER_UNKNOWN;
	show_state();
	view.begun_ms -= 60000;
	assert_int_equal(ready_data(NULL, &most), 0);
	assert_int_equal(most, 0);
	/* And without a gossip process for long, anybody may be there. */
	view.running = false;
	view.since_ms = loop_now_ms() - 3000;
	assert_int_equal(ready_data(NULL, &most), 0);
	assert_int_equal(most, 2);
	assert_false(cluster_quorum());
}

static void what_cannot_change(void **state)
{
	(void)state;
	static struct cluster after;

	make_cluster(&after);
	assert_null(cluster_setup_differs(&cluster, &after));
	after.node[2].voter = false;
	assert_string_equal(cluster_setup_differs(&cluster, &after), "voters");
	make_cluster(&after);
	strcpy(after.node[0].name, "b");
	strcpy(after.node[1].name, "a");
	assert_string_equal(cluster_setup_differs(&cluster, &after), "voters");
	make_cluster(&after);
	after.timers.lease = 2000;
	assert_string_equal(cluster_setup_differs(&cluster, &after), "lease");
	make_cluster(&after);
	after.strict_reads = true;
	assert_string_equal(cluster_setup_differs(&cluster, &after), "strict-reads");
	make_cluster(&after);
	cluster.node[1].voter = after.node[1].voter = false;
	strcpy(after.node[1].role, "web");
	assert_string_equal(cluster_setup_differs(&cluster, &after), "data nodes");
	make_cluster(&after);
	after.node[1].voter = false;
	strcpy(after.node[3].name, "d");
	strcpy(after.node[3].role, "web");
	after.node_count = 4;
	assert_null(cluster_setup_differs(&cluster, &after));
}

/* ---- those who follow ---- */

static void change(uint16_t index, uint8_t state)
{
	said.member[index].said.state = state;
	show_state();
}

static struct members_cursor cursor;
static struct control_record record;

static const char *next(void)
{
	memset(&record, 0, sizeof(record));
	if (!members_next(&cursor, &record))
		return "";
	members_advance(&cursor);
	assert_int_equal(record.type, CONTROL_EVENT_RECORD);
	return record.event.what;
}

static void skip_snapshot(void)
{
	members_begin(&cursor);
	for (unsigned i = 0; i < 3; i++) {
		assert_string_equal(next(), "now");
		assert_string_equal(record.event.member.view.name, cluster.node[i].name);
	}
}

static void all_is_told_in_order(void **state)
{
	(void)state;
	static const char *const what[] = {"joined", "joined", "suspect", "dead"};

	show_state();
	skip_snapshot();
	assert_string_equal(next(), "");
	said.member[2].said.state = MEMBER_ALIVE;
	change(1, MEMBER_ALIVE);
	change(1, MEMBER_SUSPECT);
	change(1, MEMBER_DEAD);
	show_state();
	assert_int_equal(news, 3);
	const uint64_t first = history()->next - 4;
	for (uint64_t i = 0; i < 4; i++) {
		assert_string_equal(next(), what[i]);
		assert_int_equal(record.event.number, first + i);
		assert_int_equal(record.event.missed, 0);
	}
	assert_string_equal(next(), "");
}

static void who_is_too_slow_is_told_and_begins_anew(void **state)
{
	(void)state;
	show_state();
	skip_snapshot();
	for (unsigned i = 0; i < HISTORY_EVENTS + 10; i++)
		change(1, i % 2 ? MEMBER_DEAD : MEMBER_ALIVE);
	assert_string_equal(next(), "missed");
	assert_int_equal(record.event.missed, 10);
	assert_string_equal(record.event.member.view.name, "");
	for (unsigned i = 0; i < 3; i++)
		assert_string_equal(next(), "now");
	assert_string_equal(next(), "");
	change(2, MEMBER_ALIVE);
	assert_string_equal(next(), "joined");
}

/* What happened while no process ran shows in what the next one says of how things are. */
static void a_new_process_tells_what_changed_meanwhile(void **state)
{
	(void)state;
	change(1, MEMBER_ALIVE);
	change(2, MEMBER_SUSPECT);
	skip_snapshot();
	running(false);
	running(true);
	change(2, MEMBER_ALIVE);
	change(1, MEMBER_LEFT);
	assert_string_equal(next(), "stopped");
	assert_true(record.event.member.self);
	assert_string_equal(next(), "started");
	assert_string_equal(next(), "alive");
	assert_string_equal(record.event.member.view.name, "c");
	assert_string_equal(next(), "left");
	assert_string_equal(next(), "");
}

static void an_alarm_lasts_as_long_as_its_cause(void **state)
{
	(void)state;
	char text[WORDS_BYTES];

	said.member[1].said.conflict = CONFLICT_TWINS;
	show_state();
	members_alarm(text, sizeof(text));
	assert_non_null(strstr(text, "two machines speak as b"));
	said.member[1].said.conflict = CONFLICT_NONE;
	show_state();
	members_alarm(text, sizeof(text));
	assert_string_equal(text, "");
}

static void another_list_of_nodes(void **state)
{
	(void)state;
	static struct cluster shorter;

	make_cluster(&shorter);
	shorter.node[0] = cluster.node[2];
	shorter.node[1] = cluster.node[0];
	shorter.node_count = 2;
	change(2, MEMBER_DEAD);
	skip_snapshot();
	config.cluster = &shorter;
	config.self = &shorter.node[1];
	take_cluster(&supervisor);
	assert_string_equal(next(), "missed");
	assert_string_equal(next(), "now");
	assert_string_equal(record.event.member.view.name, "c");
	assert_int_equal(record.event.member.view.said.state, MEMBER_DEAD);
	assert_string_equal(next(), "now");
	assert_true(record.event.member.self);
	assert_string_equal(next(), "");
	config.cluster = &cluster;
	config.self = &cluster.node[0];
}

/* ---- fencing ---- */

/* A node that shuts down, and has nothing left that writes, is not reset. */
static void a_reset_comes_too_late_for_who_has_nothing_to_lose(void **state)
{
	(void)state;
	static struct service_def def = {.name = "fence"};
	static struct instance fence = {.def = &def, .channel = {.fd = -1}};

	supervisor.fence = &fence;
	supervisor.goal = GOAL_POWEROFF;
	said.fence.kept.state = FENCE_LOST;
	show_state();
	supervisor.goal = GOAL_RUN;
	supervisor.fence = NULL;
	assert_int_equal(view.state.fence.kept.state, FENCE_LOST);
}

/* It has nothing to give, and the other one has to know that it has the only copy. */
static void a_node_whose_disk_gave_errors_drains_itself(void **state)
{
	(void)state;
	struct fence_facts facts = {.known = 1, .connected = 1, .serial = 1};

	assert_string_equal(view.peer->name, "b");
	said.fence.kept.state = FENCE_PAIRED;
	show_state();
	cluster_facts(&supervisor, &facts); /* it is being synchronised */
	cluster_drain_if_due(&supervisor, UINT64_MAX);
	assert_false(cluster_is_draining());
	facts.diskless = 1;
	const uint64_t lost_ms = loop_now_ms();
	cluster_facts(&supervisor, &facts);
	cluster_drain_if_due(&supervisor, lost_ms + CATCH_UP_MS - 1);
	assert_false(cluster_is_draining());
	cluster_drain_if_due(&supervisor, loop_now_ms() + CATCH_UP_MS);
	assert_true(cluster_is_draining());
	assert_false(cluster_leave_pair(&supervisor));
	assert_true(view.node.away);
	/* An operator knows better. */
	cluster_drain(&supervisor, false);
	cluster_facts(&supervisor, &facts);
	cluster_drain_if_due(&supervisor, UINT64_MAX);
	assert_false(cluster_is_draining() || view.node.away);
}

/* Strict reads count on the other node's watchdog: one that did not open, or has rounded its
 * timeout, is told as it is. */
static void the_peer_is_told_of_the_watchdog_that_there_is(void **state)
{
	static const uint32_t devices_ms[] = {30000, 32000, 0};

	(void)state;
	cluster.strict_reads = true;
	config.watchdog = (struct watchdog_def){.device = "/dev/watchdog0", .timeout_ms = 30000};
	for (size_t i = 0; i < 3; i++) {
		device_ms = devices_ms[i];
		take_cluster(&supervisor);
		assert_int_equal(process.setup.timers.fence.watchdog_ms, device_ms);
		assert_true(process.setup.timers.fence.wait_ms > 30000);
	}
	config.watchdog = (struct watchdog_def){0};
	device_ms = 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(a_lease_ends_by_our_own_clock, setup),
		cmocka_unit_test_setup(another_process_says_nothing_of_a_lease_at_first, setup),
		cmocka_unit_test_setup(what_was_said_is_seen_when_it_was_acted_upon, setup),
		cmocka_unit_test_setup(leases_keep_their_names, setup),
		cmocka_unit_test_setup(who_was_not_heard_of_may_be_there_at_first, setup),
		cmocka_unit_test_setup(what_cannot_change, setup),
		cmocka_unit_test_setup(all_is_told_in_order, setup),
		cmocka_unit_test_setup(who_is_too_slow_is_told_and_begins_anew, setup),
		cmocka_unit_test_setup(a_new_process_tells_what_changed_meanwhile, setup),
		cmocka_unit_test_setup(an_alarm_lasts_as_long_as_its_cause, setup),
		cmocka_unit_test_setup(another_list_of_nodes, setup),
		cmocka_unit_test_setup(a_reset_comes_too_late_for_who_has_nothing_to_lose, setup),
		cmocka_unit_test_setup(a_node_whose_disk_gave_errors_drains_itself, setup),
		cmocka_unit_test_setup(the_peer_is_told_of_the_watchdog_that_there_is, setup),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
