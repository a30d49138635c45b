/* The fence worker between DRBD's news, the supervising process's words and those who wait: who is
 * answered when. Its channel is a pair of sockets here, its socket in a directory of this test. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "src/base/run_directory.h"
#include "src/cluster/state.h"

static int channel[2];
#undef STATE_CHANNEL_FD
#define STATE_CHANNEL_FD (channel[1])
#define drbd_put_away	 put_away
#define drbd_is_put_away is_put_away
#define drbd_take_back	 take_back
#include "services/storage/drbd/fence.c"

static enum { IN_USE, AWAY, BEHIND } disk;

/* As drbdsetup, which ends at once. */
int put_away(int *pid)
{
	int end[2];

	assert_int_equal(pipe(end), 0);
	*pid = fork();
	if (*pid == 0)
		_exit(0);
	close(end[1]);
	disk = AWAY;
	return end[0];
}

bool is_put_away(void)
{
	return disk == AWAY;
}

int take_back(const struct worker_context *context, bool connected)
{
	(void)context;
	disk = connected ? IN_USE : BEHIND;
	return 0;
}

static char directory[] = "/tmp/test-fence-worker-XXXXXX";
static const struct cluster cluster = {.voter_count = 3};
static const struct cluster_node peer = {.name = "data2"};
static struct fencer f;

static void drbd(const char *line)
{
	assert_true(drbd_state_line(&f.watch.state, line, strlen(line)));
}

static void connection(const char *state, const char *peer_disk)
{
	char line[160];

	snprintf(line, sizeof(line), "change connection name:r0 connection:%s role:Unknown", state);
	drbd(line);
	snprintf(line, sizeof(line), "change peer-device name:r0 volume:0 peer-disk:%s", peer_disk);
	drbd(line);
}

static int set_up(void **state)
{
	(void)state;
	if (!mkdtemp(directory))
		return -1;
	return setenv("SUPERVISOR_RUN", directory, 1);
}

/* A pair that is connected, current and written to. */
static int set_up_each(void **state)
{
	(void)state;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel) < 0)
		return -1;
	f = (struct fencer){
		.ready = true, .tool_fd = -1, .context = {.cluster = &cluster, .peer = &peer}};
	for (size_t i = 0; i < CLIENTS_MAX; i++)
		f.client[i].fd = -1;
	drbd("exists resource name:r0 role:Primary suspended:no");
	drbd("exists connection name:r0 connection:Connected role:Primary");
	drbd("exists device name:r0 volume:0 minor:0 disk:UpToDate");
	drbd("exists peer-device name:r0 volume:0 replication:Established peer-disk:UpToDate");
	drbd("exists -");
	return open_socket(&f);
}

static int tear_down_each(void **state)
{
	(void)state;
	for (size_t i = 0; i < CLIENTS_MAX; i++)
		if (f.client[i].fd >= 0)
			close(f.client[i].fd);
	close(f.listen_fd);
	close(channel[0]);
	close(channel[1]);
	return 0;
}

static int tear_down(void **state)
{
	char path[PATH_MAX];

	(void)state;
	unlink(run_path(path, FENCE_SOCKET_NAME));
	return rmdir(directory);
}

/* The last facts that were told; serial 0: none since the last look. */
static struct fence_facts heard(void)
{
	struct fence_report told;
	struct fence_facts facts = {0};

	while (recv(channel[0], &told, sizeof(told), MSG_DONTWAIT) == sizeof(told)) {
		assert_true(fence_report_valid(&told, sizeof(told)));
		assert_true(told.facts.serial > facts.serial);
		facts = told.facts;
	}
	return facts;
}

static bool drains;

