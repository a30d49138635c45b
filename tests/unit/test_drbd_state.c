/* Reading what drbdsetup's events2 prints, as seen from drbd-utils 9.22 with DRBD 8.4.11. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "services/storage/drbd/state.h"

static bool line(struct drbd_state *state, const char *text)
{
	return drbd_state_line(state, text, strlen(text));
}

static struct drbd_state fresh_pair(void)
{
	struct drbd_state s = {0};
	assert_true(line(&s, "exists resource name:r0 role:Secondary suspended:no"));
	assert_true(line(&s, "exists connection name:r0 peer-node-id:0 conn-name:peer "
			     "connection:Connected role:Secondary"));
	assert_true(line(&s, "exists device name:r0 volume:0 minor:0 disk:Inconsistent"));
	assert_true(line(&s, "exists peer-device name:r0 peer-node-id:0 conn-name:peer volume:0 "
			     "replication:Established peer-disk:Inconsistent resync-suspended:no"));
	return s;
}

static void test_first_picture(void **state)
{
	struct drbd_state s = fresh_pair();
	(void)state;
	/* Nothing is decided on half a picture. */
	assert_false(drbd_is_connected(&s));
	assert_false(drbd_both_new(&s));
	assert_true(line(&s, "exists -"));
	assert_true(s.exists && s.complete && !s.suspended);
	assert_string_equal(s.role, "Secondary");
	assert_string_equal(s.peer_role, "Secondary");
	assert_true(drbd_is_connected(&s));
	assert_true(drbd_both_new(&s));
	assert_false(drbd_may_promote(&s));
}

static void test_changes(void **state)
{
	struct drbd_state s = fresh_pair();
	(void)state;
	line(&s, "exists -");
	line(&s, "change device name:r0 volume:0 minor:0 disk:UpToDate");
	assert_false(drbd_both_new(&s));
	assert_true(drbd_may_promote(&s));
	line(&s, "change resource name:r0 role:Primary");
	assert_true(drbd_is_primary(&s));
	line(&s, "change resource name:r0 suspended:fencing");
	assert_true(s.suspended && drbd_is_primary(&s));
	line(&s, "change connection name:r0 peer-node-id:0 conn-name:peer connection:Unconnected "
		 "role:Unknown");
	assert_false(drbd_is_connected(&s));
	line(&s, "destroy connection name:r0 peer-node-id:0 conn-name:peer");
	assert_string_equal(s.connection, "");
	line(&s, "destroy resource name:r0");
	assert_false(s.exists);
}

/*
 * A first boot under load hung: the connection came up between the first picture's pieces, and the
 * last piece, older, said again that the peer's disk was unknown. No event followed any more.
 */
static void test_first_picture_older_than_a_change(void **state)
{
	struct drbd_state s = {0};
	(void)state;
	line(&s, "exists resource name:r0 role:Secondary suspended:no");
	line(&s, "exists connection name:r0 peer-node-id:0 conn-name:peer connection:Connecting "
		 "role:Unknown");
	line(&s, "change connection name:r0 peer-node-id:0 conn-name:peer connection:Connected "
		 "role:Secondary");
	line(&s, "change peer-device name:r0 peer-node-id:0 conn-name:peer volume:0 "
		 "replication:Established peer-disk:Inconsistent");
	line(&s, "exists device name:r0 volume:0 minor:0 disk:Inconsistent");
	line(&s, "exists peer-device name:r0 peer-node-id:0 conn-name:peer volume:0 "
		 "replication:Off peer-disk:DUnknown resync-suspended:no");
	line(&s, "exists -");
	assert_string_equal(s.peer_disk, "Inconsistent");
	assert_true(drbd_both_new(&s));
	line(&s, "change resource name:r0 suspended:fencing");
	line(&s, "exists resource name:r0 role:Secondary suspended:no");
	assert_true(s.suspended);
}

/* What is here must be from one moment; that it is current, others know. */
static void test_promotion(void **state)
{
	static const struct {
		int line;
		const char *connection, *disk, *peer_disk, *replication;
		bool may;
	} rows[] = {
		{__LINE__, "Connected", "UpToDate", "UpToDate", "Established", true},
		{__LINE__, "Connected", "UpToDate", "Inconsistent", "SyncSource", true},
		{__LINE__, "Connected", "Inconsistent", "UpToDate", "SyncTarget", false},
		{__LINE__, "Connected", "Inconsistent", "Inconsistent", "Established", false},
		{__LINE__, "Connected", "Outdated", "UpToDate", "Established", false},
		{__LINE__, "Connected", "Consistent", "UpToDate", "Established", false},
		{__LINE__, "StandAlone", "UpToDate", "Outdated", "Off", true},
		{__LINE__, "StandAlone", "Consistent", "DUnknown", "Off", true},
		{__LINE__, "", "Consistent", "DUnknown", "", true},
		{__LINE__, "", "Outdated", "DUnknown", "", false},
		{__LINE__, "", "Diskless", "DUnknown", "", false},
	};
	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct drbd_state s = {.complete = true};
		strcpy(s.connection, rows[i].connection);
		strcpy(s.disk, rows[i].disk);
		strcpy(s.peer_disk, rows[i].peer_disk);
		strcpy(s.replication, rows[i].replication);
		if (drbd_may_promote(&s) != rows[i].may)
			fail_msg("line %d", rows[i].line);
		s.complete = false;
		assert_false(drbd_may_promote(&s));
	}
}

