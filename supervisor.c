/*
 * main(): one executable, which plays one of these parts:
 *
 *   supervisor --profile=NAME …   the supervising process: PID 1 of a machine or container, or an
 *                                 ordinary process. It starts the services of the profile
 *   supervisor worker NAME ARG…   one of those services: `start = @NAME ARG…` in its file
 *   supervisor VERB ARG…          the command line, which talks to the supervising process
 *
 * Three other programs call it by a link with a name of its own: DRBD's kernel side when the peer
 * is lost (services/drbd/), uacme to answer a certificate authority (services/certificates/), and
 * sshd for a user who has logged in (services/ssh/).
 */
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "services/certificates/order.h"
#include "services/drbd/drbd.h"
#include "services/ssh/door.h"
#include "src/base/log.h"
#include "src/cli/verbs.h"
#include "src/gossip/gossip.h"
#include "src/log/log_process.h"
#include "src/init/main.h"
#include "src/worker/worker.h"

struct worker {
	const char *name;
	int (*run)(int argc, char **argv);
};

static const struct worker workers[] = {
	{"access-log", access_log_worker},
	{"warm-up", warm_up_worker},
	{"address", address_worker},
	{"agent", agent_worker},
	{"backends", backends_worker},
	{"cachefiles", cachefiles_worker},
	{"certificates", certificates_worker},
	{"check", check_worker},
	{"cron", cron_worker},
	{"data-health", data_health_worker},
	{"database", database_worker},
	{"dlm", dlm_worker},
	{"drbd", drbd_worker},
	{"fence", fence_worker},
	{"gossip", gossip_worker},
	{"https", https_worker},
	{"log", log_worker},
	{"mail", mail_worker},
	{"memory", memory_worker},
	{"site-limits", site_limits_worker},
	{"module", module_worker},
	{"nameserver", nameserver_worker},
	{"netns", netns_worker},
	{"network", network_worker},
	{"nfs-clients", nfs_clients_worker},
	{"nfsd", nfsd_worker},
	{"nfsd-watchdog", nfsd_watchdog_worker},
	{"ocfs2", ocfs2_worker},
	{"old-sessions", old_sessions_worker},
	{"passwords", passwords_worker},
	{"pause", pause_worker},
	{"quota", quota_worker},
	{"quota-recount", quota_recount_worker},
	{"serve", serve_worker},
	{"settings", settings_worker},
	{"changes", changes_worker},
	{"share", share_worker},
	{"share-dirs", share_dirs_worker},
	{"share-files", share_files_worker},
	{"share-owner", share_owner_worker},
	{"spool", spool_worker},
	{"ssh", ssh_worker},
	{"ssh-forward", ssh_forward_worker},
	{"transfer", transfer_worker},
	{"visitors", visitors_worker},
	{"vm", vm_worker},
};

static const struct worker *find_worker(const char *name)
{
	for (size_t i = 0; i < sizeof(workers) / sizeof(workers[0]); i++)
		if (strcmp(workers[i].name, name) == 0)
			return &workers[i];
	return NULL;
}

bool worker_known(const char *name)
{
	return find_worker(name);
}

static int run_worker(int argc, char **argv)
{
	const struct worker *worker = argc > 2 ? find_worker(argv[2]) : NULL;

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

static bool is_called(const char *path, const char *name)
{
	const char *slash = strrchr(path, '/');

	return strcmp(slash ? slash + 1 : path, name) == 0;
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
	if (argc >= 1 && is_called(argv[0], DRBD_HELPER_NAME))
		return drbd_helper(argc, argv);
	if (argc >= 1 && is_called(argv[0], ORDER_HOOK_NAME))
		return order_hook(argc, argv);
	if (argc >= 1 && (is_called(argv[0], DOOR_NAME) || is_called(argv[0], "-" DOOR_NAME)))
		return door(argc, argv);
	if (argc >= 2 && strcmp(argv[1], "worker") == 0)
		return run_worker(argc, argv);
	if (getpid() != 1 && argc >= 2)
		verb_first(argv);
	if (argc >= 2 && verb_find(argv[1]))
		return verb_run(argc - 1, argv + 1);
	if (getpid() == 1 || is_option(argv[1]))
		return supervise_main(argc, argv);
	if (argc >= 2)
		return verb_run(argc - 1, argv + 1);
	return usage_error("", "no verb, and no --profile=NAME; try: supervisor help");
}
