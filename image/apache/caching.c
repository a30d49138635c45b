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

struct watched {
	ap_configfile_t *file;
	struct call *call;
};

static ap_regex_t *depends_on_client;

static apr_status_t read_line(void *line, apr_size_t bytes, void *owner)
{
	const struct watched *watched = owner;
	const apr_status_t status = watched->file->getstr(line, bytes, watched->file->param);

	if (status == APR_SUCCESS && !watched->call->depends_on_client)
		watched->call->depends_on_client =
			ap_regexec(depends_on_client, line, 0, NULL, 0) != AP_REG_NOMATCH;
	return status;
}

static apr_status_t close_file(void *owner)
{
	return ap_cfg_closefile(((struct watched *)owner)->file);
}

static apr_status_t open_watched(request_rec *r, const char *folder, const char *name,
				 ap_configfile_t **file, const char **path)
{
	struct watched watched = {.call = call_of(r->connection)};

	if (!*call_param(r->connection, "PAGE_CACHE_FETCH"))
		return AP_DECLINED;
	*path = ap_make_full_path(r->pool, folder, name);
	const apr_status_t status = ap_pcfg_openfile(&watched.file, r->pool, *path);
	if (status == APR_SUCCESS)
		*file = ap_pcfg_open_custom(r->pool, *path,
					    apr_pmemdup(r->pool, &watched, sizeof(watched)), NULL,
					    read_line, close_file);
	return status;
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
	ap_hook_open_htaccess(open_watched, NULL, NULL, APR_HOOK_MIDDLE);
	ap_hook_insert_filter(mark_response, NULL, NULL, APR_HOOK_MIDDLE);
}
