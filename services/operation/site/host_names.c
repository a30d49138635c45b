#include "services/operation/site/host_names.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/web/lighttpd/site.h"
#include "src/base/log.h"
#include "src/syntax/host.h"

#define CLASH "%s takes the host name %s from the site %s"

struct claim {
	const char *name;
	const struct cluster_share *site;
	bool is_lost; /* the site's www. name, which another site has written */
};

/* Sorted by name. */
struct claims {
	struct arena arena;
	struct claim *claim;
	size_t count;
};

static void add(struct claims *claims, struct claim claim)
{
	claims->claim = arena_grow(&claims->arena, claims->claim, claims->count, sizeof(claim));
	if (!claims->claim || !claim.name)
		fatal("list the host names");
	claims->claim[claims->count++] = claim;
}

static int by_name(const void *left, const void *right)
{
	const struct claim *a = left, *b = right;
	const int order = strcmp(a->name, b->name);

	return order ? order : a->is_lost - b->is_lost;
}

static struct claims claims_of(const struct cluster *cluster)
{
	struct claims claims = {0};

	for (size_t i = 0; cluster && i < cluster->share_count; i++) {
		const struct cluster_share *site = &cluster->share[i];
		struct words names = {0};

		if (!site_names(&claims.arena, site, &names))
			fatal("list the host names");
		for (size_t k = 0; k < names.count; k++)
			add(&claims, (struct claim){names.word[k], site, false});
		if (web_site(site)->www_taken)
			add(&claims,
			    (struct claim){arena_printf(&claims.arena, "www.%s", site->host), site,
					   true});
	}
	if (claims.count > 0)
		qsort(claims.claim, claims.count, sizeof(*claims.claim), by_name);
	return claims;
}

static const struct cluster_share *find(const struct claims *claims, const char *name, bool is_lost)
{
	const struct claim wanted = {.name = name, .is_lost = is_lost};
	const struct claim *found =
		claims->count == 0
			? NULL
			: bsearch(&wanted, claims->claim, claims->count, sizeof(wanted), by_name);

	return found ? found->site : NULL;
}

/* The other site that would serve the name without this claim, or NULL. */
static const struct cluster_share *loser(const struct claims *claims, const struct claim *claim)
{
	const struct cluster_share *site = find(claims, claim->name, true);
	const char *parent = strchr(claim->name, '.');
	char wildcard[8 + HOST_BYTES];

	if (claim->is_lost)
		return NULL;
	if (parent && (!site || site == claim->site)) {
		snprintf(wildcard, sizeof(wildcard), "*%s", parent);
		site = find(claims, wildcard, false);
	}
	return site == claim->site ? NULL : site;
}

static bool is_same(const struct cluster_share *a, const struct cluster_share *b)
{
	return a && b && strcmp(a->name, b->name) == 0;
}

void host_names_warn(const struct cluster *cluster, struct config_report *warnings)
{
	struct claims claims = claims_of(cluster);

	for (size_t i = 0; i < claims.count; i++) {
		const struct claim *claim = &claims.claim[i];
		const struct cluster_share *other = loser(&claims, claim);
		if (other)
			config_report_add(warnings, "host names", 0, CLASH, claim->site->host,
					  claim->name, other->host);
	}
	arena_free(&claims.arena);
}

const char *host_names_new_clash(const struct cluster *old, const struct cluster *new)
{
	static char text[3 * HOST_BYTES + 80];
	struct claims before = claims_of(old), now = claims_of(new);
	bool found = false;

	for (size_t i = 0; !found && i < now.count; i++) {
		const struct claim *claim = &now.claim[i];
		const struct claim earlier = {claim->name, find(&before, claim->name, false),
					      false};
		const struct cluster_share *other = loser(&now, claim);

		found = other && !(is_same(earlier.site, claim->site) &&
				   is_same(loser(&before, &earlier), other));
		if (found)
			snprintf(text, sizeof(text), CLASH "; --force allows that",
				 claim->site->host, claim->name, other->host);
	}
	arena_free(&before.arena);
	arena_free(&now.arena);
	return found ? text : NULL;
}

void host_names_warn_of_change(const struct cluster *old, const struct cluster *new)
{
	struct claims before = claims_of(old), now = claims_of(new);

	for (size_t i = 0; i < now.count; i++) {
		const struct claim *claim = &now.claim[i];
		const struct cluster_share *above = NULL;

		if (claim->is_lost || is_same(find(&before, claim->name, false), claim->site))
			continue;
		for (const char *at = claim->name; !above && (at = strchr(at, '.'));)
			above = find(&now, ++at, false);
		if (above && above != claim->site)
			log_warnx("warning: %s is a subdomain of the site %s, and can set its "
				  "cookies",
				  claim->name, above->host);
	}
	arena_free(&before.arena);
	arena_free(&now.arena);
}
