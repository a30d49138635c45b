/* The config disk's tar: what is unpacked, and what is not let through. Archives are made by hand,
 * as tar(1) would. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "src/base/tar.h"

static char archive[16 * 512];
static size_t used;
static char seen[1024];
static int64_t seen_time; /* the latest */

static void add_link(const char *name, char type, const char *data, const char *leads_to)
{
	char *header = archive + used;
	unsigned sum = 0;

	memset(header, 0, 512);
	strncpy(header, name, 100);
	snprintf(header + 124, 12, "%011o", (unsigned)strlen(data));
	memset(header + 148, ' ', 8);
	header[156] = type;
	strncpy(header + 157, leads_to, 100);
	memcpy(header + 257, "ustar", 6);
	for (int i = 0; i < 512; i++)
		sum += (unsigned char)header[i];
	snprintf(header + 148, 8, "%06o", sum);
	used += 512;
	memcpy(archive + used, data, strlen(data));
	used += (strlen(data) + 511) / 512 * 512;
}

static void add(const char *name, char type, const char *data)
{
	add_link(name, type, data, "");
}

static int each(void *owner, const struct tar_file *file)
{
	(void)owner;
	size_t at = strlen(seen);
	seen_time = file->time > seen_time ? file->time : seen_time;
	snprintf(seen + at, sizeof(seen) - at, "%s=%.*s;", file->name, (int)file->bytes,
		 file->data ? file->data : "");
	if (!file->data)
		seen[strlen(seen) - 2] = '!';
	return 0;
}

static int start(void **state)
{
	(void)state;
	memset(archive, 0, sizeof(archive));
	used = 0;
	seen[0] = '\0';
	return 0;
}

static const char *walk(size_t bytes)
{
	return tar_each(archive, bytes, each, NULL);
}

static void files_come_out_with_their_names_and_bytes(void **state)
{
	(void)state;
	add("./", '5', "");
	add("./node.conf", '0', "name = web1\n");
	add("services/x.service", '0', "kind = group\n");
	assert_null(walk(sizeof(archive)));
	assert_string_equal(seen, "node.conf=name = web1\n;services/x.service=kind = group\n;");
}

static void a_disk_cut_to_the_last_byte_is_enough(void **state)
{
	(void)state;
	add("a", '0', "12345");
	assert_null(walk(512 + 5));
	assert_string_equal(seen, "a=12345;");
}

static void names_that_lead_elsewhere_are_refused(void **state)
{
	static const char *const bad[] = {"../x", "/etc/passwd", "a/../../x",
					  "a//b", "a/./b",	 ".."};

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		start(NULL);
		add(bad[i], '0', "evil");
		assert_non_null(walk(sizeof(archive)));
		assert_string_equal(seen, "");
	}
}

static void directories_and_devices_are_passed_over(void **state)
{
	(void)state;
	add("sub", '5', "");
	add("dev", '3', "");
	add("a", '0', "1");
	assert_null(walk(sizeof(archive)));
	assert_string_equal(seen, "a=1;");
}

/* `ln -s ../cluster.conf`, and the node came up without one, and said nothing. */
static void a_link_has_the_content_of_its_file_or_is_told(void **state)
{
	(void)state;
	add("./cluster.bak", '0', "voters");
	add_link("./cluster.conf", '1', "", "./cluster.bak");
	add_link("services/a.service", '2', "", "b.service");
	add("services/b.service", '0', "kind");
	assert_null(walk(sizeof(archive)));
	assert_string_equal(seen, "cluster.bak=voters;cluster.conf=voters;services/a.service=kind;"
				  "services/b.service=kind;");
	start(NULL);
	add_link("cluster.conf", '2', "", "../cluster.conf");
	add_link("a", '2', "", "a");
	add_link("b", '1', "", "");
	add_link("/b", '1', "", "node.conf");
	add("node.conf", '0', "name");
	assert_null(walk(sizeof(archive)));
	assert_string_equal(seen, "cluster.conf!;a!;b!;node.conf=name;");
}

/* GNU's long names come before a header whose own name is cut: unpacked, it would be another file.
 */
static void what_would_get_a_wrong_name_is_refused(void **state)
{
	static const char kind[] = "LKS";

	(void)state;
	for (size_t i = 0; kind[i]; i++) {
		start(NULL);
		add("before", '0', "1");
		add("././@LongLink", kind[i], "services/a-very-long-name.service");
		add("services/a-very-long", '0', "evil");
		assert_string_equal(walk(sizeof(archive)), "a long file name or a sparse file");
		assert_string_equal(seen, "before=1;");
	}
}

static void damage_is_told(void **state)
{
	(void)state;
	add("a", '0', "1");
	archive[3] ^= 1;
	assert_string_equal(walk(sizeof(archive)), "is not a tar archive");
	start(NULL);
	add("a", '0', "1");
	add("b", '0', "2");
	archive[1024 + 200] ^= 1;
	assert_string_equal(walk(sizeof(archive)), "broken header");
	assert_string_equal(seen, "a=1;");
	start(NULL);
	add("a", '0', "12345");
	assert_string_equal(walk(512 + 4), "a file reaches past the end");
	start(NULL);
	assert_null(walk(100));
	assert_null(walk(0));
}

/* What tar(1) and the config disk take. */
static void what_is_written_is_read(void **state)
{
	const struct tar_file first = {.name = "cluster.conf",
				       .data = "cluster = a\n",
				       .bytes = 12,
				       .time = 1766400000},
			      second = {.name = "services/x.service", .data = "", .bytes = 0};

	(void)state;
	memset(archive, 'x', sizeof(archive));
	used = tar_add(archive, sizeof(archive), 0, &first);
	assert_int_equal(used, 1024);
	used = tar_add(archive, sizeof(archive), used, &second);
	assert_int_equal(used, 1536);
	assert_null(walk(used + TAR_END_BYTES));
	assert_string_equal(seen, "cluster.conf=cluster = a\n;services/x.service=;");
	assert_int_equal(seen_time, 1766400000);
}

static void what_does_not_fit_is_not_written(void **state)
{
	char name[TAR_NAME_BYTES + 1];
	struct tar_file file = {.name = "a", .data = "12345", .bytes = 5};

	(void)state;
	assert_int_equal(tar_add(archive, 512 + 512 + TAR_END_BYTES - 1, 0, &file), 0);
	assert_int_equal(tar_add(archive, 512 + 512 + TAR_END_BYTES, 0, &file), 1024);
	memset(name, 'a', TAR_NAME_BYTES);
	name[TAR_NAME_BYTES] = '\0';
	file.name = name;
	assert_int_equal(tar_add(archive, sizeof(archive), 0, &file), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(files_come_out_with_their_names_and_bytes, start),
		cmocka_unit_test_setup(a_disk_cut_to_the_last_byte_is_enough, start),
		cmocka_unit_test_setup(names_that_lead_elsewhere_are_refused, start),
		cmocka_unit_test_setup(directories_and_devices_are_passed_over, start),
		cmocka_unit_test_setup(a_link_has_the_content_of_its_file_or_is_told, start),
		cmocka_unit_test_setup(what_would_get_a_wrong_name_is_refused, start),
		cmocka_unit_test_setup(damage_is_told, start),
		cmocka_unit_test_setup(what_is_written_is_read, start),
		cmocka_unit_test_setup(what_does_not_fit_is_not_written, start),
	};
	return cmocka_run_group_tests_name("node_tar", tests, NULL, NULL);
}
