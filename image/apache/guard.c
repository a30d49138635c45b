/* The first handler of each request and subrequest, so it comes after all rules of the site. */
#include "site.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* As is_hidden() and is_source() in served.lua.in. */
#define HIDDEN "/\\.(?!well-known(/|$))"
#define ASSET  "\\.(css|m?js|map|html?|png|jpe?g|gif|svg|webp|avif|ico|pdf|woff2?)$"
#define BACKUP "bak|backup|old|orig|save|swp|tmp|dist|copy|txt|gz|zip"
#define OF_PHP "/(error_log|php\\.ini)$"
#define PHP_IN_NAME \
	"\\.(php(s|" BACKUP ")?|pht|phtml)(?![a-z])[^/]*$|\\.inc([^a-z/]+(" BACKUP "))?[^a-z/]*$"
/* What other hosts call PHP: application/x-httpd-ea-php82, proxy:unix:/run/fpm.sock|fcgi://… */
#define PHP_HANDLER "php(?!.*source)|fcgi"
#define CGI_HANDLER "cgi|perl|python|^proxy"

static ap_regex_t *hidden, *asset, *php_in_name, *php_handler, *cgi_handler;

static ap_regex_t *compile(apr_pool_t *pool, const char *pattern)
{
	return ap_pregcomp(pool, pattern, AP_REG_ICASE | AP_REG_DOTALL | AP_REG_DOLLAR_ENDONLY);
}

/* An error counts as a match. */
static bool matches(const ap_regex_t *pattern, const char *text)
{
	return !pattern || ap_regexec(pattern, text, 0, NULL, 0) != AP_REG_NOMATCH;
}

const char *path_below(const char *folder, const char *path)
{
	const size_t length = strlen(folder);

	return strncmp(path, folder, length) == 0 && (!path[length] || path[length] == '/')
		       ? path + length
		       : NULL;
}

/* A file below the document root, or else below the site's top. */
struct paths {
	const char *named, *stored; /* before and after its links are followed */
	const char *real;	    /* absolute */
};

static bool locate(request_rec *r, struct paths *file)
{
	char *real = apr_palloc(r->pool, PATH_MAX), root[PATH_MAX];

	if (!realpath(r->filename, real) || !realpath(ap_document_root(r), root) ||
	    !path_below(site_directory, real))
		return false;
	file->real = real;
	file->stored = path_below(path_below(root, real) ? root : site_directory, real);
	file->named = path_below(ap_document_root(r), r->filename);
	if (!file->named)
		file->named = file->stored;
	return true;
}

static bool either_matches(const ap_regex_t *pattern, const struct paths *file)
{
	return matches(pattern, file->named) || matches(pattern, file->stored);
}

static bool is_listed(request_rec *r, const char *param, const struct paths *file)
{
	const char *pattern = call_param(r->connection, param);

	return *pattern && either_matches(compile(r->pool, pattern), file);
}

static bool is_source(const char *path)
{
	return matches(php_in_name, path) && !matches(asset, path);
}

/* Apache has the owner's rights, but sends only what lighttpd could read. */
static bool is_private(request_rec *r, const struct paths *file)
{
	char *path = apr_pstrdup(r->pool, file->real);
	struct stat st;

	for (mode_t right = S_IROTH; strcmp(path, site_directory) != 0; right = S_IXOTH) {
		if (stat(path, &st) < 0 ||
		    !(st.st_mode & (st.st_gid == getegid() ? right : right << 3)))
			return true;
		*strrchr(path, '/') = '\0';
	}
	return false;
}

static int refuse(request_rec *r, const char *why)
{
	ap_log_rerror(APLOG_MARK, APLOG_ERR, 0, r, "%s is refused: %s", r->filename, why);
	return HTTP_FORBIDDEN;
}

/* `SetHandler none` switches PHP off on Debian, but would leave our AddHandler in force. */
static bool has_handler_none(request_rec *r)
{
	const core_dir_config *core = ap_get_core_module_config(r->per_dir_config);
	const char *error = NULL;
	const char *handler =
		core->expr_handler ? ap_expr_str_exec(r, core->expr_handler, &error) : "";

	return !handler || ap_cstr_casecmp(handler, "none") == 0;
}

/* php-fpm runs only the endings that fpm.conf.in names. */
static int run(request_rec *r, const struct paths *file)
{
	if (php_is_off(r) || has_handler_none(r) || is_listed(r, "SITE_NO_PHP", file) ||
	    (r->content_type && strncmp(r->content_type, "text/plain", 10) == 0))
		return refuse(r, "PHP is switched off there");
	php_export_values(r);
	r->handler =
		apr_pstrcat(r->pool, "proxy:unix:", site_php_socket, "|fcgi://localhost", NULL);
	return DECLINED;
}

static int choose_handler(request_rec *r, const struct paths *file)
{
	/* AddHandler also takes upload.php.jpg for a script. */
	const bool disguised = matches(php_in_name, file->named) && matches(asset, file->named);
	const bool wants_php = matches(php_handler, r->handler);

	if (wants_php && !disguised)
		return run(r, file);
	if (is_source(file->named) || is_source(file->stored))
		return refuse(r, "it is PHP source, and its handler is not PHP");
	if (is_private(r, file))
		return refuse(r, "its mode, or that of a folder, makes it private");
	if (wants_php)
		r->handler = "default-handler";
	else if (matches(cgi_handler, r->handler) && strncmp(r->handler, "text/", 5) != 0)
		return refuse(r, "no other programs than PHP are run");
	if (*call_param(r->connection, "FRONT_PROXY"))
		apr_table_setn(r->headers_out, "Site-File", "yes"); /* for behind.lua.in */
	return DECLINED;
}

static int guard(request_rec *r)
{
	struct paths file;

	if (!r->filename)
		return HTTP_NOT_FOUND;
	if (strcmp(r->handler, "redirect-handler") == 0 &&
	    strncmp(r->filename, "redirect:", 9) == 0)
		return DECLINED; /* mod_rewrite begins another request */
	if (r->proxyreq != PROXYREQ_NONE)
		return refuse(r, "this server is no proxy");
	if (r->finfo.filetype == APR_NOFILE)
		return fallback_handle_missing(r);
	if (!locate(r, &file))
		return refuse(r, "it is outside the site");
	if (either_matches(hidden, &file) || is_listed(r, "SITE_CLOSED", &file))
		return refuse(r, "it is hidden, is closed, or needs a password");
	if (r->finfo.filetype != APR_DIR)
		return choose_handler(r, &file);
	r->handler = DIR_MAGIC_TYPE;
	return is_private(r, &file) ? HTTP_FORBIDDEN : DECLINED;
}

static void compile_patterns(apr_pool_t *pool, server_rec *server)
{
	hidden = compile(pool, HIDDEN "|" OF_PHP);
	asset = compile(pool, ASSET);
	php_in_name = compile(pool, PHP_IN_NAME);
	php_handler = compile(pool, PHP_HANDLER);
	cgi_handler = compile(pool, CGI_HANDLER);
}

void guard_register(void)
{
	ap_hook_child_init(compile_patterns, NULL, NULL, APR_HOOK_MIDDLE);
	ap_hook_handler(guard, NULL, NULL, APR_HOOK_REALLY_FIRST - 1);
}
