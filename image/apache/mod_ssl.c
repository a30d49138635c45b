/*
 * The directives of mod_ssl that a .htaccess may have. The web nodes end TLS, so the real module
 * would take every request for plain HTTP. <IfModule> knows this module by the name of this file.
 */
#include "site.h"

#include <ap_expr.h>
#include <http_ssl.h>

APLOG_USE_MODULE(ssl);

struct demands {
	bool https;
	apr_array_header_t *expressions; /* of ap_expr_info_t *; only for HTTPS, as in mod_ssl */
};

/* Before a password is asked for, and whatever `Satisfy` says. */
static int check(request_rec *r)
{
	const struct demands *demands = ap_get_module_config(r->per_dir_config, &ssl_module);
	const char *error = NULL;

	if (!ap_ssl_conn_is_ssl(r->connection))
		return demands->https ? HTTP_FORBIDDEN : DECLINED;
	for (int i = 0; i < demands->expressions->nelts; i++)
		if (ap_expr_exec(r, APR_ARRAY_IDX(demands->expressions, i, ap_expr_info_t *),
				 &error) <= 0)
			return HTTP_FORBIDDEN;
	return DECLINED;
}

static const char *require_https(cmd_parms *command, void *owner)
{
	((struct demands *)owner)->https = true;
	return NULL;
}

static const char *require(cmd_parms *command, void *owner, const char *text)
{
	struct demands *demands = owner;
	const char *error = NULL;

	APR_ARRAY_PUSH(demands->expressions, ap_expr_info_t *) =
		ap_expr_parse_cmd(command, text, AP_EXPR_FLAG_SSL_EXPR_COMPAT, &error, NULL);
	return error;
}

static const char *ignore(cmd_parms *command, void *owner, const char *text)
{
	return NULL;
}

static void *create(apr_pool_t *pool, char *folder)
{
	const struct demands none = {false, apr_array_make(pool, 0, sizeof(ap_expr_info_t *))};

	return apr_pmemdup(pool, &none, sizeof(none));
}

static void *merge(apr_pool_t *pool, void *outer, void *inner)
{
	const struct demands *a = outer, *b = inner;
	const struct demands both = {a->https || b->https,
				     apr_array_append(pool, a->expressions, b->expressions)};

	return apr_pmemdup(pool, &both, sizeof(both));
}

static void register_hooks(apr_pool_t *pool)
{
	ap_hook_post_perdir_config(check, NULL, NULL, APR_HOOK_LAST);
}

/* SSLVerifyClient is unknown, and so closes its folder. */
static const command_rec commands[] = {
	AP_INIT_NO_ARGS("SSLRequireSSL", require_https, NULL, OR_AUTHCFG, "refuses plain HTTP"),
	AP_INIT_RAW_ARGS("SSLRequire", require, NULL, OR_AUTHCFG, "an expression that must hold"),
	AP_INIT_RAW_ARGS("SSLOptions", ignore, NULL, OR_OPTIONS, "has no effect"),
	AP_INIT_RAW_ARGS("SSLCipherSuite", ignore, NULL, OR_AUTHCFG, "has no effect"),
	AP_INIT_RAW_ARGS("SSLRenegBufferSize", ignore, NULL, OR_AUTHCFG, "has no effect"),
	{0},
};

module ssl_module = {STANDARD20_MODULE_STUFF, .create_dir_config = create,
		     .merge_dir_config = merge, .cmds = commands, .register_hooks = register_hooks};
