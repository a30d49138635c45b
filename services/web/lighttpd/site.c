#include "services/web/lighttpd/site.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/web/lighttpd/feature.h"
#include "src/syntax/host.h"
#include "src/syntax/lines.h"

/* What was written, in the arena. */
static char *finish(struct arena *arena, FILE *out, char **text, size_t *size)
{
	char *copy = out && fclose(out) == 0 ? arena_strndup(arena, *text, *size) : NULL;

	free(*text);
	return copy;
}

/* Whether `host` is one label and what follows the star of "*.example.org". */
static bool falls_under(const char *wildcard, const char *host)
{
	const char *dot = strchr(host, '.');

	return dot && dot > host && strcmp(dot, wildcard + 1) == 0;
}

static void except(FILE *out, const char *wildcard, const char *host)
{
	if (host[0] != '*' && falls_under(wildcard, host))
		fprintf(out, "(?!\\Q%s\\E(?::|$))", host);
}

/* Any one label, but for names that others have themselves. */
static void put_wildcard(FILE *out, const struct cluster *cluster,
			 const struct cluster_share *share, const char *wildcard)
{
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *other = &cluster->share[i];
		char www[4 + HOST_BYTES];

		if (other == share)
			continue;
		snprintf(www, sizeof(www), "www.%s", other->host);
		except(out, wildcard, other->host);
		except(out, wildcard, www);
		for (size_t k = 0; k < web_site(other)->names.count; k++)
			except(out, wildcard, web_site(other)->names.word[k]);
		for (size_t k = 0; k < web_site(other)->redirects.count; k += 2)
			if (web_site(other)->redirects.word[k][0] != '/')
				except(out, wildcard, web_site(other)->redirects.word[k]);
	}
	fprintf(out, "[^.:]+\\Q%s\\E", wildcard + 1);
}

bool site_names(struct arena *arena, const struct cluster_share *share, struct words *out)
{
	char *www = arena_printf(arena, "www.%s", share->host);
	bool good = www &&
		    words_add(arena, out, arena_strndup(arena, share->host, strlen(share->host)));

	if (good && !web_site(share)->www_taken)
		good = words_add(arena, out, www);
	for (size_t i = 0; good && i < web_site(share)->names.count; i++)
		good = words_add(arena, out, web_site(share)->names.word[i]);
	for (size_t i = 0; good && i < web_site(share)->redirects.count; i += 2)
		if (web_site(share)->redirects.word[i][0] != '/')
			good = words_add(arena, out, web_site(share)->redirects.word[i]);
	return good;
}

char *site_own_hosts(struct arena *arena, const struct cluster *cluster,
		     const struct cluster_share *share)
{
	struct words names = {0};
	char *text = NULL;
	size_t size = 0;

	FILE *out = site_names(arena, share, &names) ? open_memstream(&text, &size) : NULL;
	if (!out)
		return NULL;
	for (size_t i = 0; i < names.count; i++) {
		if (i > 0)
			fputc('|', out);
		if (names.word[i][0] == '*')
			put_wildcard(out, cluster, share, names.word[i]);
		else
			fprintf(out, "\\Q%s\\E", names.word[i]);
	}
	return finish(arena, out, &text, &size);
}

char *site_hosts(struct arena *arena, const struct cluster *cluster,
		 const struct cluster_share *share)
{
	return share == &cluster->share[0] ? arena_strndup(arena, ".*", 2)
					   : site_own_hosts(arena, cluster, share);
}

/* Browsers keep one password for each realm. */
char *site_password(struct arena *arena, const struct cluster_share *share, size_t index)
{
	char file[SITE_FILE_BYTES];

	site_password_file(file, share, index);
	return arena_printf(arena,
			    "\"%zu\" { auth.backend.htpasswd.userfile = var.passwords + \"%s\" "
			    "auth.require = ( \"\" => ( \"method\" => \"basic\", "
			    "\"realm\" => \"%s\", \"require\" => \"valid-user\" ) ) }",
			    index / 2, file, web_site(share)->passwords.word[index]);
}

void site_password_file(char name[SITE_FILE_BYTES], const struct cluster_share *share, size_t index)
{
	snprintf(name, SITE_FILE_BYTES, "%s%s", share->name,
		 web_site(share)->passwords.word[index + 1]);
	for (char *slash = name; (slash = strchr(slash, '/'));)
		*slash = ':';
}
