#include "src/init/lock_down.h"

#include <errno.h>
#include <linux/capability.h>
#include <stdio.h>
#include <string.h>

#include "src/base/log.h"
#include "src/kernel/modules.h"
#include "src/machine/lockdown.h"
#include "src/process/privilege.h"

static bool loads_modules(const struct service_def *def)
{
	return def->start.builtin && strcmp(def->start.argv.word[0], "module") == 0;
}

/* It may still need a module: what loads some, and what is wanted here and not up. A pool speaks
 * for its members. */
static bool is_waited_for(const struct supervisor *sv, size_t i)
{
	const struct graph_service *s = &sv->service[i];
	const struct service_def *def = sv->instance[i]->def;

	if (s->life.state == LIFE_READY || def->pool >= 0)
		return false;
	return loads_modules(def) || (s->wanted && def->refused) ||
	       (s->wanted && s->conditions_hold && !s->life.listens && s->life.state != LIFE_ENDED);
}

static const struct service_def *waited_for(const struct supervisor *sv)
{
	for (size_t i = 0; i < sv->count; i++)
		if (is_waited_for(sv, i))
			return sv->instance[i]->def;
	return NULL;
}

static bool is_wanted(const struct supervisor *sv)
{
	return sv->machine && sv->config->lock_down && sv->goal == GOAL_RUN;
}

uint64_t lock_down_capabilities(const struct config *config)
{
	uint64_t capabilities = config->capabilities;

	for (size_t i = 0; i < config->service_count; i++) /* variables are expanded in these */
		capabilities |= config->service[i].capabilities;
	return capabilities & ~(UINT64_C(1) << CAP_SYS_MODULE);
}

void lock_down_if_due(struct supervisor *sv)
{
	if (sv->locked_down || !is_wanted(sv) || waited_for(sv))
		return;
	sv->locked_down = true;
	sv->lock_down_error = lockdown_modules() < 0 ? errno : 0;
	sv->dropped_capabilities = lockdown_apply(lock_down_capabilities(sv->config));
	if (sv->lock_down_error)
		log_warnx("lock-down: the kernel goes on taking modules: %s",
			  strerror(sv->lock_down_error));
	log_info("lock-down: %sno capability that no service needs",
		 sv->lock_down_error ? "" : "no more kernel modules, ");
}

/* A module that the service loads and the kernel does not have; NULL: none. */
static const char *absent_module(const struct supervisor *sv, const struct service_def *def)
{
	if (!loads_modules(def))
		return NULL;
	const int index = supervise_find(sv, def->name);
	if (index >= 0 && sv->service[index].life.state == LIFE_READY &&
	    memcmp(sv->instance[index]->def->digest, def->digest, DIGEST_BYTES) == 0)
		return NULL;
	for (size_t i = 1; i < def->start.argv.count; i++)
		if (!modules_present(def->start.argv.word[i]))
			return def->start.argv.word[i];
	return NULL;
}

const char *lock_down_obstacle(const struct supervisor *sv, const struct config *config, char *text,
			       size_t text_bytes)
{
	const uint64_t lacking = lock_down_capabilities(config) & sv->dropped_capabilities;
	const char *module = NULL;
	char names[96];

	for (size_t i = 0; sv->locked_down && !module && i < config->service_count; i++)
		module = absent_module(sv, &config->service[i]);
	text[0] = '\0';
	if (module)
		snprintf(text, text_bytes, "a reboot is needed to load the kernel module %s",
			 module);
	else if (lacking)
		snprintf(text, text_bytes, "a reboot is needed before a service can have %s",
			 privilege_names(lacking, names, sizeof(names)));
	return text;
}

const char *lock_down_missing(const struct supervisor *sv, char *text, size_t text_bytes)
{
	const struct service_def *def = is_wanted(sv) && !sv->locked_down ? waited_for(sv) : NULL;

	text[0] = '\0';
	if (def)
		snprintf(text, text_bytes, "not before %s is ready: kernel modules can be loaded",
			 def->name);
	else if (sv->lock_down_error)
		snprintf(text, text_bytes, "failed: kernel modules can be loaded: %s",
			 strerror(sv->lock_down_error));
	else if (sv->locked_down)
		lock_down_obstacle(sv, sv->config, text, text_bytes);
	return text;
}
