#include "services/php/shell/feature.h"

#include <string.h>

#include "src/clusterfile/sections.h"
#include "src/clusterfile/site_keys.h"
#include "src/clusterfile/variables.h"
#include "src/syntax/values.h"

#define OLD_PATH_MAX 200

struct shell_site {
	bool shell;
	const char *old_path, *old_top; /* NULL: none */
};

/* Empty directories of the php image. */
static const char *const old_tops[] = {"/home",	 "/home1",   "/home2", "/home3",
				       "/home4", "/var/www", NULL};

static struct shell_site *shell_site(const struct cluster_share *site)
{
	return feature_settings(&shell_feature, KEYS_SITE, &site->settings);
}

bool site_has_shell(const struct cluster_share *site)
{
	return shell_site(site)->shell;
}

static bool set_old_path(struct parser *parser, const struct place *place, const char *value)
{
	struct shell_site *site = shell_site(parser_site(parser));
	const size_t whole = strlen(value), length = whole - (whole > 0 && value[whole - 1] == '/');
	const char *path = site->old_path = arena_strndup(parser->arena, value, length);

	if (!path)
		return place_wrong(place, "out of memory");
	for (const char *const *top = old_tops; *top; top++)
		if (strncmp(path, *top, strlen(*top)) == 0 && path[strlen(*top)] == '/')
			site->old_top = *top;
	if (!site->old_top || length > OLD_PATH_MAX || path[strspn(path, ALPHANUMERIC "/._-")])
		return place_expected(place, value,
				      "a folder below /home, /home1 to /home4 or /var/www, of at "
				      "most %d letters, digits and . _ -",
				      OLD_PATH_MAX);
	return value_path(place, path);
}

static const struct key keys[] = {
	{"shell", "`no`",
	 "`yes`: pages, tasks and SSH logins have a shell, the usual tools and sendmail", 0,
	 KIND_BOOL, .at = offsetof(struct shell_site, shell)},
	{"old-path", "none", "path of the site's directory for its own code, such as `/home/shop`",
	 .set = set_old_path},
	{0},
};

/* A shell may send signals. */
static void resolve(struct parser *parser)
{
	shares_need_own_user(parser, "shell", site_has_shell);
}

static bool read_without(struct expansion *e)
{
	return site_has_shell(e->site) || variable_add(e, "");
}

static bool read_old_path(struct expansion *e)
{
	return !shell_site(e->site)->old_path || variable_add(e, shell_site(e->site)->old_path);
}

static bool read_old_top(struct expansion *e)
{
	return !shell_site(e->site)->old_top || variable_add(e, shell_site(e->site)->old_top);
}

static const struct variable variables[] = {
	{"share.shell", OF_SITE, FORM_MAYBE, .at = offsetof(struct shell_site, shell), .text = ""},
	{"share.no-shell", OF_SITE, FORM_LIST, .read = read_without},
	{"share.old-path", OF_SITE, FORM_LIST, .read = read_old_path},
	{"share.old-top", OF_SITE, FORM_LIST, .read = read_old_top},
	{0},
};

const struct feature shell_feature = {
	.keys[KEYS_SITE] = {keys, sizeof(struct shell_site)},
	.resolve = resolve,
	.variables = variables,
};
