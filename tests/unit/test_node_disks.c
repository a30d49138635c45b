/* A disk by its serial number, as the kernel shows it for each kind of disk. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/kernel/disks.h"

static char directory[] = "/tmp/disks-XXXXXX";

static void put(const char *disk, const char *file, const char *data, size_t bytes)
{
	char path[200];

	snprintf(path, sizeof(path), "%s/%s", directory, disk);
	mkdir(path, 0700);
	snprintf(path, sizeof(path), "%s/%s/device", directory, disk);
	mkdir(path, 0700);
	snprintf(path, sizeof(path), "%s/%s/%s", directory, disk, file);
	int fd = open(path, O_WRONLY | O_CREAT, 0600);
	assert_int_equal(write(fd, data, bytes), bytes);
	close(fd);
}

static int make(void **state)
{
	(void)state;
	assert_non_null(mkdtemp(directory));
	put("vda", "serial", "config", 6);
	put("nvme0n1", "device/serial", "data                \n", 21);
	put("sda", "device/vpd_pg80", "\0\x80\0\5cache", 9);
	put("sdb", "device/vpd_pg80", "\0\x80\0\24            S3Z8NB0K", 24);
	put("sdc", "device/vpd_pg80", "\0\x80\0\0", 4);
	put("sdd", "device/vpd_pg80", "\0", 1);
	put("loop0", "size", "0\n", 2);
	return 0;
}

static int clean(void **state)
{
	char command[100];

	(void)state;
	snprintf(command, sizeof(command), "rm -r %s", directory);
	return system(command);
}

/* Only virtio disks were found, and a machine on SCSI had no configuration. */
static void each_kind_of_disk_is_found(void **state)
{
	static const char *const rows[][2] = {
		{"config", "vda"}, {"data", "nvme0n1"}, {"cache", "sda"}, {"S3Z8NB0K", "sdb"}};
	static const char *const none[] = {"", "dat", "datas", "cach", "\x80"};
	char name[DISKS_NAME_BYTES];

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		assert_int_equal(disks_find(directory, rows[i][0], name), 0);
		assert_string_equal(name, rows[i][1]);
	}
	for (size_t i = 0; i < sizeof(none) / sizeof(none[0]); i++)
		assert_int_equal(disks_find(directory, none[i], name), -1);
	assert_int_equal(disks_find("/nowhere", "config", name), -1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(each_kind_of_disk_is_found)};

	return cmocka_run_group_tests_name("disks", tests, make, clean);
}
