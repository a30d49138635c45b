/*
 * When a grace period may end early: when nobody is left to wait for who may still come. Guards
 * against both ways of getting it wrong: a dead machine that keeps all others from their locks for
 * the whole period, and a living one whose lock is given away because it was not waited for.
 * And: which connections an old server still has something to read from, and
 * how long the kernel has not heard of a client.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <arpa/inet.h>

#include <cmocka.h>

#include "services/nfs/nfsd/grace.h"
#include "services/nfs/nfsd/finish.h"
#include "services/nfs/nfsd/gone.h"

enum { PHP1, PHP2, WEB1 };

static uint8_t file[RECORDS_BYTES];
static struct records records;
static struct cluster cluster;
static struct grace grace;
static bool is_connected[3];

static bool connected(const struct cluster_node *node)
{
	return is_connected[node - cluster.node];
}

static void client(const char *name)
{
	assert_true(records_create(&records, (const uint8_t *)name, strlen(name)) >= 0);
}

/* Three clients were there; the server has just started again. */
static int set_up(void **state)
{
	static const char *const names[3] = {"php1", "php2", "web1"};

	(void)state;
	memset(&cluster, 0, sizeof(cluster));
	memset(is_connected, 0, sizeof(is_connected));
	for (size_t i = 0; i < 3; i++)
		strcpy(cluster.node[i].name, names[i]);
	cluster.node_count = 3;
	grace = (struct grace){.cluster = &cluster, .start_ms = 10000};
	records_make(file);
	assert_true(records_open(&records, file));
	client("Linux NFSv4.2 php1");
	client("Linux NFSv4.2 0123/php2");
	client("Linux NFSv4.2 web1");
	assert_true(records_grace_start(&records) >= 0);
	return 0;
}

static enum grace_verdict judge(uint64_t after_ms)
{
	return grace_judge(&grace, &records, grace.start_ms + after_ms, connected);
}

static void a_client_tells_its_node(void **state)
{
	static const struct {
		int line;
		const char *name;
		int node;
	} rows[] = {
		{__LINE__, "Linux NFSv4.2 php1", PHP1},
		{__LINE__, "Linux NFSv4.1 some-id/web1", WEB1},
		{__LINE__, "php2", PHP2},
		{__LINE__, "Linux NFSv4.2 php", -1},
		{__LINE__, "Linux NFSv4.2 php11", -1},
		{__LINE__, "Linux NFSv4.2 ", -1},
		{__LINE__, "", -1},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const struct cluster_node *node =
			grace_node(&grace, (const uint8_t *)rows[i].name, strlen(rows[i].name));
		const struct cluster_node *expected =
			rows[i].node < 0 ? NULL : &cluster.node[rows[i].node];
		if (node != expected)
			fail_msg("line %d: %s is another node", rows[i].line, rows[i].name);
	}
}

static void the_living_are_waited_for(void **state)
{
	(void)state;
	assert_int_equal(judge(60000), GRACE_WAIT);
	client("Linux NFSv4.2 php1");
	client("Linux NFSv4.2 web1");
	assert_int_equal(judge(60000), GRACE_WAIT);
	grace.dead[WEB1] = true; /* it died after it had reclaimed */
	assert_int_equal(judge(60000), GRACE_WAIT);
}

static void the_dead_are_not(void **state)
{
	(void)state;
	grace.dead[PHP2] = true;
	assert_int_equal(judge(60000), GRACE_WAIT);
	client("Linux NFSv4.2 php1");
	client("Linux NFSv4.2 web1");
	assert_int_equal(judge(GRACE_LEAST_MS - 1), GRACE_LOOK);
	assert_int_equal(judge(GRACE_LEAST_MS), GRACE_END);
}

static void who_is_connected_is_not_dead(void **state)
{
	(void)state;
	grace.dead[PHP2] = true;
	is_connected[PHP2] = true;
	client("Linux NFSv4.2 php1");
	client("Linux NFSv4.2 web1");
	assert_int_equal(judge(GRACE_LEAST_MS), GRACE_LOOK);
	is_connected[PHP2] = false;
	assert_int_equal(judge(GRACE_LEAST_MS + GRACE_LOOK_MS), GRACE_END);
}

static void a_stranger_is_waited_for(void **state)
{
	(void)state;
	records_make(file);
	assert_true(records_open(&records, file));
	client("somebody else");
	assert_true(records_grace_start(&records) >= 0);
	memset(grace.dead, true, sizeof(grace.dead));
	assert_int_equal(judge(60000), GRACE_WAIT);
}

static void without_a_grace_period_there_is_nothing_to_end(void **state)
{
	(void)state;
	memset(grace.dead, true, sizeof(grace.dead));
	assert_int_equal(judge(60000), GRACE_END);
	assert_true(records_grace_done(&records) >= 0);
	assert_int_equal(judge(60000), GRACE_WAIT);
}

static void all_have_reclaimed_is_the_kernels_to_see(void **state)
{
	(void)state;
	memset(grace.dead, true, sizeof(grace.dead));
	client("Linux NFSv4.2 php1");
	client("Linux NFSv4.2 0123/php2");
	client("Linux NFSv4.2 web1");
	assert_int_equal(judge(60000), GRACE_WAIT);
}

