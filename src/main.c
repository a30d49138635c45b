/*
 * main(): one executable, which plays one of these parts:
 *
 *   supervisor --profile=NAME …   the supervising process: PID 1 of a machine or container, or an
 *                                 ordinary process. It starts the services of the profile
 *   supervisor worker NAME ARG…   one of those services: `start = @NAME ARG…` in its file
 *   supervisor VERB ARG…          the command line, which talks to the supervising process
 *   supervisor -H CLUSTER VERB …  the same from another machine, by the scripts of client/
 *
 * Other programs run it by a link with another name: the `hooks` of src/feature/feature.h.
 */
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/cli/commands.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/reader.h"
#include "src/feature/feature.h"
#include "src/init/main.h"
#include "src/worker/worker.h"

static int run_worker(int argc, char **argv)
{
	const struct worker *worker = argc > 2 ? feature_worker(argv[2]) : NULL;

	if (!worker) {
		log_warnx("no worker called %s", argc > 2 ? argv[2] : "(nothing)");
		return 2;
	}
	log_init(worker->name);
	/* It was executed by a descriptor, whose number would be its name in ps(1). */
	prctl(PR_SET_NAME, worker->name, 0, 0, 0);
	worker_explains(true);
	const int code = worker->run(argc - 2, argv + 2);
	if (code == 0)
		worker_explains(false);
	return code;
}

static bool is_option(const char *word)
{
	return word && strncmp(word, "--", 2) == 0;
}

/* Makes `supervisor status --run=DIR` of `supervisor --run=DIR status`. Only the supervising
 * process has --profile in front, and no verb. */
static void verb_first(char **argv)
{
	char **at = argv + 1;

	while (is_option(*at) && !verb_find(*at) && strncmp(*at, "--profile", 9) != 0)
		at += strcmp(*at, "--run") == 0 && at[1] ? 2 : 1;
	if (!*at || is_option(*at) || !verb_find(*at))
		return;
	for (char *verb = *at; at > argv; at--)
		*at = at == argv + 1 ? verb : at[-1];
}

/* PID 1 supervises, whatever else stands on the kernel's command line: a machine whose init ends
 * panics. */
int main(int argc, char **argv)
{
	const struct config_source source = {.reader = &cluster_reader,
					     .worker_known = worker_known};
	const char *slash = argc >= 1 ? strrchr(argv[0], '/') : NULL;
	const struct worker *hook = argc >= 1 ? feature_hook(slash ? slash + 1 : argv[0]) : NULL;

	if (hook)
		return hook->run(argc, argv);
	if (argc >= 2 && strcmp(argv[1], "worker") == 0)
		return run_worker(argc, argv);
	if (getpid() != 1 && argc >= 2 && strncmp(argv[1], "-H", 2) == 0)
		return cmd_client(argc - 1, argv + 1);
	if (getpid() != 1 && argc >= 2)
		verb_first(argv);
	if (argc >= 2 && verb_find(argv[1]))
		return verb_run(argc - 1, argv + 1);
	if (getpid() == 1 || is_option(argv[1]))
		return supervise_main(argc, argv, &source);
	if (argc >= 2)
		return verb_run(argc - 1, argv + 1);
	return usage_error("", "no verb, and no --profile=NAME; try: supervisor help");
}
