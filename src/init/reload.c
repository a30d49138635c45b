#include "src/init/cluster_copy.h"
#include "src/init/reload.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "src/base/log.h"
#include "src/init/cluster.h"
#include "src/init/compiler.h"
#include "src/init/edges.h"
#include "src/init/filters.h"
#include "src/init/instance.h"
#include "src/init/links.h"
#include "src/init/live.h"
#include "src/init/lock_down.h"
#include "src/init/reload_plan.h"
#include "src/init/verify.h"
#include "src/machine/machine.h"
#include "src/process/admission.h"
#include "src/base/small_file.h"

static struct reload_outcome outcome; /* of the last attempt */

const struct reload_outcome *reload_outcome(void)
{
	return &outcome;
}

const char *reload_change_name(enum reload_change what)
{
	static const char *const name[RELOAD_CHANGES] = {
		[RELOAD_STARTED] = "started",	[RELOAD_RESTARTED] = "restarted",
		[RELOAD_STOPPED] = "stopped",	[RELOAD_UPDATED] = "updated",
		[RELOAD_ADDED] = "added",	[RELOAD_REMOVED] = "removed",
		[RELOAD_RELOADED] = "reloaded", [RELOAD_LATER] = "later",
	};
	return what > 0 && what < RELOAD_CHANGES ? name[what] : "?";
}

static void note(enum reload_change what, const char *name)
{
	if (outcome.count == RELOAD_LINES_MAX)
		return;
	outcome.line[outcome.count].what = what;
	snprintf(outcome.line[outcome.count].name, SERVICE_NAME_BYTES, "%s", name);
	outcome.count++;
}

/* --- what is not used any more */

static void free_retired(struct supervisor *sv)
{
	for (struct config **at = &sv->retired; *at;) {
		struct config *config = *at;
		bool used = false;
		for (size_t i = 0; i < sv->count; i++)
			used |= sv->instance[i]->config == config;
		if (used) {
			at = &config->older;
			continue;
		}
		*at = config->older;
		config_free(config);
	}
}

static void keep_sockets(struct supervisor *sv, const struct service_def *def)
{
	for (size_t i = 0; def && i < def->listen_count; i++)
		listen_keep(&sv->sockets, &def->listen[i]);
}

static void close_unnamed_sockets(struct supervisor *sv)
{
	listen_begin(&sv->sockets);
	for (size_t i = 0; i < sv->count; i++) {
		keep_sockets(sv, sv->instance[i]->def);
		keep_sockets(sv, sv->instance[i]->next);
	}
	listen_end(&sv->sockets);
}

static void free_unused_filters(struct supervisor *sv)
{
	char error[REASON_BYTES];

	filters_begin();
	for (size_t i = 0; i < sv->count; i++) {
		const struct instance *instance = sv->instance[i];
		filters_keep(instance->seccomp);
		filters_keep(instance->probe.filter);
		if (instance->next && instance->next->seccomp.count > 0)
			filter_get(&instance->next->seccomp, error, sizeof(error));
	}
	filters_end();
}

/* --- the new set */

static struct instance *free_slot(struct supervisor *sv)
{
	for (size_t i = 0; i < SERVICES_MAX; i++)
		if (!sv->slot[i].def)
			return &sv->slot[i];
	return NULL; /* a plan has no more than fit */
}

/* Those who are gone from the configuration, and at rest: told, and released unless only asked. */
static void look_at_gone(struct supervisor *sv, const struct reload_plan *plan, bool release)
{
	bool stays[SERVICES_MAX] = {false};

	for (size_t i = 0; i < plan->count; i++)
		if (plan->step[i].old >= 0)
			stays[plan->step[i].old] = true;
	for (size_t i = 0; i < sv->count; i++) {
		if (stays[i])
			continue;
		if (release)
			instance_release(sv->instance[i]);
		else
			note(RELOAD_REMOVED, sv->instance[i]->def->name);
	}
}

