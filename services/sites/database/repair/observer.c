#include "services/sites/database/repair/observer.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "services/sites/database/repair/crashes.h"
#include "services/sites/database/repair/damaged.h"
#include "services/sites/database/repair/error_log.h"
#include "services/sites/database/repair/recovery.h"
#include "src/base/log.h"

struct observer {
	const char *directory;
	bool traced, ready, requested;
	struct error_log log;
};

int observer_pipe(int ends[2])
{
	if (pipe2(ends, O_DIRECT | O_CLOEXEC) == 0 && fcntl(ends[1], F_SETPIPE_SZ, PIPE_BUF) >= 0)
		return 0;
	log_warn("make a pipe for the server's messages");
	return -1;
}

static void record(struct observer *o, enum error_log_event event)
{
	if (event == LOG_OTHER)
		return;
	if (event == LOG_READY) {
		o->ready = true;
		if (o->requested)
			recovery_withdraw(o->directory);
		if (o->traced)
			crashes_note_ready(o->directory);
	} else if (!o->ready && !o->requested) {
		recovery_request(o->directory);
		o->requested = true;
	}
	if ((event == LOG_DAMAGED || event == LOG_UNUSABLE) && *o->log.file.folder)
		damaged_keep(o->directory, &o->log.file);
	if (event == LOG_CRASH)
		crashes_note(o->directory);
	if (event == LOG_CONNECTION && o->traced)
		crashes_blame(o->directory, o->log.connection);
}

void observer_run(int from, const char *directory, bool traced)
{
	struct observer observer = {.directory = directory, .traced = traced};
	char written[PIPE_BUF];
	ssize_t bytes = 0;

	/* A server that shuts down has more to say. */
	signal(SIGTERM, SIG_IGN);
	signal(SIGPIPE, SIG_IGN);
	while ((bytes = read(from, written, sizeof(written))) != 0) {
		if (bytes < 0 && errno != EINTR)
			fatal("read the server's messages");
		if (bytes < 0)
			continue;
		fwrite(written, 1, (size_t)bytes, stderr);
		record(&observer, error_log_read(&observer.log, written, (size_t)bytes));
	}
}