enum {
	CONNECTED = 1,
	LINKED = 2,
	CURRENT = 4,
	PEER_BEHIND = 8,
	CONSISTENT = 16,
	CUT = 32,
	BEHIND = 64,
	DISKLESS = 128
};

/* As seen on two machines: cut by force, lost, synchronised, alone after a reboot. */
static void test_facts(void **state)
{
	static const struct {
		int line;
		const char *connection, *disk, *peer_disk, *replication;
		unsigned facts;
	} rows[] = {
		{__LINE__, "Connected", "UpToDate", "UpToDate", "Established",
		 CONNECTED | LINKED | CURRENT | CONSISTENT},
		{__LINE__, "Connected", "UpToDate", "Inconsistent", "SyncSource",
		 CONNECTED | CURRENT | CONSISTENT},
		{__LINE__, "Connected", "Inconsistent", "UpToDate", "SyncTarget", CONNECTED},
		{__LINE__, "Connected", "Inconsistent", "Inconsistent", "Established", CONNECTED},
		{__LINE__, "Connected", "Failed", "UpToDate", "Established", CONNECTED | DISKLESS},
		{__LINE__, "Connected", "Diskless", "UpToDate", "Established",
		 CONNECTED | DISKLESS},
		{__LINE__, "StandAlone", "Diskless", "DUnknown", "Off", CUT | DISKLESS},
		{__LINE__, "NetworkFailure", "UpToDate", "UpToDate", "Off", CURRENT | CONSISTENT},
		{__LINE__, "Connecting", "UpToDate", "DUnknown", "Off", CURRENT | CONSISTENT},
		{__LINE__, "StandAlone", "UpToDate", "DUnknown", "Off", CURRENT | CONSISTENT | CUT},
		{__LINE__, "StandAlone", "UpToDate", "Outdated", "Off",
		 CURRENT | CONSISTENT | CUT | PEER_BEHIND},
		{__LINE__, "Connecting", "UpToDate", "Inconsistent", "Off",
		 CURRENT | CONSISTENT | PEER_BEHIND},
		{__LINE__, "", "Consistent", "DUnknown", "", CONSISTENT | CUT},
		{__LINE__, "", "UpToDate", "Outdated", "",
		 CURRENT | CONSISTENT | CUT | PEER_BEHIND},
		{__LINE__, "", "Outdated", "DUnknown", "", CONSISTENT | BEHIND | CUT},
		{__LINE__, "", "Inconsistent", "Outdated", "", CUT},
		{__LINE__, "Disconnecting", "UpToDate", "DUnknown", "Off", CURRENT | CONSISTENT},
	};
	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct drbd_state s = {.complete = true, .exists = true, .role = "Primary"};
		struct fence_facts f = {.order = 7, .serial = 9};
		strcpy(s.connection, rows[i].connection);
		strcpy(s.disk, rows[i].disk);
		strcpy(s.peer_disk, rows[i].peer_disk);
		strcpy(s.replication, rows[i].replication);
		drbd_facts(&s, &f);
		const unsigned facts =
			(f.connected ? CONNECTED : 0u) | (f.linked ? LINKED : 0u) |
			(f.up_to_date ? CURRENT : 0u) | (f.peer_outdated ? PEER_BEHIND : 0u) |
			(f.consistent ? CONSISTENT : 0u) | (f.outdated ? BEHIND : 0u) |
			(f.cut ? CUT : 0u) | (f.diskless ? DISKLESS : 0u);
		if (facts != rows[i].facts)
			fail_msg("line %d: %#x", rows[i].line, facts);
		assert_true(f.known && f.writers && f.primary && f.order == 7 && f.serial == 9);
		s.exists = false;
		drbd_facts(&s, &f);
		assert_false(f.known);
	}
}

/* The peer leaves in order: told as the kernel does, line by line. Not before the last one is it
 * known whether it agreed to be behind. */
