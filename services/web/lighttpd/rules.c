#include "services/web/lighttpd/rules.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/web/lighttpd/feature.h"
#include "services/php/apache/feature.h"
#include "services/php/php-cgi/feature.h"

static void put_rule(FILE *out, const char *key, const char *value)
{
	fprintf(out, " %s=", key);
	for (; *value; value++) {
		if (strchr(ALPHANUMERIC "/.*_-", *value))
			fputc(*value, out);
		else
			fprintf(out, "%%%02X", (unsigned char)*value);
	}
}

static void put_each(FILE *out, const char *key, const struct words *values, size_t stride)
{
	for (size_t i = 0; i < values->count; i += stride)
		put_rule(out, key, values->word[i]);
}

/* For web-rules.lua. */
static void put_web_rules(FILE *out, const struct cluster_share *site)
{
	const struct web_site *web = web_site(site);

	put_each(out, "redirect", &web->redirects, 1);
	put_each(out, "header", &web->headers, 1);
	if (web->https_only)
		put_rule(out, "https", "");
	if (web->hsts_days)
		fprintf(out, " hsts=%u", web->hsts_days * 86400);
	if (web->cache_ms)
		fprintf(out, " cache=%u", web->cache_ms / 1000);
}

/* For behind.lua.in. */
static void put_behind(FILE *out, const struct cluster_share *site)
{
	const struct web_site *web = web_site(site);

	put_rule(out, "balance", web->balance);
	if (web->cached)
		put_rule(out, "cached", "");
	if (site_can_rest(site))
		put_rule(out, "store", web_site_place(site).mount);
	for (size_t i = 1; site_can_rest(site) && i < web->passwords.count; i += 2)
		put_rule(out, "password-file", web->passwords.word[i]);
}

static double per_ms(const char *rate)
{
	return strtod(rate, NULL) / strtod(strchr(rate, '/') + 1, NULL);
}

/* A site that allows more than the default needs them, and counts alone. */
static void put_logins(FILE *out, const char *own, const char *of_all)
{
	if (own)
		put_rule(out, "login-limit", own);
	if (own && of_all && per_ms(own) <= per_ms(LOGIN_LIMIT_DEFAULT))
		put_rule(out, "all-logins", of_all);
}

char *site_rules(struct arena *arena, const struct cluster *cluster,
		 const struct cluster_share *site)
{
	const struct web_settings *top = web_settings(cluster);
	char *text = NULL;
	size_t size = 0;
	struct words sources = {0};
	FILE *out = web_php_sources(arena, cluster, &sources) ? open_memstream(&text, &size) : NULL;

	if (!out)
		return NULL;
	fprintf(out, "name=%s port=%u requests=%u", site->name, site->port,
		web_site(site)->requests);
	fprintf(out, " post=%llu", (unsigned long long)php_post_bytes(site));
	if (top->client_requests)
		fprintf(out, " client-requests=%u", top->client_requests);
	fputs(" php-sources=,", out);
	for (size_t i = 0; i < sources.count; i++)
		fprintf(out, "%s,", sources.word[i]);
	put_rule(out, "root", web_site(site)->root);
	put_each(out, "host-root", &web_site(site)->host_roots, 1);
	if (web_site(site)->front_controller)
		put_rule(out, "rewrite", "");
	put_rule(out, site_has_apache(site) ? "apache" : "denials", "");
	if (site->suspended)
		put_rule(out, "suspended", "");
	if (web_site(site)->dashboard)
		put_rule(out, "dashboard", "");
	put_logins(out, web_site(site)->login_limit, top->login_limit);
	put_each(out, "rate-limit", &web_site(site)->rate_limits, 1);
	put_each(out, "closed", &web_site(site)->closed, 1);
	put_each(out, "no-php", &web_site(site)->no_php, 1);
	put_each(out, "password", &web_site(site)->passwords, 2);
	put_each(out, "front-controller", &web_site(site)->front_controllers, 1);
	put_web_rules(out, site);
	if (top->front)
		put_behind(out, site);
	char *copy = fclose(out) == 0 ? arena_strndup(arena, text, size) : NULL;
	free(text);
	return copy;
}