/* What the plan does, for whoever asked. */
static void tell(struct supervisor *sv, const struct reload_plan *plan)
{
	static const enum reload_change follows[] = {RELOAD_RESTARTED, RELOAD_RELOADED,
						     RELOAD_LATER};

	lock_down_obstacle(sv, plan->config, outcome.warning, sizeof(outcome.warning));
	look_at_gone(sv, plan, false);
	for (size_t i = 0; i < plan->count; i++) {
		const struct reload_step *step = &plan->step[i];
		const char *name = i < plan->config->service_count
					   ? plan->config->service[i].name
					   : sv->instance[step->old]->def->name;
		const bool restarts = step->follows >> RELOAD_RESTARTED & 1;
		if (step->change != RELOAD_NOTHING && !restarts)
			note(step->change, name);
		else if (!restarts && i < plan->config->service_count)
			outcome.kept++;
		for (size_t k = 0; k < sizeof(follows) / sizeof(follows[0]); k++)
			if (step->follows >> follows[k] & 1)
				note(follows[k], name);
	}
}

/* Each in its new place; the new ones are not yet wanted. */
static void renumber(struct supervisor *sv, const struct reload_plan *plan)
{
	static struct instance *instance[SERVICES_MAX];
	static struct graph_service service[SERVICES_MAX];

	for (size_t i = 0; i < plan->count; i++) {
		const int old = plan->step[i].old;
		if (old < 0)
			continue;
		instance[i] = sv->instance[old];
		service[i] = sv->service[old];
		service[i].blocker = 0; /* decided anew */
	}
	sv->count = plan->count;
	for (size_t i = 0; i < plan->count; i++) {
		if (plan->step[i].old >= 0) {
			sv->instance[i] = instance[i];
			sv->instance[i]->index = (uint16_t)i;
			sv->service[i] = service[i];
			continue;
		}
		sv->instance[i] = free_slot(sv);
		instance_init(sv->instance[i], sv, &plan->config->service[i], (uint16_t)i);
		instance_make_filter(sv->instance[i]); /* it is there: see instance_redefine */
		supervise_add(sv, (uint16_t)i, false);
	}
}

static void begin_new(struct supervisor *sv, uint16_t index, bool wanted)
{
	sv->service[index].wanted = wanted;
	sv->instance[index]->reloaded = wanted ? sv->reloads : 0;
	sv->instance[index]->arrives = true;
}

/* Makes the sockets of `old` admit those of `new`. False: they have to be reopened for that. */
static bool readmit(struct supervisor *sv, const struct service_def *old,
		    const struct service_def *new)
{
	bool good = admission_can_follow(old, new);

	for (size_t i = 0; good && i < old->listen_count && !admission_is_same(old, new); i++)
		good = listen_readmit(&sv->sockets, &old->listen[i], new) == 0;
	return good;
}

static void renew(struct supervisor *sv, uint16_t index)
{
	struct instance *instance = sv->instance[index];

	sv->service[index].renew = instance->arrives = instance->excused = true;
	instance->reloaded = sv->reloads;
}

/* It goes on by its new definition, or is restarted for it. */
static void take_or_renew(struct supervisor *sv, uint16_t index, bool wanted)
{
	struct instance *instance = sv->instance[index];
	struct graph_service *service = &sv->service[index];
	const struct service_def *def = &sv->config->service[index];

	instance->leaving = false;
	if (service->wanted != wanted)
		instance->reloaded = sv->reloads;
	service->wanted = wanted;
	if (reload_same_process(instance->def, def) && readmit(sv, instance->def, def)) {
		const struct service_def *before = instance->def;
		instance_redefine(instance, def);
		if (life_is_active(&service->life))
			live_change(instance, before);
		instance->next = NULL;
		/* The definition that it was to be restarted for is taken back. */
		if (instance->only_reload)
			service->renew = instance->only_reload = false;
		return;
	}
	instance->next = def;
	instance->only_reload |= !service->renew;
	renew(sv, index);
}

static void leave(struct supervisor *sv, uint16_t index)
{
	struct instance *instance = sv->instance[index];

	instance->leaving = true;
	instance->next = NULL;
	sv->service[index].wanted = sv->service[index].renew = false;
}

/* What it reads says something else. A restart for that is not taken back by the next reload. */
static void follow(struct supervisor *sv, uint16_t index, unsigned follows)
{
	if (follows >> RELOAD_RESTARTED & 1)
		renew(sv, index);
	if (follows >> RELOAD_RELOADED & 1)
		supervise_event(sv, index, LIFE_RELOAD);
}

/* --- what else follows from it */

