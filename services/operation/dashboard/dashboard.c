/* The verbs `dashboard` and `diagram`, and the worker `@dashboard FILE`. */
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>

#include "services/operation/dashboard/feature.h"
#include "services/operation/dashboard/markup.h"
#include "src/clusterfile/current.h"
#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/replace.h"
#include "src/cli/answer.h"
#include "src/cli/client.h"
#include "src/worker/worker.h"

#define LOOK_MS	      250
#define TABLES_MS     3000
#define MANY_PROBLEMS 200 /* so many are read only as often as the tables */

struct dashboard {
	const char *run;
	struct arena arena; /* of the cluster */
	struct view view;
	struct picture picture;
	struct digest problems;
	struct buffer tables, page;
	uint64_t tables_ms;
	bool changed;
};

static void find_problems(struct dashboard *d)
{
	arena_free(&d->problems.arena);
	d->problems = (struct digest){0};
	problems_find(&(struct problem_search){d->picture.cluster, &d->view, d->picture.report,
					       digest_add, NULL, &d->problems});
	digest_end(&d->problems);
	d->picture.problems = &d->problems;
}

/* False after a message. */
static bool refresh(struct dashboard *d)
{
	const bool all = loop_now_ms() >= d->tables_ms;

	if (all) {
		arena_free(&d->arena);
		d->picture.cluster = current_cluster(&d->arena, d->run);
	}
	if (!d->picture.cluster || !view_load(&d->view, d->run, VIEW_MEMBERS | VIEW_LEASES)) {
		log_warnx("cannot read the state of the cluster");
		return false;
	}
	d->picture.view = &d->view;
	d->picture.report = reports_load(&d->view);
	if (all || d->problems.problems < MANY_PROBLEMS)
		find_problems(d);
	if (all) {
		tables_print(buffer_begin(&d->tables), &d->picture);
		buffer_end(&d->tables);
		d->tables_ms = loop_now_ms() + TABLES_MS;
	}
	page_print(buffer_begin(&d->page), &d->picture, d->tables.text);
	d->changed = buffer_end(&d->page);
	return true;
}

/* With --follow: a line for each new page, and an empty line while it stays the same. */
int cmd_dashboard(int argc, char **argv)
{
	static struct dashboard d;
	struct client_options options;

	if (client_options(argc, argv, 0, 0, &options) < 0)
		return EXIT_USAGE;
	for (d.run = options.run_dir; refresh(&d); poll(NULL, 0, LOOK_MS)) {
		answer_text(d.changed ? d.page.text : "");
		if (!options.follow || fflush(stdout) != 0)
			return EXIT_FINE;
	}
	return EXIT_NO;
}

int cmd_diagram(int argc, char **argv)
{
	static struct dashboard d;
	struct client_options options;

	if (client_options(argc, argv, 0, 0, &options) < 0)
		return EXIT_USAGE;
	d.run = options.run_dir;
	if (!refresh(&d))
		return EXIT_NO;
	diagram_print(buffer_begin(&d.page), &d.picture);
	buffer_end(&d.page);
	answer_text(d.page.text);
	return EXIT_FINE;
}

int dashboard_worker(int argc, char **argv)
{
	static struct dashboard d;

	d.run = getenv("SUPERVISOR_RUN");
	if (argc != 2 || !d.run) {
		log_warnx("expected FILE");
		return EXIT_USAGE;
	}
	for (;; poll(NULL, 0, LOOK_MS))
		if (refresh(&d) && d.changed &&
		    replace_file(AT_FDCWD, argv[1], d.page.text, d.page.size,
				 &(struct replace_options){.mode = 0640}) < 0)
			log_warn("write %s", argv[1]);
}
