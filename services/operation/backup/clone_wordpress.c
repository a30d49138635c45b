#include "services/operation/backup/clone_wordpress.h"

#include <regex.h>
#include <string.h>

#include "src/base/log.h"

#define BEGIN  "\n// Added by `supervisor site clone`: this copy uses its own host name.\n"
#define END    "// End of the lines of `supervisor site clone`.\n"
#define ADVICE "its login may lead to the live site until you run `wp search-replace` in %s"

/*
 * Filters, not WP_HOME: the file may define that already, and the URL's scheme and path must stay.
 * They do nothing if the file is copied back to the live site. With `old-path`, /srv/SITE is a link.
 */
static void print_filters(FILE *to, const struct cluster_share *clone)
{
	fprintf(to,
		BEGIN
		"if (strpos(__FILE__, '/srv/%s/') === 0 || @is_link('/srv/%s')) (function ($clone) "
		"{\n"
		"    $hook = function ($name, $function) {\n"
		"        if (function_exists('add_filter')) add_filter($name, $function, 9999);\n"
		"        else $GLOBALS['wp_filter'][$name][9999][] =\n"
		"            ['function' => $function, 'accepted_args' => 1];\n"
		"    };\n"
		"    $live = [];\n"
		"    $rename = function ($text) use ($clone, &$live) {\n"
		"        $hosts = '~//(www\\.)?(' . implode('|', $live) . ')(?!\\.?[\\w-])~i';\n"
		"        return $live && is_string($text)\n"
		"            ? preg_replace($hosts, \"//$clone\", $text) : $text;\n"
		"    };\n"
		"    $learn = function ($url) use ($rename, &$live) {\n"
		"        if ($host = parse_url((string)$url, PHP_URL_HOST))\n"
		"            $live[$host] = preg_quote(preg_replace('~^www\\.~', '', $host), "
		"'~');\n"
		"        return $rename($url);\n"
		"    };\n"
		"    foreach (['option_home', 'option_siteurl'] as $name) $hook($name, $learn);\n"
		"    foreach (['wp_redirect', 'the_content', 'render_block', 'wp_nav_menu',\n"
		"              'content_url', 'plugins_url'] as $name) $hook($name, $rename);\n"
		"})('%s');\n" END,
		clone->name, clone->name, clone->host);
}

/* The end of the first match; NULL: there is none. */
static const char *after(const char *text, const char *pattern)
{
	regmatch_t match;
	regex_t regex;

	if (regcomp(&regex, pattern, REG_EXTENDED | REG_ICASE) != 0)
		fatalx("cannot compile the pattern %s", pattern);
	const bool found = regexec(&regex, text, 1, &match, 0) == 0;
	regfree(&regex);
	return found ? text + match.rm_eo : NULL;
}

#define BLANK "([[:space:]]|/\\*([^*]|\\*+[^*/])*\\*+/|(//|#)[^\n]*\n)*"
/* PHP allows no other statement before these. */
#define PROLOGUE "<\\?php(" BLANK "(declare|namespace)[ (][^;{]*[;{])*"

void clone_print_wordpress_config(FILE *to, const char *text, const struct cluster_share *clone)
{
	const char *old = strstr(text, BEGIN), *old_end = old ? strstr(old, END) : NULL;
	const char *place = old_end ? old : after(text, PROLOGUE);

	if (!place || after(text, "['\"]MULTISITE['\"][[:space:]]*,[[:space:]]*(true|1)")) {
		log_warnx("warning: " WORDPRESS_CONFIG " %s: " ADVICE,
			  place ? "is of a multisite network" : "has no <?php", clone->host);
		fputs(text, to);
		return;
	}
	fwrite(text, 1, (size_t)(place - text), to);
	print_filters(to, clone);
	fputs(old_end ? old_end + strlen(END) : place, to);
	log_info(WORDPRESS_CONFIG
		 " now gives WordPress the host name %s; its database keeps the old one",
		 clone->host);
}