static void follow_machine(const struct supervisor *sv, const struct config *old)
{
	const struct config *new = sv->config;

	if (!sv->machine)
		return;
	if (!old->self && new->self)
		machine_set_name(new->self->name);
	for (size_t i = 0; i < new->sysctl_count; i++) {
		bool same = false;
		for (size_t k = 0; k < old->sysctl_count && !same; k++)
			same = strcmp(old->sysctl[k].name, new->sysctl[i].name) == 0 &&
			       strcmp(old->sysctl[k].value, new->sysctl[i].value) == 0;
		if (!same)
			machine_apply_sysctls(&new->sysctl[i], 1);
	}
}

/* In what the gossip process has to know. */
static bool is_other_cluster(const struct config *old, const struct config *new)
{
	return memcmp(old->cluster_digest, new->cluster_digest, DIGEST_BYTES) != 0 ||
	       memcmp(old->secret_key, new->secret_key, KEY_BYTES) != 0;
}

/* The last step that can fail. Without it, the workers would keep the old sites, limits and keys. */
static bool update_copy(const struct supervisor *sv, const struct config *next,
			struct config_report *report)
{
	const bool same = sv->config->cluster && next->cluster &&
			  strcmp(sv->config->cluster_text, next->cluster_text) == 0;

	if (same || cluster_copy_write(sv->run_dir, next) == 0)
		return true;
	config_report_add(report, sv->run_dir, 0, "cannot write " CLUSTER_COPY "/cluster.conf: %s",
			  strerror(errno));
	return false;
}

static void carry_out(struct supervisor *sv, const struct reload_plan *plan)
{
	struct config *old = sv->config;
	const bool other_cluster = is_other_cluster(old, plan->config);

	look_at_gone(sv, plan, true);
	sv->config = plan->config;
	old->older = sv->retired;
	sv->retired = old;
	sv->reloads++;
	renumber(sv, plan);
	for (size_t i = 0; i < sv->count; i++) {
		if (i >= sv->config->service_count)
			leave(sv, (uint16_t)i);
		else if (plan->step[i].old >= 0)
			take_or_renew(sv, (uint16_t)i, plan->step[i].wanted);
		else
			begin_new(sv, (uint16_t)i, plan->step[i].wanted);
	}
	edges_make(sv);
	links_find(sv);
	close_unnamed_sockets(sv);
	follow_machine(sv, old);
	cluster_reload(sv, other_cluster);
	/* Last: whoever reads files again finds all of them. */
	for (size_t i = 0; i < sv->config->service_count; i++)
		follow(sv, (uint16_t)i, plan->step[i].follows);
	free_retired(sv);
	if (sv->renumbered)
		sv->renumbered(sv);
}

static bool has_size(const struct service_def *def)
{
	return def->kind == SERVICE_POOL || def->prefork;
}

static void forget_sizes_of_other_pools(struct supervisor *sv)
{
	size_t kept = 0;

	for (size_t i = 0; i < sv->source.pool_size_count; i++) {
		int index = config_find(sv->config, sv->pool_size[i].name);
		if (index >= 0 && has_size(&sv->config->service[index]))
			sv->pool_size[kept++] = sv->pool_size[i];
	}
	sv->source.pool_size_count = kept;
}

/* Whether they differ in nothing but their size. */
static bool only_resized(const struct service_def *a, const struct service_def *b)
{
	return a->prefork && b->prefork && a->prefork_count != b->prefork_count;
}

/* What a new size of a pool is put upon are the files that the others run by. */
static void check_unchanged(const struct supervisor *sv, const struct config *new,
			    struct config_report *report)
{
	bool same = memcmp(sv->config->sources, new->sources, DIGEST_BYTES) == 0;

	for (size_t i = 0; i < new->service_count &&same; i++) {
		const struct service_def *def = &new->service[i];
		int index = config_find(sv->config, def->name);
		same = index < 0 || reload_same_process(&sv->config->service[index], def) ||
		       only_resized(&sv->config->service[index], def);
	}
	if (!same)
		config_report_add(report, "services", 0,
				  "their files were changed since they were loaded: supervisor "
				  "reload first, or change them back");
}

static void begin(void)
{
	outcome.count = outcome.kept = 0;
	outcome.put_off = false;
	outcome.warning[0] = '\0';
	memset(&outcome.findings, 0, sizeof(outcome.findings));
}