/* Questions up to those facts are answered where this node goes on alone. */
static void say_state(uint8_t state, uint64_t facts)
{
	static uint64_t resumed;

	if (state == FENCE_SOLO)
		resumed = facts;
	const struct fence_orders orders = {
		.magic = STATE_MAGIC,
		.drains = drains,
		.fence = {.may_write = state == FENCE_SOLO || state == FENCE_PAIRED,
			  .facts = facts,
			  .resumed = resumed,
			  .kept = {.state = state, .lost_boot = 2}},
	};
	assert_int_equal(send(channel[0], &orders, sizeof(orders), 0), sizeof(orders));
	hear_supervisor(&f);
}

static void serve(void)
{
	struct pollfd fd = {.fd = f.listen_fd, .events = POLLIN};

	while (poll(&fd, 1, 0) > 0)
		take_client(&f);
	for (size_t i = 0; i < CLIENTS_MAX; i++)
		if (f.client[i].fd >= 0)
			hear_client(&f, &f.client[i]);
}

static struct fence_client ask(enum fence_client_kind kind)
{
	struct fence_client client;

	fence_client_init(&client, kind);
	fence_client_step(&client, 0);
	serve();
	fence_client_step(&client, 0);
	return client;
}

static bool may_resume(struct fence_client *client)
{
	fence_client_step(client, 0);
	return client->known && client->word.resume;
}

static void the_winner_is_answered(void **state)
{
	(void)state;
	tell_facts(&f, false);
	say_state(FENCE_PAIRED, heard().serial);
	connection("Connecting", "DUnknown");
	tell_facts(&f, false);
	struct fence_client handler = ask(FENCE_CLIENT_PEER);
	const uint64_t serial = heard().serial;
	assert_true(serial != 0);
	say_state(FENCE_CAMPAIGN, serial);
	assert_false(may_resume(&handler));
	say_state(FENCE_SOLO, serial);
	assert_true(may_resume(&handler));
	assert_int_equal(handler.word.lost_boot, 2);
	fence_client_close(&handler);
}

/*
 * Alone, then whole again, and about to agree anew: the link drops. That it was alone before this
 * loss, as the answers that are still on the way say, must not set its writers going.
 */
static void an_old_victory_is_no_answer_to_a_new_loss(void **state)
{
	(void)state;
	tell_facts(&f, false);
	const uint64_t whole = heard().serial;
	say_state(FENCE_SOLO, whole);
	/* The kernel's question comes before events2 has told of the loss. */
	struct fence_client handler = ask(FENCE_CLIENT_PEER);
	const uint64_t asked = heard().serial;
	assert_true(asked > whole);
	say_state(FENCE_SOLO, asked);
	assert_false(may_resume(&handler));
	connection("NetworkFailure", "DUnknown");
	tell_facts(&f, false);
	const struct fence_facts lost = heard();
	assert_true(lost.serial > asked && !lost.connected);
	say_state(FENCE_SOLO, asked);
	assert_false(may_resume(&handler));
	say_state(FENCE_PAIRED, lost.serial);
	assert_false(may_resume(&handler));
	say_state(FENCE_SOLO, lost.serial);
	assert_true(may_resume(&handler));
	fence_client_close(&handler);
}

static void whoever_is_about_to_write_counts_as_a_writer(void **state)
{
	(void)state;
	drbd("change resource name:r0 role:Secondary");
	tell_facts(&f, false);
	assert_false(heard().writers);
	struct fence_client writer = ask(FENCE_CLIENT_WRITER);
	assert_true(heard().writers);
	assert_false(writer.known); /* nobody has decided anything yet */
	say_state(FENCE_BOOT, 0);
	assert_true(fence_client_step(&writer, 0) && !writer.word.may_write);
	say_state(FENCE_PAIRED, 0);
	assert_true(fence_client_step(&writer, 0) && writer.word.may_write);
	fence_client_close(&writer);
	serve();
	assert_false(heard().writers);
}

static void nonsense_is_not_answered(void **state)
{
	struct fence_client odd = {.kind = 99, .fd = -1};

	(void)state;
	say_state(FENCE_SOLO, 0);
	fence_client_step(&odd, 0);
	serve();
	fence_client_step(&odd, 0);
	assert_false(odd.known);
	assert_int_equal(odd.fd, -1);
}

