/*
 * `php_value` and `php_flag`. <IfModule> knows this module by the name of this file.
 *
 * release.php.in applies the values. php-fpm's own PHP_VALUE would stay in the worker, for the pages
 * of other folders.
 */
#include "site.h"

#include <apr_atomic.h>

APLOG_USE_MODULE(php);

static apr_table_t *values_of(const request_rec *r)
{
	return ap_get_module_config(r->per_dir_config, &php_module);
}

static bool is_on(const char *value)
{
	return ap_cstr_casecmp(value, "on") == 0 || strcmp(value, "1") == 0;
}

bool php_is_off(const request_rec *r)
{
	const char *engine = apr_table_get(values_of(r), "engine");

	return engine && !is_on(engine);
}

static int add_line(void *owner, const char *name, const char *value)
{
	apr_array_header_t *lines = owner;

	if (strcmp(name, "engine") != 0)
		APR_ARRAY_PUSH(lines, char *) = apr_pstrcat(lines->pool, name, "=", value, NULL);
	return true;
}

void php_export_values(request_rec *r)
{
	static apr_uint32_t logged;
	apr_array_header_t *lines = apr_array_make(r->pool, 8, sizeof(char *));

	apr_table_do(add_line, lines, values_of(r), NULL);
	if (lines->nelts == 0)
		return;
	apr_table_setn(r->subprocess_env, "HTACCESS_PHP", apr_array_pstrcat(r->pool, lines, '\n'));
	if (!apr_atomic_xchg32(&logged, 1))
		ap_log_error(APLOG_MARK, APLOG_WARNING, 0, r->server,
			     "php_value and php_flag have no effect where .user.ini or the key "
			     "`php` sets auto_prepend_file");
}

static const char *set_value(cmd_parms *command, void *values, const char *name, const char *value)
{
	apr_table_set(values, name, ap_cstr_casecmp(value, "none") == 0 ? "" : value);
	return NULL;
}

static const char *set_flag(cmd_parms *command, void *values, const char *name, const char *value)
{
	return set_value(command, values, name, is_on(value) ? "1" : "0");
}

static void *create(apr_pool_t *pool, char *folder)
{
	return apr_table_make(pool, 4);
}

static void *merge(apr_pool_t *pool, void *outer, void *inner)
{
	apr_table_t *values = apr_table_copy(pool, outer);

	apr_table_overlap(values, inner, APR_OVERLAP_TABLES_SET);
	return values;
}

static const command_rec commands[] = {
	AP_INIT_TAKE2("php_value", set_value, NULL, OR_OPTIONS, "a setting of PHP and its value"),
	AP_INIT_TAKE2("php_flag", set_flag, NULL, OR_OPTIONS, "a setting of PHP, and on or off"),
	{0},
};

module php_module = {STANDARD20_MODULE_STUFF, .create_dir_config = create,
		     .merge_dir_config = merge, .cmds = commands};