/* For who reads the console. */
static int refused(void)
{
	const struct config_report *report = &outcome.findings;

	for (size_t i = 0; i < report->count && i < CONFIG_FINDINGS_MAX; i++)
		log_warnx("reload refused: %s", report->finding[i]);
	return -1;
}

/* Loads what is there and makes a plan of it. False: refused; nothing is left of it. */
static bool prepare(struct supervisor *sv, const struct config_source *source, bool only_sizes,
		    struct reload_plan *plan)
{
	struct config_report *report = &outcome.findings;
	struct config *config = compiler_load(source, COMPILE_AT_RELOAD, report);

	/* A slow machine may need longer for that than a lease is held without a word: it was
	 * renewed meanwhile, and what serves by it goes on. */
	cluster_catch_up(sv);
	if (config && only_sizes)
		*report = (struct config_report){0};
	if (config) {
		reload_plan_make(sv, config, plan, report);
		if (only_sizes)
			check_unchanged(sv, config, report);
	}
	if (config && report->count == 0 && !only_sizes)
		outcome.put_off = !verify_config(sv, config, report);
	if (config && report->count == 0 && !outcome.put_off) {
		tell(sv, plan);
		return true;
	}
	config_free(config);
	free_unused_filters(sv);
	return false;
}

static int load(struct supervisor *sv, bool only_sizes)
{
	static struct reload_plan plan;
	struct config_report *report = &outcome.findings;
	struct config_source source = sv->source;

	if (sv->goal != GOAL_RUN) {
		config_report_add(report, "reload", 0, "this node is shutting down");
		return refused();
	}
	source.leave_out = only_sizes; /* what it started without is no news */
	source.pool_size = sv->pool_size;
	if (!prepare(sv, &source, only_sizes, &plan))
		return refused();
	if (!update_copy(sv, plan.config, report)) {
		outcome.count = outcome.kept = 0;
		config_free(plan.config);
		free_unused_filters(sv);
		return refused();
	}
	carry_out(sv, &plan);
	forget_sizes_of_other_pools(sv);
	free_unused_filters(sv);
	log_info("configuration reloaded: %zu services kept, %zu others", outcome.kept,
		 outcome.count);
	supervise_settle(sv);
	return 0;
}

int reload(struct supervisor *sv)
{
	begin();
	return load(sv, false);
}

const char *reload_awake(struct supervisor *sv)
{
	static char awake[AWAKE_MAX * NAME_BYTES + 1];
	static struct config_report report;
	static struct reload_plan plan;

	if (sv->goal != GOAL_RUN || !sv->config->cluster)
		return "this node serves no sites";
	small_file_readf(awake, sizeof(awake), "%s/" AWAKE_LIST, sv->run_dir);
	sv->source.awake = awake;
	struct config_source source = sv->source;
	source.running = sv->config;
	source.pool_size = sv->pool_size;
	source.leave_out = true; /* one site's problem must not keep the others from waking */
	report.count = report.seen = 0;
	struct config *config = compiler_load(&source, COMPILE_AT_RELOAD, &report);
	cluster_catch_up(sv);
	if (!config)
		return report.latest;
	report.count = 0;
	reload_plan_make(sv, config, &plan, &report);
	if (report.count > 0 || !update_copy(sv, config, &report)) {
		config_free(config);
		return report.latest;
	}
	carry_out(sv, &plan);
	supervise_settle(sv);
	return NULL;
}

static bool owed; /* a reload that was put off, and for which no client waits */

void reload_unasked(struct supervisor *sv)
{
	owed = reload(sv) < 0 && outcome.put_off;
}

void reload_if_owed(struct supervisor *sv)
{
	if (owed && !verify_running())
		reload_unasked(sv);
}

/* Whether the files say something else of the cluster than this node goes by. */
static bool is_cluster_changed(struct supervisor *sv)
{
	struct config_source source = sv->source;

	begin();
	source.profile = NULL;
	struct config *config = compiler_load(&source, COMPILE_AT_RELOAD, &outcome.findings);
	const bool changed = config && config->cluster && is_other_cluster(sv->config, config);
	if (!config)
		refused();
	config_free(config);
	return changed;
}

bool reload_before_restart(struct supervisor *sv, uint16_t *index)
{
	const struct instance *instance = sv->instance[*index];

	if (instance != sv->gossip || !is_cluster_changed(sv))
		return true;
	reload_unasked(sv);
	*index = instance->index;
	return instance == sv->gossip;
}

