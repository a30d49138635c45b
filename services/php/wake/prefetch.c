/*
 * Worker `@prefetch DIR`. A site's first page on a node opens hundreds of files, one after the other.
 * This reads them side by side, while PHP starts and compiles.
 *
 * release.php writes the list, so it is the site's own text. This runs as the site's user, within the
 * site's limits, and keeps nothing that it reads.
 */
#include <fcntl.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/php/wake/feature.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"
#include "src/site/served.h"

#define READERS	   6
#define LIST_BYTES (256 << 10)
#define FILE_BYTES (256 << 10) /* of each, at most */
#define LIMIT_S	   60

static void read_every_nth(int site, char *list, unsigned reader)
{
	static char content[FILE_BYTES];
	const char *path = NULL;

	alarm(LIMIT_S);
	for (unsigned line = 0; (path = strsep(&list, "\n")); line++)
		if (line % READERS == reader && *path && *path != '/')
			served_read(site, path, content, sizeof(content));
}

int prefetch_worker(int argc, char **argv)
{
	static char list[LIST_BYTES + 1];

	if (argc != 2)
		fatalx("usage: @prefetch DIR");
	const int site = open(argv[1], O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (served_read(site, SESSIONS "/included-files", list, LIST_BYTES) == 0)
		return 0;
	for (unsigned reader = 0; reader < READERS; reader++)
		if (subprocess_fork(SUBPROCESS_UNBLOCK) == 0) {
			read_every_nth(site, list, reader);
			_exit(0);
		}
	while (wait(NULL) > 0)
		;
	return 0;
}
