/*
 * Worker `@arrivals`, on both data nodes. It removes `arriving = yes` from a site when one of its host
 * names has come here. The service `certificates` checks the names, and stores the results.
 *
 * A provider's trial name leads here while the old host still serves the site. Such a name is a
 * subdomain, and has never led to the old host. So a subdomain counts only if it has.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/node/names/feature.h"
#include "services/node/outgoing/feature.h"
#include "services/operation/settings/cmd_apply.h"
#include "services/operation/site/feature.h"
#include "services/operation/site/site_edit.h"
#include "services/web/certificates/state.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"
#include "src/clusterfile/current.h"
#include "src/worker/alarms.h"
#include "src/worker/worker.h"

#define ROUND_MS  2000
#define UNKNOWN_S 3600
#define TRIES	  3 /* one failure may be a race with the other data node */
#define COMMAND	  "`site set %s arriving=no`"

static bool awaits_name(const struct cluster_share *site)
{
	return outgoing_site(site)->arrival == SITE_ARRIVING;
}

static bool may_be_trial(const struct host *host)
{
	const char *name = host->name + (strncmp(host->name, "www.", 4) == 0 ? 4 : 0);

	return strchr(name, '.') != strrchr(name, '.') && !host->led_away;
}

/* NULL: none has come. */
static const struct host *arrived_name(const struct site_state *site)
{
	for (size_t i = 0; awaits_name(site->share) && i < site->renewal.host_count; i++) {
		const struct host *host = &site->renewal.host[i];
		if (host->reach.any_here && !may_be_trial(host))
			return host;
	}
	return NULL;
}

/* The editor reads the results again: the cluster file may be newer than this process's. */
static const char *edit_arrived(struct arena *arena, const struct client_options *options,
				const char *text)
{
	const struct cluster *cluster = current_parse(arena, "cluster.conf", text);
	struct state state = {.store = PAIR_STORE};

	(void)options;
	if (!cluster)
		return NULL;
	state_take(&state, cluster);
	for (size_t i = 0; text && i < cluster->share_count; i++) {
		const struct host *host = arrived_name(&state.site[i]);
		if (!host)
			continue;
		log_info("%s goes live: %s leads here", cluster->share[i].name, host->name);
		text = site_edit_change(arena, text, cluster->share[i].section, NULL, "arriving",
					"");
	}
	state_free(&state);
	return text;
}

static int apply_arrived(const void *)
{
	const struct client_options options = {
		.run_dir = getenv("SUPERVISOR_RUN"), .yes = true, .brief = true};
	const int code = apply_edit(&options, edit_arrived);

	fflush(stdout);
	return code;
}

/* Where this worker cannot tell, a person must. */
static void add_alarm(const struct cluster *cluster, const struct site_state *site)
{
	const char *name = site->share->name;
	const struct host *main_name = &site->renewal.host[0];

	if (names_settings(cluster)->nameservers.count == 0 ||
	    (main_name->reach.leads == LEADS_UNKNOWN && !main_name->reach.any_here &&
	     main_name->since && time(NULL) - main_name->since > UNKNOWN_S))
		alarm_add("arriving/unknown", name,
			  "%s is arriving, and its name cannot be checked. After the DNS change, "
			  "run " COMMAND,
			  name, name);
	else if (main_name->reach.any_here)
		alarm_add("arriving/trial", name,
			  "%s is arriving, and its name may be a trial name. If it is not, "
			  "run " COMMAND,
			  name, name);
}

/* Returns whether a site is to go live. */
static bool look(const struct cluster *cluster, unsigned failures)
{
	struct state state = {.store = PAIR_STORE};
	bool any = false;

	state_take(&state, cluster);
	for (const struct site_state *site = state.site; site < state.site + cluster->share_count;
	     site++) {
		const bool arrived = arrived_name(site) != NULL;
		any |= arrived;
		if (arrived && failures >= TRIES)
			alarm_add("arriving/stuck", site->share->name,
				  "%s has its clients here, and cannot go live: see `log arrivals`",
				  site->share->name);
		else if (!arrived && awaits_name(site->share))
			add_alarm(cluster, site);
	}
	state_free(&state);
	return any;
}

int arrivals_worker(int, char **)
{
	struct worker_context context;
	const int reload = worker_reload_signal();
	unsigned failures = 0;

	worker_load(&context);
	worker_ready();
	for (;;) {
		const bool waits = cluster_any_site(context.cluster, awaits_name);
		const bool due = waits && look(context.cluster, failures);
		alarms_raise(false);
		const bool failed =
			due && subprocess_wait(subprocess_call(apply_arrived, NULL)) != 0;
		failures = failed ? failures + 1 : 0;
		worker_pause(&context, reload, waits ? ROUND_MS : -1);
	}
}
