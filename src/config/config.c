#include "src/config/config.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

struct config *config_empty(const char *profile)
{
	struct config *config = calloc(1, sizeof(*config));
	if (config)
		config->profile = profile;
	return config;
}

void config_free(struct config *config)
{
	if (!config)
		return;
	sodium_memzero(config->secret_key, sizeof(config->secret_key));
	arena_free(&config->arena);
	free(config);
}

int config_find(const struct config *config, const char *name)
{
	for (size_t i = 0; i < config->service_count; i++) {
		if (strcmp(config->service[i].name, name) == 0)
			return (int)i;
	}
	return -1;
}