/* As Linux 6.1 writes them. */
/* What has been sent and not been acknowledged (the first number) is not to be read. */
static void what_a_server_has_not_read(void **state)
{
	static const struct {
		const char *line;
		bool unread;
	} rows[] = {
		{"   1: 65004D0A:0801 15004D0A:031F 01 00000000:000000B4 00:00000000 00000000 0 0 "
		 "1 "
		 "1",
		 true},
		{"   1: 65004D0A:0801 15004D0A:031F 01 000000B4:00000000 00:00000000 00000000 0 0 "
		 "1 "
		 "1",
		 false},
		{"   2: 65004D0A:0801 15004D0A:0320 08 00000000:00000001 00:00000000 00000000 0 0 "
		 "1 "
		 "1",
		 true},
		{"   0: 65004D0A:0801 00000000:0000 0A 00000000:00000001 00:00000000 00000000 0 0 "
		 "1 "
		 "1",
		 true},
		{"   0: 65004D0A:0801 00000000:0000 0A 00000000:00000000 00:00000000 00000000 0 0 "
		 "1 "
		 "1",
		 false},
		{"   4: 0100007F:006F 15004D0A:031F 01 00000000:000000B4 00:00000000 00000000 0 0 "
		 "1 "
		 "1",
		 false},
		{"   5: 65004D0A:0801 15004D0A:0321 06 00000000:000000B4 00:00000000 00000000 0 0 "
		 "1 "
		 "1",
		 false},
		{"  sl  local_address rem_address   st tx_queue rx_queue tr tm->when", false},
		{"", false},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		if (finish_unread(rows[i].line, 2049) != rows[i].unread)
			fail_msg("%s: found %d", rows[i].line, !rows[i].unread);
}

static void which_answers_have_not_arrived(void **state)
{
	static const struct {
		const char *line;
		bool untaken;
	} rows[] = {
		{"   1: 65004D0A:0801 15004D0A:031F 01 000000B4:00000000 01:00000014 00000000 0 0 "
		 "1",
		 true},
		{"   1: 65004D0A:0801 15004D0A:031F 08 000000B4:00000000 01:00000014 00000001 0 0 "
		 "1",
		 true},
		{"   1: 65004D0A:0801 15004D0A:031F 01 000000B4:00000000 01:00000014 00000002 0 0 "
		 "1",
		 false},
		{"   1: 65004D0A:0801 15004D0A:031F 01 00000000:000000B4 00:00000000 00000000 0 0 "
		 "1",
		 false},
		{"   0: 65004D0A:0801 00000000:0000 0A 00000001:00000000 00:00000000 00000000 0 0 "
		 "1",
		 false},
		{"   4: 0100007F:006F 15004D0A:031F 01 000000B4:00000000 01:00000014 00000000 0 0 "
		 "1",
		 false},
		{"", false},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		if (finish_untaken(rows[i].line, 2049) != rows[i].untaken)
			fail_msg("%s: found %d", rows[i].line, !rows[i].untaken);
}

/* As Linux 6.1 writes it; a client's name is its own choice, but for what the kernel escapes. */
static void how_long_a_client_is_silent(void **state)
{
	static const struct {
		const char *info;
		const char *address; /* NULL: it cannot be told */
		long silent_s;
	} rows[] = {
		{"clientid: 0xc8edb7f65f4a9ad\naddress: \"10.77.0.22:819\"\nstatus: confirmed\n"
		 "seconds from last renew: 7\nname: \"Linux NFSv4.2 php2\"\nminor version: 2\n",
		 "10.77.0.22", 7},
		{"address: \"10.77.0.22:819\"\n"
		 "name: \"seconds from last renew: 99\"\nseconds from last renew: 0\n",
		 "10.77.0.22", 0},
		{"address: \"[fe80::1]:819\"\nseconds from last renew: 7\n", NULL, 0},
		{"address: \"10.77.0.22:819\"\nname: \"seconds from last renew: 99\"\n", NULL, 0},
		{"address: \"10.77.0.22:819\"\nseconds from last renew: \n", NULL, 0},
		{"", NULL, 0},
	};
	struct gone_client client;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		assert_int_equal(gone_read(rows[i].info, &client), rows[i].address != NULL);
		if (rows[i].address == NULL)
			continue;
		assert_string_equal(inet_ntoa(client.address), rows[i].address);
		assert_int_equal(client.silent_s, rows[i].silent_s);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(a_client_tells_its_node, set_up),
		cmocka_unit_test_setup(the_living_are_waited_for, set_up),
		cmocka_unit_test_setup(the_dead_are_not, set_up),
		cmocka_unit_test_setup(who_is_connected_is_not_dead, set_up),
		cmocka_unit_test_setup(a_stranger_is_waited_for, set_up),
		cmocka_unit_test_setup(without_a_grace_period_there_is_nothing_to_end, set_up),
		cmocka_unit_test_setup(all_have_reclaimed_is_the_kernels_to_see, set_up),
		cmocka_unit_test(what_a_server_has_not_read),
		cmocka_unit_test(which_answers_have_not_arrived),
		cmocka_unit_test(how_long_a_client_is_silent),
	};

	return cmocka_run_group_tests_name("NFS grace period", tests, NULL, NULL);
}
