/* The settings partition, on a file. Its layout is spelt out here: disks of format 5 have it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <signal.h>
#include <sodium.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

#include "services/operation/machine/stored.h"

#define FIRST  (12 * MIB)
#define SECOND (14 * MIB)
#define TEXT   (96 + 512) /* of the first file, from the start of a copy */

static void put(int disk, size_t at, const void *data, size_t bytes)
{
	assert_int_equal(pwrite(disk, data, bytes, (off_t)at), bytes);
}

static int new_disk(void)
{
	static const uint16_t name[] = u"supervisor-settings";
	static const uint64_t sectors[] = {24576, 32767};
	const int disk = memfd_create("disk", MFD_CLOEXEC);

	assert_int_equal(ftruncate(disk, 16 * MIB), 0);
	put(disk, 512, "EFI PART", 8);
	put(disk, 1024 + 32, sectors, sizeof(sectors));
	put(disk, 1024 + 56, name, sizeof(name));
	return disk;
}

/* Nothing reaches the disk from the offset `cut` on. */
static bool save(int disk, const char *text, rlim_t cut)
{
	struct stored *stored = stored_new();
	struct rlimit before;

	assert_true(stored_add(
		stored,
		&(struct tar_file){.name = "node.conf", .data = text, .bytes = strlen(text)}));
	getrlimit(RLIMIT_FSIZE, &before);
	setrlimit(RLIMIT_FSIZE, &(struct rlimit){cut, before.rlim_max});
	const bool saved = stored_write(disk, stored);
	setrlimit(RLIMIT_FSIZE, &before);
	stored_free(stored);
	return saved;
}

/* NULL: the settings are lost. */
static void expect_text(int disk, const char *text)
{
	struct stored *stored = stored_new();

	assert_int_equal(stored_read(disk, stored), text != NULL);
	if (text)
		assert_string_equal(stored->archive + 512, text);
	stored_free(stored);
}

static void a_released_disk_is_read(void **state)
{
	uint8_t archive[1024] = {[512] = 'x'}, checksum[64];
	const int disk = new_disk();

	(void)state;
	expect_text(disk, "");
	crypto_generichash(checksum, sizeof(checksum), archive, sizeof(archive), NULL, 0);
	put(disk, SECOND, "supervisor settings 1", 22);
	put(disk, SECOND + 24, checksum, sizeof(checksum));
	put(disk, SECOND + 88, "\0\4", 2);
	put(disk, SECOND + 96, archive, sizeof(archive));
	expect_text(disk, "x");
}

static void torn_writes_in_a_row_leave_old_or_new_settings(void **state)
{
	const int disk = new_disk();

	(void)state;
	assert_true(save(disk, "one", 16 * MIB));
	assert_false(save(disk, "two", FIRST + TEXT));
	expect_text(disk, "one");
	assert_false(save(disk, "three", SECOND + TEXT));
	expect_text(disk, "three");
	assert_false(save(disk, "four", FIRST + TEXT));
	expect_text(disk, "three");
}

/* A new node would obey its old seed, and let its data be erased. */
static void a_damaged_disk_does_not_pass_for_a_new_one(void **state)
{
	const int disk = new_disk();

	(void)state;
	assert_true(save(disk, "one", 16 * MIB));
	put(disk, FIRST + TEXT, "x", 1);
	put(disk, SECOND + 92, "\xff", 1);
	expect_text(disk, NULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_released_disk_is_read),
		cmocka_unit_test(torn_writes_in_a_row_leave_old_or_new_settings),
		cmocka_unit_test(a_damaged_disk_does_not_pass_for_a_new_one),
	};

	signal(SIGXFSZ, SIG_IGN);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