static void test_a_change_is_told_in_several_lines(void **state)
{
	struct drbd_state s = fresh_pair();
	struct fence_facts f = {0};
	(void)state;
	line(&s, "change device name:r0 volume:0 minor:0 disk:UpToDate");
	line(&s, "change peer-device name:r0 volume:0 peer-disk:UpToDate");
	assert_false(drbd_is_half_told(&s));
	line(&s, "exists -");
	assert_false(drbd_is_half_told(&s));
	line(&s, "change connection name:r0 conn-name:peer role:Secondary");
	assert_false(drbd_is_half_told(&s));
	line(&s, "change connection name:r0 conn-name:peer connection:TearDown role:Unknown");
	assert_true(drbd_is_half_told(&s));
	line(&s, "change peer-device name:r0 volume:0 replication:Off peer-disk:Outdated");
	assert_false(drbd_is_half_told(&s));
	drbd_facts(&s, &f);
	assert_true(!f.connected && f.peer_outdated && f.up_to_date);
	line(&s, "change connection name:r0 conn-name:peer connection:Connecting");
	assert_false(drbd_is_half_told(&s));
	/* Up again: the connection is, before anything is known of the disks. */
	line(&s, "change connection name:r0 conn-name:peer connection:Connected");
	assert_false(drbd_is_half_told(&s));
	line(&s,
	     "change peer-device name:r0 volume:0 replication:SyncSource peer-disk:Inconsistent");
	line(&s, "change connection name:r0 conn-name:peer connection:NetworkFailure");
	assert_true(drbd_is_half_told(&s));
	line(&s, "destroy peer-device name:r0 volume:0");
	assert_false(drbd_is_half_told(&s));
	line(&s, "destroy connection name:r0");
	assert_false(drbd_is_half_told(&s));
}

static void test_other_lines(void **state)
{
	struct drbd_state s = fresh_pair(), before = s;
	(void)state;
	assert_true(
		line(&s, "call helper name:r0 peer-node-id:0 conn-name:peer helper:fence-peer"));
	assert_true(line(&s, "response helper name:r0 helper:fence-peer status:1"));
	assert_false(line(&s, ""));
	assert_false(line(&s, "   "));
	assert_false(line(&s, "nonsense"));
	assert_false(line(&s, "change path name:r0"));
	assert_memory_equal(&s, &before, sizeof(s));
	/* A word that is too long or odd is unknown, not cut. */
	line(&s, "change device disk:UpToDateUpToDateUpToDateUpToDate");
	assert_string_equal(s.disk, "");
	line(&s, "change device disk:Up\"ToDate");
	assert_string_equal(s.disk, "");
}

static void test_new_metadata(void **state)
{
	static const char new_gi[] =
		"0000000000000004:0000000000000000:0000000000000000:0000000000000000:0:0:0:0:0:0:0";
	static const char used_gi[] =
		"5F7432CC1721447D:0000000000000004:0000000000000000:0000000000000000:1:0:0:0:0:0:0";
	(void)state;
	assert_true(drbd_gi_is_new(new_gi, sizeof(new_gi) - 1));
	assert_false(drbd_gi_is_new(used_gi, sizeof(used_gi) - 1));
	assert_false(drbd_gi_is_new(new_gi, 16));
	assert_false(drbd_gi_is_new("", 0));
}

static void test_progress(void **state)
{
	static const char proc[] =
		"version: 8.4.11 (api:1/proto:86-101)\n"
		" 0: cs:SyncSource ro:Primary/Secondary ds:UpToDate/Inconsistent C r-----\n"
		"    ns:2360560 nr:0 dw:67016 dr:2777120 al:15 bm:0 lo:0 oos:3932956\n"
		"\t[======>.............] sync'ed: 37.5% (3840/6140)M\n"
		"\tfinish: 0:02:42 speed: 24,196 (19,172) K/sec\n";
	char text[64];

	(void)state;
	assert_true(drbd_progress(proc, text, sizeof(text)));
	assert_string_equal(text, "37.5 % are synchronised, 0:02:42 left");
	assert_false(drbd_progress("0: cs:Connected ds:UpToDate/UpToDate", text, sizeof(text)));
	assert_false(drbd_progress("sync'ed: x%\nfinish: 1", text, sizeof(text)));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_first_picture),
		cmocka_unit_test(test_changes),
		cmocka_unit_test(test_first_picture_older_than_a_change),
		cmocka_unit_test(test_promotion),
		cmocka_unit_test(test_facts),
		cmocka_unit_test(test_a_change_is_told_in_several_lines),
		cmocka_unit_test(test_other_lines),
		cmocka_unit_test(test_new_metadata),
		cmocka_unit_test(test_progress),
	};
	return cmocka_run_group_tests_name("drbd_state", tests, NULL, NULL);
}
