#include "services/nfs/share/watcher.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/log.h"

bool watcher_elect(const char *fifo, int *fd)
{
	const bool exists = mkfifo(fifo, 0600) == 0 || errno == EEXIST;
	/* The reader first: it gets a hangup only after it has seen a writer. */
	const int reader = exists ? open(fifo, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;
	const int writer = reader >= 0 ? open(fifo, O_WRONLY | O_CLOEXEC) : -1;

	*fd = reader;
	if (writer < 0) {
		log_warn("open %s", fifo);
		return true;
	}
	if (flock(writer, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK) {
		close(writer);
		return false;
	}
	close(reader);
	*fd = writer;
	return true;
}
