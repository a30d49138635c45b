/*
 * The page cache would give all clients what `Require ip` gave one. Apache sets no Vary for such
 * rules, so the .htaccess files of each request are searched for them.
 */
#include "site.h"

/* Host, scheme and URL are in the cache's key, and a request with Authorization passes it. */
#define IN_KEY "(HTTP[:_])?(Host|Authorization|X.Forwarded.(Proto|Ssl))\\b|Request_(URI|Method)\\b"
#define DEPENDS_ON_CLIENT                                                           \
	"^\\s*+(?!#)(Require\\s++(?!all\\s|valid-user|user\\s|group\\s)"            \
	"|(Allow|Deny)\\s+from\\s++(?!all\\s*$)"                                    \
	"|BrowserMatch(?!.*gzip)|SetEnvIf\\w*\\s++\"?+(?!" IN_KEY ")|<(Else)?If\\s" \
	"|.*(\\bexpr\\b|%\\{(?!" IN_KEY ")(LA-|HTTP[:_]|REMOTE_|CONN_|IPV6|TIME)))"

static ap_regex_t *depends_on_client;

void caching_note_line(struct call *call, const char *line)
{
	if (!call->depends_on_client && *call_param(call->connection, "PAGE_CACHE_FETCH"))
		call->depends_on_client =
			ap_regexec(depends_on_client, line, 0, NULL, 0) != AP_REG_NOMATCH;
}

static void mark_response(request_rec *r)
{
	if (call_of(r->connection)->depends_on_client)
		apr_table_setn(r->err_headers_out, "Site-Personal", "yes"); /* for behind.lua.in */
}

static void compile_pattern(apr_pool_t *pool, server_rec *server)
{
	depends_on_client = ap_pregcomp(pool, DEPENDS_ON_CLIENT, AP_REG_ICASE);
}

void caching_register(void)
{
	ap_hook_child_init(compile_pattern, NULL, NULL, APR_HOOK_MIDDLE);
	ap_hook_insert_filter(mark_response, NULL, NULL, APR_HOOK_MIDDLE);
}
