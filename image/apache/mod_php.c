/*
 * `php_value` and `php_flag`. <IfModule> knows this module by the name of this file.
 *
 * The PHP extension in php/ applies the values. php-fpm's own PHP_VALUE would stay in the worker, for
 * the pages of other folders.
 */
#include "site.h"

APLOG_USE_MODULE(php);

#define OLD_PHP	   "^\\s*<IfModule\\s+\"?(mod_php[4-8]\\.c|php[4-8]_module)\"?\\s*>"
#define OF_ENGINE  "^\\s*php_(flag|value)\\s+\"?engine\\b"
#define OUR_MODULE "<IfModule mod_php.c>\n"

static ap_regex_t *old_php, *of_engine;

/*
 * The section of an earlier PHP module is entered, but only for `engine`: to skip that would run
 * uploaded scripts. Its other values are for that PHP and its host, such as cPanel's session.save_path.
 */
void php_adapt_line(char *line, unsigned *depth)
{
	const char *text = line + strspn(line, " \t");

	if (*depth == 0 && ap_regexec(old_php, line, 0, NULL, 0) == 0) {
		apr_cpystrn(line, OUR_MODULE, strlen(line) + 1);
		*depth = 1;
	} else if (*depth > 0 && *text == '<') {
		*depth = text[1] == '/' ? *depth - 1 : *depth + 1;
	} else if (*depth > 0 && ap_regexec(of_engine, line, 0, NULL, 0) != 0) {
		*line = *line && *line != '\n' ? '#' : *line;
	}
}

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
	const char *prepend = apr_table_get(values_of(r), "auto_prepend_file");
	apr_array_header_t *lines = apr_array_make(r->pool, 8, sizeof(char *));

	apr_table_do(add_line, lines, values_of(r), NULL);
	if (lines->nelts > 0)
		apr_table_setn(r->subprocess_env, "HTACCESS_PHP",
			       apr_array_pstrcat(r->pool, lines, '\n'));
	if (prepend) /* for release.php.in */
		apr_table_setn(r->subprocess_env, "HTACCESS_PREPEND", prepend);
}

static void compile_patterns(apr_pool_t *pool, server_rec *server)
{
	old_php = ap_pregcomp(pool, OLD_PHP, AP_REG_ICASE);
	of_engine = ap_pregcomp(pool, OF_ENGINE, AP_REG_ICASE);
}

void php_register(void)
{
	ap_hook_child_init(compile_patterns, NULL, NULL, APR_HOOK_MIDDLE);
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
