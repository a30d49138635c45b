/* What an operator is told of a data node's disk and filesystem, and when. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "services/storage/drbd/data_judge.h"

#define MIB(n) (UINT64_C(n) << 20)

static const struct data_view well = {.disk = "UpToDate",
				      .peer_disk = "UpToDate",
				      .free_bytes = MIB(500),
				      .all_bytes = MIB(1000)};

static void the_kernel_s_lines_are_read(void **state)
{
	static const char line[] =
		" 0: cs:Connected ro:Primary/Primary ds:Diskless/UpToDate C r-----\n";
	struct data_view view = {0};
	(void)state;

	assert_false(data_health_read_drbd("version: 8.4.11 (api:1/proto:86-101)\n", &view));
	assert_false(data_health_read_drbd(" 0: cs:Unconfigured\n", &view));
	assert_true(data_health_read_drbd(line, &view));
	assert_string_equal(view.disk, "Diskless");
	assert_string_equal(view.peer_disk, "UpToDate");

	assert_false(data_health_read_mount("proc /proc proc ro 0 0\n", "/data", &view));
	assert_true(
		data_health_read_mount("/dev/drbd0 /data ocfs2 ro,nosuid 0 0\n", "/data", &view));
	assert_true(view.read_only);
	assert_true(data_health_read_mount("/dev/drbd0 /data ocfs2 rw,errors=remount-ro 0 0\n",
					   "/data", &view));
	assert_false(view.read_only);
}

/* Of each of these nobody was told: the pair was "paired". */
static void each_trouble_is_told_and_the_worst_first(void **state)
{
	struct data_view view = well;
	char text[DATA_HEALTH_TEXT_BYTES];
	(void)state;

	assert_int_equal(data_health_judge(&view, DATA_WELL), DATA_WELL);
	assert_string_equal(data_health_text(DATA_WELL, &view, "/data", "data2", text), "");
	view.free_bytes = MIB(5);
	assert_int_equal(data_health_judge(&view, DATA_WELL), DATA_FULL);
	assert_string_equal(data_health_text(DATA_FULL, &view, "/data", "data2", text),
			    "full: /data has 5 of 1000 MiB left");
	assert_false(data_health_is_better_elsewhere(DATA_FULL));
	strcpy(view.peer_disk, "Diskless");
	assert_int_equal(data_health_judge(&view, DATA_WELL), DATA_PEER_DETACHED);
	assert_false(data_health_is_better_elsewhere(DATA_PEER_DETACHED));
	strcpy(view.disk, "Failed");
	assert_int_equal(data_health_judge(&view, DATA_WELL), DATA_DETACHED);
	assert_true(data_health_is_better_elsewhere(DATA_DETACHED));
	assert_string_equal(data_health_text(DATA_DETACHED, &view, "/data", "data2", text),
			    "disk: it gave errors and is not used. Replace it, and "
			    "restart this node");
	view.read_only = true;
	assert_int_equal(data_health_judge(&view, DATA_WELL), DATA_READ_ONLY);
	assert_true(data_health_is_better_elsewhere(DATA_READ_ONLY));
}

static void a_broken_disk_is_told_until_there_is_another_one(void **state)
{
	struct data_view view = well;
	(void)state;

	strcpy(view.peer_disk, "Outdated");
	assert_int_equal(data_health_judge(&view, DATA_PEER_DETACHED), DATA_PEER_DETACHED);
	strcpy(view.peer_disk, "Inconsistent");
	assert_int_equal(data_health_judge(&view, DATA_PEER_DETACHED), DATA_WELL);
	view.disk[0] = view.peer_disk[0] = '\0';
	assert_int_equal(data_health_judge(&view, DATA_DETACHED), DATA_DETACHED);
}

/* A peer that is merely off is no sick disk, and what is not known is none either. */
static void nothing_is_made_up(void **state)
{
	struct data_view view = well;
	(void)state;

	strcpy(view.peer_disk, "DUnknown");
	assert_int_equal(data_health_judge(&view, DATA_WELL), DATA_WELL);
	view = (struct data_view){0};
	assert_int_equal(data_health_judge(&view, DATA_WELL), DATA_WELL);
	assert_int_equal(data_health_judge(&view, DATA_FULL), DATA_FULL);
}

static void space_around_a_limit_gives_one_alarm(void **state)
{
	static const struct {
		int line;
		uint64_t free, all;
		enum data_trouble before, now;
	} rows[] = {
		{__LINE__, MIB(101), MIB(1000), DATA_WELL, DATA_WELL},
		{__LINE__, MIB(99), MIB(1000), DATA_WELL, DATA_NEARLY_FULL},
		{__LINE__, MIB(110), MIB(1000), DATA_NEARLY_FULL, DATA_NEARLY_FULL},
		{__LINE__, MIB(121), MIB(1000), DATA_NEARLY_FULL, DATA_WELL},
		{__LINE__, MIB(9), MIB(1000), DATA_NEARLY_FULL, DATA_FULL},
		{__LINE__, MIB(11), MIB(1000), DATA_FULL, DATA_FULL},
		{__LINE__, MIB(13), MIB(1000), DATA_FULL, DATA_NEARLY_FULL},
		/* Of 10 TiB, 30 GiB are enough, 10 are not. */
		{__LINE__, MIB(30000), MIB(10000000), DATA_WELL, DATA_WELL},
		{__LINE__, MIB(10000), MIB(10000000), DATA_WELL, DATA_NEARLY_FULL},
		{__LINE__, MIB(900), MIB(10000000), DATA_WELL, DATA_FULL},
	};
	struct data_view view = well;
	(void)state;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		view.free_bytes = rows[i].free;
		view.all_bytes = rows[i].all;
		if (data_health_judge(&view, rows[i].before) != rows[i].now)
			fail_msg("row of line %d", rows[i].line);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_kernel_s_lines_are_read),
		cmocka_unit_test(each_trouble_is_told_and_the_worst_first),
		cmocka_unit_test(a_broken_disk_is_told_until_there_is_another_one),
		cmocka_unit_test(nothing_is_made_up),
		cmocka_unit_test(space_around_a_limit_gives_one_alarm),
	};

	return cmocka_run_group_tests_name("data health", tests, NULL, NULL);
}
