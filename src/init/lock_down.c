#include "src/init/lock_down.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "src/base/log.h"
#include "src/machine/lockdown.h"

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

void lock_down_if_due(struct supervisor *sv)
{
	uint64_t capabilities = 0;

	if (sv->locked_down || !is_wanted(sv) || waited_for(sv))
		return;
	for (size_t i = 0; i < sv->count; i++)
		if (!loads_modules(sv->instance[i]->def))
			capabilities |= sv->instance[i]->def->capabilities;
	sv->locked_down = true;
	sv->lock_down_error = lockdown_modules() < 0 ? errno : 0;
	lockdown_apply(capabilities);
	if (sv->lock_down_error)
		log_warnx("lock-down: the kernel goes on taking modules: %s",
			  strerror(sv->lock_down_error));
	log_info("lock-down: %sno capability that no service needs",
		 sv->lock_down_error ? "" : "no more kernel modules, ");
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
	return text;
}
