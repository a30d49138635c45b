/* Worker `@history DIRECTORY`: each data node writes all events that it knows to a file of its own. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "services/operation/monitor/feature.h"
#include "services/operation/monitor/history.h"
#include "src/worker/text.h"
#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/process/landlock.h"
#include "src/worker/worker.h"

#define LOOK_MS 10000

/* Returns whether the buffer has changed. */
static bool join(struct buffer *buffer, const struct words *lines)
{
	FILE *to = buffer_begin(buffer);

	for (size_t i = 0; i < lines->count; i++)
		fprintf(to, "%s\n", lines->word[i]);
	return buffer_end(buffer);
}

static bool store(struct arena *arena, struct words *lines, const char *directory,
		  const struct worker_context *context)
{
	static struct buffer all;
	const char *own = allocated(arena_printf(arena, "%s/%s", directory, context->self->name));

	history_add_lines(arena, lines, NULL,
			  all.text ? all.text : text_read(arena, HISTORY_BYTES, NULL, "%s", own));
	if (context->peer)
		history_add_lines(arena, lines, NULL,
				  text_read(arena, HISTORY_BYTES, NULL, "%s/%s", directory,
					    context->peer->name));
	history_settle(lines);
	join(&all, lines);
	if (replace_file(AT_FDCWD, HISTORY_COPY, all.text, all.size,
			 &(struct replace_options){.mode = 0600}) == 0 &&
	    (mkdir(directory, 0700) == 0 || errno == EEXIST) &&
	    replace_file(AT_FDCWD, own, all.text, all.size,
			 &(struct replace_options){.mode = 0600, .sync = true}) == 0)
		return true;
	log_warn("write %s", own);
	return false;
}

int history_worker(int argc, char **argv)
{
	static struct buffer reported;
	struct worker_context context;
	bool stored = false;

	if (argc != 2)
		return worker_usage("expected DIRECTORY");
	worker_load_only(&context, NULL);
	const int signals = worker_stop_signals();
	/* The service file cannot name a directory that does not exist yet. */
	const struct landlock_rule rules[] = {{argv[1], LANDLOCK_WRITE}, {"/run", LANDLOCK_WRITE}};
	if (signals < 0 ||
	    ((mkdir(argv[1], 0700) == 0 || errno == EEXIST) && landlock_restrict(rules, 2) < 0))
		fatal("enter the sandbox");
	for (bool last = false;; last = worker_wait(&context, signals, LOOK_MS) == WORKER_STOP) {
		struct arena arena = {0};
		struct words lines = {0};
		history_add_reports(&arena, &lines, context.cluster);
		if (join(&reported, &lines) || !stored)
			stored = store(&arena, &lines, argv[1], &context);
		arena_free(&arena);
		if (last)
			return 0;
	}
}