int reload_check(struct supervisor *sv, const char *with)
{
	static struct reload_plan plan;
	struct config_source source = sv->source;
	char path[PATH_MAX];
	struct stat st;

	begin();
	source.pool_size = sv->pool_size;
	snprintf(path, sizeof(path), "%s/%s",
		 source.directory ? source.directory : "/etc/supervisor", with ? with : "");
	if (with && stat(path, &st) == 0 && S_ISDIR(st.st_mode))
		source.directory = path;
	else
		source.cluster_file = with;
	if (!prepare(sv, &source, false, &plan))
		return -1;
	config_free(plan.config);
	free_unused_filters(sv);
	return 0;
}

static void set_size(struct supervisor *sv, const char *pool, size_t members)
{
	size_t i = 0;

	while (i < sv->source.pool_size_count && strcmp(sv->pool_size[i].name, pool) != 0)
		i++;
	if (members == 0 && i < sv->source.pool_size_count) {
		sv->pool_size[i] = sv->pool_size[--sv->source.pool_size_count];
	} else if (members > 0) {
		snprintf(sv->pool_size[i].name, SERVICE_NAME_BYTES, "%s", pool);
		sv->pool_size[i].members = members;
		if (i == sv->source.pool_size_count)
			sv->source.pool_size_count++;
	}
}

int reload_scale(struct supervisor *sv, const char *pool, size_t members)
{
	struct pool_size before[POOL_SIZES_MAX];
	size_t count = sv->source.pool_size_count;
	int index = config_find(sv->config, pool);

	begin();
	if (index < 0 || !has_size(&sv->config->service[index]))
		config_report_add(&outcome.findings, pool, 0,
				  "it is no pool: its file has no \"instances\"");
	else if (count == POOL_SIZES_MAX)
		config_report_add(&outcome.findings, pool, 0,
				  "%d other pools have another size than their files say already",
				  POOL_SIZES_MAX);
	if (outcome.findings.count > 0)
		return refused();
	memcpy(before, sv->pool_size, sizeof(before));
	set_size(sv, pool, members);
	if (load(sv, true) == 0)
		return 0;
	memcpy(sv->pool_size, before, sizeof(before));
	sv->source.pool_size_count = count;
	return -1;
}

/* --- while things come to rest */

/* These are set when a socket is opened. */
static bool same_socket_options(const struct service_def *a, const struct service_def *b)
{
	return a->has_user == b->has_user && a->uid == b->uid && a->gid == b->gid &&
	       a->listen_gid == b->listen_gid && a->defer_accept_ms == b->defer_accept_ms;
}

void reload_use_next(struct supervisor *sv, uint16_t index)
{
	struct instance *instance = sv->instance[index];
	const struct service_def *old = instance->def;

	instance->only_reload = false;
	if (!instance->next)
		return;
	const bool kept =
		same_socket_options(old, instance->next) && readmit(sv, old, instance->next);
	for (size_t i = 0; i < old->listen_count && !kept; i++)
		listen_close(&sv->sockets, &old->listen[i]);
	instance_redefine(instance, instance->next);
	instance->next = NULL;
	instance->reason[0] = '\0';
	close_unnamed_sockets(sv);
	free_retired(sv);
	sv->edges_stale = true;
}

static void drop(struct supervisor *sv, size_t index)
{
	instance_release(sv->instance[index]);
	sv->count--;
	for (size_t i = index; i < sv->count; i++) {
		sv->instance[i] = sv->instance[i + 1];
		sv->instance[i]->index = (uint16_t)i;
		sv->service[i] = sv->service[i + 1];
	}
	for (size_t i = 0; i < sv->count; i++)
		sv->service[i].blocker = 0; /* decided anew */
	sv->edges_stale = true;
}

void reload_settle(struct supervisor *sv)
{
	size_t before = sv->count;

	/* On the way to a shutdown, everybody may be in the middle of something. */
	for (size_t i = sv->count; i-- > sv->config->service_count && sv->goal == GOAL_RUN;)
		if (instance_rests(sv->instance[i]))
			drop(sv, i);
	if (sv->count != before) {
		close_unnamed_sockets(sv);
		free_retired(sv);
		if (sv->renumbered)
			sv->renumbered(sv);
	}
	if (sv->edges_stale)
		edges_make(sv);
}