/* The lock manager's control, which cannot go on in this life. */
static void a_request_for_a_reset_is_passed_on(void **state)
{
	(void)state;
	struct fence_report told;

	heard();
	assert_true(fence_ask_reset());
	serve();
	assert_int_equal(recv(channel[0], &told, sizeof(told), MSG_DONTWAIT), sizeof(told));
	assert_true(fence_report_valid(&told, sizeof(told)) && told.lost);
}

static void look(const char *line)
{
	if (line)
		drbd(line);
	tell_facts(&f, false);
	spare_slow_disk(&f);
	if (f.tool_fd >= 0)
		end_tool(&f);
}

/* All that a drained node writes before it has left was waited for by both nodes' writers, at four
 * requests a second. */
static void a_drained_node_gives_up_a_slow_disk_first(void **state)
{
	(void)state;
	f.pace.slow_ms = 400;
	look(NULL);
	assert_int_equal(disk, IN_USE);
	drains = true;
	say_state(FENCE_PAIRED, 0);
	/* The only current one stays. */
	look("change peer-device name:r0 volume:0 replication:SyncSource peer-disk:Inconsistent");
	assert_int_equal(disk, IN_USE);
	look("change peer-device name:r0 volume:0 replication:Established peer-disk:UpToDate");
	assert_int_equal(disk, AWAY);
	look("change device name:r0 volume:0 minor:0 disk:Diskless");
	assert_int_equal(disk, AWAY);
	/* It has left: the disk is one that is behind, as after any drain. */
	look("change resource name:r0 role:Secondary");
	assert_int_equal(disk, AWAY);
	look("destroy connection name:r0");
	assert_int_equal(disk, BEHIND);
	drains = false;
	disk = IN_USE;
}

/* Both nodes' pages that write took up to 18 s, until somebody came and drained the node. */
static void a_disk_that_hardly_works_is_given_up_unasked(void **state)
{
	(void)state;
	f.crawls = true;
	look("change peer-device name:r0 volume:0 peer-disk:Outdated");
	say_state(FENCE_PAIRED, 0);
	look(NULL);
	assert_int_equal(disk, IN_USE); /* nobody else has all */
	look("change peer-device name:r0 volume:0 peer-disk:UpToDate");
	assert_int_equal(disk, AWAY);
	f.crawls = false; /* nothing is asked of it any more */
	look("change device name:r0 volume:0 minor:0 disk:Diskless");
	assert_int_equal(disk, AWAY);
	drains = true; /* so the supervising process answers that */
	say_state(FENCE_PAIRED, 0);
	look(NULL);
	assert_int_equal(disk, AWAY);
	drains = false;
	say_state(FENCE_PAIRED, 0);
	look(NULL);
	assert_int_equal(disk, IN_USE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_drained_node_gives_up_a_slow_disk_first,
						set_up_each, tear_down_each),
		cmocka_unit_test_setup_teardown(a_disk_that_hardly_works_is_given_up_unasked,
						set_up_each, tear_down_each),
		cmocka_unit_test_setup_teardown(the_winner_is_answered, set_up_each,
						tear_down_each),
		cmocka_unit_test_setup_teardown(an_old_victory_is_no_answer_to_a_new_loss,
						set_up_each, tear_down_each),
		cmocka_unit_test_setup_teardown(whoever_is_about_to_write_counts_as_a_writer,
						set_up_each, tear_down_each),
		cmocka_unit_test_setup_teardown(nonsense_is_not_answered, set_up_each,
						tear_down_each),
		cmocka_unit_test_setup_teardown(a_request_for_a_reset_is_passed_on, set_up_each,
						tear_down_each),
	};
	return cmocka_run_group_tests(tests, set_up, tear_down);
}
