/* What the keys need of an operator's own templates. */
#include "services/php/apache/feature.h"
#include "services/web/lighttpd/feature.h"

#define CONF   "lighttpd/lighttpd.conf.in:"
#define SERVED "lighttpd/served.lua.in:"
#define BEHIND "lighttpd/behind.lua.in:"

static bool is_alone(const struct cluster *cluster)
{
	return !web_settings(cluster)->front;
}

static bool is_cached_apache(const struct cluster_share *site)
{
	return site_has_apache(site) && web_site(site)->cached;
}

static bool caches_apache(const struct cluster *cluster)
{
	return cluster_any_site(cluster, is_cached_apache);
}

static bool counts_all_logins(const struct cluster *cluster)
{
	return web_settings(cluster)->login_limit;
}

/* Either hands a site's rules to the scripts. Before them, each key had a variable of its own. */
#define GUARDS	  CONF "%{share.rules}", CONF "behind.lua"
#define WEB_RULES CONF "web-rules.lua", CONF "behind.lua"

const struct override_rule web_override_rules[] = {
	{"password", {CONF "%{share.password-files}", CONF "%{share.passwords}"}, NULL},
	{"password", {GUARDS, CONF "%{share.passwords}"}, NULL},
	{"password", {SERVED "Site-Password", CONF "%{share.passwords}"}, NULL},
	{"closed", {GUARDS, CONF "%{share.closed"}, NULL},
	{"closed", {SERVED "site.closed", CONF "%{share.closed"}, NULL},
	{"no-php", {GUARDS, CONF "%{share.no-php"}, NULL},
	{"no-php", {SERVED "site[\"no-php\"]", CONF "%{share.no-php"}, NULL},
	{"htaccess htaccess-deny host-root front-controllers dashboard", {GUARDS}, NULL},
	{"requests rate-limit login-limit client-requests", {GUARDS}, NULL},
	{"root", {CONF "%{share.root}", CONF "behind.lua"}, NULL},
	{"https", {WEB_RULES, CONF "%{share.https}", CONF "%{share.by-https}"}, NULL},
	{"hsts", {WEB_RULES, CONF "%{share.hsts}"}, NULL},
	{"header", {WEB_RULES, CONF "%{share.headers}"}, NULL},
	{"redirect", {WEB_RULES, CONF "%{share.redirects}"}, NULL},
	{"idle-stop page-cache", {CONF "behind.lua"}, NULL},
	{"proxy-protocol-from", {CONF "hap-PROXY"}, is_alone},
	{"htaccess", {SERVED "site.apache"}, NULL},
	{"htaccess", {BEHIND "Site-Personal"}, caches_apache},
	{"htaccess-deny", {SERVED "site.denials"}, NULL},
	{"host-root", {SERVED "site.roots"}, NULL},
	{"front-controllers", {SERVED "site.fronts"}, NULL},
	{"requests", {SERVED "site.requests"}, NULL},
	{"rate-limit", {SERVED "site.rates"}, NULL},
	{"login-limit", {SERVED "site.logins"}, NULL},
	{"login-limit", {SERVED "site.all_logins"}, counts_all_logins},
	{"client-requests", {SERVED "\"client-requests\""}, NULL},
	{"dashboard", {SERVED "site.dashboard"}, NULL},
	{"idle-stop", {SERVED "site.store"}, NULL},
	{0},
};
