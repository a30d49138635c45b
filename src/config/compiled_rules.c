/*
 * What process 1 relies on in a configuration, beyond the range of each field (compiled.c). The
 * compiler guarantees all of it, and tells the user which line breaks it. These checks only catch
 * a broken compiler. Each function returns the name of the wrong field, or NULL.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>

#include "src/config/compiled.h"
#include "src/syntax/lines.h"

static int by_text(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static const char *repeated_text(const char *field, const void *list, size_t count,
				 const char *(*text_of)(const void *list, size_t index))
{
	if (count < 2)
		return NULL;
	const char **text = calloc(count, sizeof(*text));
	if (!text)
		return CODEC_NO_MEMORY;
	for (size_t i = 0; i < count; i++)
		text[i] = text_of(list, i);
	qsort(text, count, sizeof(*text), by_text);
	size_t i = 1;
	while (i < count && strcmp(text[i - 1], text[i]) != 0)
		i++;
	free(text);
	return i < count ? field : NULL;
}

static const char *service_name(const void *list, size_t index)
{
	return ((const struct service_def *)list)[index].name;
}

static const char *socket_text(const void *list, size_t index)
{
	return ((const struct listen_def *)list)[index].text;
}

/* These names become parts of paths: cgroups, logs, runtime directories. */
static bool is_file_name(const char *name)
{
	const size_t length = strspn(name, ALPHANUMERIC "_-.@:");

	return length > 0 && !name[length];
}

static bool are_indices_below(const uint16_t *list, size_t count, size_t end)
{
	uint8_t seen[(SERVICES_MAX + 7) / 8] = {0};

	for (size_t i = 0; i < count; i++) {
		if (list[i] >= end || seen[list[i] / 8] >> list[i] % 8 & 1)
			return false;
		seen[list[i] / 8] |= (uint8_t)(1u << list[i] % 8);
	}
	return true;
}

static const char *wrong_dependency(const struct config *config, const struct service_def *def)
{
	const size_t own = (size_t)(def - config->service);

	if (!are_indices_below(def->requires, def->requires_count, own))
		return "requires";
	if (!are_indices_below(def->wants, def->wants_count, own))
		return "wants";
	if (!are_indices_below(def->after, def->after_count, own))
		return "after";
	if (!are_indices_below(def->conflicts, def->conflicts_count, config->service_count))
		return "conflicts";
	if (def->pool >= 0 &&
	    ((size_t)def->pool >= config->service_count || def->kind == SERVICE_POOL ||
	     config->service[def->pool].kind != SERVICE_POOL))
		return "pool";
	return NULL;
}

static bool is_command(const struct command *command, bool required)
{
	return command->argv.count > 0 || (!required && !command->builtin);
}

static const char *wrong_command(const struct config *config, const struct service_def *def)
{
	const bool runs = def->kind == SERVICE_DAEMON || def->kind == SERVICE_ONESHOT;

	(void)config;
	if (!is_command(&def->start, runs) || (runs && !def->directory))
		return "start";
	if (!is_command(&def->stop, false) || !is_command(&def->reload, false) ||
	    !is_command(&def->verify, false) ||
	    !is_command(&def->limit_command, def->on_limit == LIMIT_COMMAND))
		return "command";
	if (!is_command(&def->check, false) || (def->check.argv.count > 0 && !def->check_text))
		return "check";
	if (!is_command(&def->ready_probe, def->ready == READY_PROBE) ||
	    (def->ready != READY_NOW && def->ready != READY_EXIT && !def->ready_text) ||
	    (def->ready == READY_PID_FILE && !def->ready_path) ||
	    (def->ready == READY_FD &&
	     (size_t)def->ready_fd < 3 + def->channel + def->listen_count))
		return "ready";
	return NULL;
}

