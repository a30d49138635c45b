#include "src/clusterfile/excerpt.h"

#include <string.h>

#define SMALL_BYTES 8192

static bool is_site(const char *at)
{
	return strncmp(at, "[site ", 6) == 0 || strncmp(at, "[share ", 7) == 0;
}

const struct cluster *cluster_parse_excerpt(struct arena *arena, const char *text, const char *site)
{
	static struct config_report ignored;
	char *excerpt = strlen(text) < SMALL_BYTES ? NULL : arena_alloc(arena, strlen(text) + 1);
	const char *mention = *site ? strstr(text, site) : NULL;
	size_t used = 0, sites = 0;

	if (!excerpt)
		return NULL;
	/* A section is left out only if it plainly begins and ends at the start of a line. */
	for (const char *at = text, *end = NULL; *at; at = end) {
		end = strchrnul(at + 1, '[');
		const bool plain = at > text && at[-1] == '\n' && is_site(at) && end[-1] == '\n';
		if (mention && mention < end)
			mention = strstr(end, site);
		else if (plain && sites++ > 0)
			continue;
		memcpy(excerpt + used, at, (size_t)(end - at));
		used += (size_t)(end - at);
	}
	const struct cluster *cluster = cluster_parse(arena, "", excerpt, used, &ignored);
	return cluster && (!*site || cluster_find_share(cluster, site)) ? cluster : NULL;
}
