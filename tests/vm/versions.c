/* The only program of a small VM (test_versions.py). It changes a file and a directory as fast as it
 * can, and counts the changes that left the ctime where it was, or set it back. */
#define _GNU_SOURCE
#include "small_vm.h"

#define ROUNDS 300

static int repeats;

static void changed(bool done, const char *path, struct timespec *last)
{
	struct stat now;

	need(done && stat(path, &now) == 0, path);
	repeats += now.st_ctim.tv_sec < last->tv_sec ||
		   (now.st_ctim.tv_sec == last->tv_sec && now.st_ctim.tv_nsec <= last->tv_nsec);
	*last = now.st_ctim;
}

int main(void)
{
	struct timespec of_file = {}, of_folder = {};

	start_machine();
	mkdir("/data", 0755);
	need(mount("/dev/vda", "/data", "ocfs2", 0, "heartbeat=none") == 0 && chdir("/data") == 0 &&
		     mkdir("folder", 0755) == 0,
	     "mount");
	const int fd = open("file", O_WRONLY | O_CREAT, 0600);
	for (int i = 0; i < ROUNDS; i++) {
		changed(pwrite(fd, &i, sizeof(i), 0) == sizeof(i), "file", &of_file);
		changed(fchmod(fd, 0600) == 0, "file", &of_file);
		changed(ftruncate(fd, 1) == 0, "file", &of_file);
		changed(link("file", "folder/name") == 0, "folder", &of_folder);
		changed(rename("folder/name", "name") == 0, "folder", &of_folder);
		changed(rename("name", "folder/name") == 0, "folder", &of_folder);
		changed(unlink("folder/name") == 0, "folder", &of_folder);
	}
	printf("REPEATS %d\nENDED\n", repeats);
	finish();
}
