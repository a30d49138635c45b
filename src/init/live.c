#include "src/init/live.h"

#include <string.h>

#include "src/base/log.h"
#include "src/process/ports.h"
#include "src/process/template.h"

/* Whether the service had this very file already. */
static bool is_there(const struct service_def *before, const struct template_def *template)
{
	for (size_t i = 0; i < before->template_count; i++) {
		const struct template_def *old = &before->template[i];
		if (strcmp(old->path, template->path) == 0)
			return old->size == template->size &&
			       memcmp(old->text, template->text, old->size) == 0;
	}
	return false;
}

bool live_files_differ(const struct service_def *before, const struct service_def *now)
{
	for (size_t i = 0; i < now->template_count; i++)
		if (now->template[i].live && !is_there(before, &now->template[i]))
			return true;
	return false;
}

static bool same_words(const struct words *a, const struct words *b)
{
	bool same = a->count == b->count;

	for (size_t i = 0; i < a->count && same; i++)
		same = strcmp(a->word[i], b->word[i]) == 0;
	return same;
}

static bool same_ports(const struct cage *a, const struct cage *b)
{
	return same_words(&a->bind_ports, &b->bind_ports) &&
	       same_words(&a->connect_ports, &b->connect_ports) &&
	       same_words(&a->denied_ports, &b->denied_ports);
}

/* Those that `before` had not; all, without one. */
static void write_files(const struct service_def *now, const struct service_def *before)
{
	for (size_t i = 0; i < now->template_count; i++) {
		const struct template_def *template = &now->template[i];
		if (template->live && !(before && is_there(before, template)) &&
		    template_write(template, now->name) < 0)
			log_warn("%s: write %s", now->name, template->path);
	}
}

void live_executing(struct instance *instance)
{
	if (instance->files_behind)
		write_files(instance->def, NULL);
	instance->files_behind = false;
}

void live_change(struct instance *instance, const struct service_def *before)
{
	const struct service_def *now = instance->def;

	if (instance->error.fd >= 0)
		instance->files_behind |= live_files_differ(before, now);
	else
		write_files(now, before);
	if (!same_ports(&before->cage, &now->cage) && instance->cgroup_fd >= 0 &&
	    ports_attach(now, instance->cgroup_fd) < 0)
		log_warn("%s: change its ports", now->name);
}
