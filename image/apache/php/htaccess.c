/*
 * A PHP extension that applies `php_value` and `php_flag`, which mod_php.c sends as the lines of
 * HTACCESS_PHP. It does so where PHP applies .user.ini: before a form is parsed, with the same
 * rights, and until the request ends.
 */
#include <php.h> /* the others need it first */

#include <SAPI.h>

#define OUR_PREPEND "/run/release-" /* php-cgi@.service */

static int (*activate_sapi)(void);

static void apply(const char *name, const char *value)
{
	zend_string *key = zend_string_init(name, strlen(name), false);

	zend_alter_ini_entry_chars(key, value, strlen(value), ZEND_INI_PERDIR,
				   ZEND_INI_STAGE_HTACCESS);
	zend_string_release(key);
}

static int activate(void)
{
	const char *of_site = PG(auto_prepend_file);
	const int result = activate_sapi();
	const char *given =
		SG(server_context) ? sapi_module.getenv(ZEND_STRL("HTACCESS_PHP")) : NULL;

	if (!given)
		return result;
	/* That of .user.ini is often a firewall. Ours includes the file of `php_value` itself. */
	const bool keeps_prepend =
		PG(auto_prepend_file) != of_site ||
		(of_site && strncmp(of_site, OUR_PREPEND, strlen(OUR_PREPEND)) == 0);
	char *lines = estrdup(given), *rest = lines;
	for (char *value = NULL; (value = strsep(&rest, "\n"));) {
		const char *name = strsep(&value, "=");
		if (value && !(keeps_prepend && strcmp(name, "auto_prepend_file") == 0))
			apply(name, value);
	}
	efree(lines);
	return result;
}

static PHP_MINIT_FUNCTION(htaccess)
{
	if (strcmp(sapi_module.name, "fpm-fcgi") == 0) {
		activate_sapi = sapi_module.activate;
		sapi_module.activate = activate;
	}
	return SUCCESS;
}

static zend_module_entry htaccess_module_entry = {STANDARD_MODULE_HEADER,
						  "htaccess",
						  NULL,
						  PHP_MINIT(htaccess),
						  NULL,
						  NULL,
						  NULL,
						  NULL,
						  NULL,
						  STANDARD_MODULE_PROPERTIES};

ZEND_GET_MODULE(htaccess)