static bool is_condition(const struct cluster *cluster, const struct condition *condition)
{
	switch (condition->kind) {
	case CONDITION_LEASE:
		return cluster && condition->argument &&
		       cluster_find_address(cluster, condition->argument);
	case CONDITION_MEMBER:
		return cluster && condition->argument;
	case CONDITION_PATH:
		return condition->argument;
	case CONDITION_QUORUM:
	case CONDITION_STORAGE:
		return cluster;
	case CONDITION_UNDRAINED:
		return true;
	}
	return false;
}

static bool is_socket(const struct listen_def *listen)
{
	const sa_family_t family = listen->address.ss_family;
	const char *bytes = (const char *)&listen->address;

	if (family == AF_UNIX)
		return listen->address_length > offsetof(struct sockaddr_un, sun_path) &&
		       listen->address_length <= sizeof(struct sockaddr_un) &&
		       bytes[listen->address_length - 1] == '\0';
	return family == AF_INET || family == AF_INET6;
}

static const char *wrong_list(const struct config *config, const struct service_def *def)
{
	for (size_t i = 0; i < def->condition_count; i++)
		if (!is_condition(config->cluster, &def->condition[i]))
			return "condition";
	for (size_t i = 0; i < def->template_count; i++)
		if (def->template[i].size != strlen(def->template[i].text))
			return "template";
	for (size_t i = 0; i < def->listen_count; i++)
		if (!is_socket(&def->listen[i]))
			return "listen";
	if (def->on_demand && def->listen_count > ON_DEMAND_SOCKETS_MAX)
		return "on_demand";
	return repeated_text("listen", def->listen, def->listen_count, socket_text);
}

static const char *wrong_sandbox(const struct config *config, const struct service_def *def)
{
	const struct cage *cage = &def->cage;

	(void)config;
	if (!is_file_name(def->name) || def->name[0] == '.')
		return "name";
	if (def->slice.name &&
	    (!is_file_name(def->slice.name) || strlen(def->slice.name) >= SERVICE_NAME_BYTES))
		return "slice";
	for (size_t i = 0; i < def->runtime_directories.count; i++)
		if (!is_file_name(def->runtime_directories.word[i]) ||
		    def->runtime_directories.word[i][0] == '.')
			return "runtime_directories";
	if (cage->bind_ports.count > CAGE_PORTS_MAX || cage->connect_ports.count > CAGE_PORTS_MAX ||
	    cage->denied_ports.count > CAGE_PORTS_MAX)
		return "ports";
	return cage->devices.count > CAGE_DEVICES_MAX ? "devices" : NULL;
}

static const char *wrong_cluster(const struct config *config)
{
	const struct cluster *cluster = config->cluster;
	size_t voters = 0;

	if (!config->cluster_text || config->cluster_size != strlen(config->cluster_text))
		return "cluster_text";
	if (!config->self && (config->profile || config->service_count > 0))
		return "self";
	if (config->self && (!config->node || strcmp(config->node, config->self->name) != 0))
		return "node";
	for (size_t i = 0; i < cluster->node_count; i++) {
		if (cluster->node[i].id != i + 1)
			return "id";
		voters += cluster->node[i].voter;
	}
	for (size_t i = 0; i < cluster->address_count; i++)
		if (cluster->address[i].id != i + 1 || !cluster->address[i].prefer)
			return "address";
	return voters > 0 && voters == cluster->voter_count ? NULL : "voter_count";
}

const char *compiled_broken_rule(const struct config *config)
{
	static const char *(*const rule[])(const struct config *, const struct service_def *) = {
		wrong_dependency, wrong_command, wrong_list, wrong_sandbox};
	const char *wrong = config->cluster ? wrong_cluster(config) : NULL;

	for (size_t i = 0; !wrong && i < config->service_count; i++)
		for (size_t k = 0; !wrong && k < sizeof(rule) / sizeof(rule[0]); k++)
			wrong = rule[k](config, &config->service[i]);
	return wrong ? wrong
		     : repeated_text("name", config->service, config->service_count, service_name);
}
