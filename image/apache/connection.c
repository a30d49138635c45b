#include "site.h"

#include <ap_listen.h>
#include <apr_portable.h>
#include <fcntl.h>
#include <http_ssl.h>
#include <unistd.h>

#define LISTENER 3

APLOG_USE_MODULE(site);

const char *site_directory, *site_php_socket, *site_old_path;

struct call *call_of(const conn_rec *connection)
{
	return ap_get_module_config(connection->conn_config, &site_module);
}

const char *call_param(const conn_rec *connection, const char *name)
{
	const struct call *call = call_of(connection);
	const char *value = call ? apr_table_get(call->params, name) : NULL;

	return value ? value : "";
}

/* Apache reads its configuration twice, and closes the first one's listeners. */
static int adopt_listener(apr_pool_t *pool, apr_pool_t *log, apr_pool_t *scratch,
			  server_rec *server)
{
	ap_listen_rec *listener = apr_pcalloc(server->process->pool, sizeof(*listener));
	int fd = fcntl(LISTENER, F_DUPFD_CLOEXEC, LISTENER);

	if (fd < 0 || apr_os_sock_put(&listener->sd, &fd, server->process->pool) != APR_SUCCESS ||
	    apr_socket_addr_get(&listener->bind_addr, APR_LOCAL, listener->sd) != APR_SUCCESS ||
	    !site_directory || !site_php_socket) {
		ap_log_error(APLOG_MARK, APLOG_EMERG, 0, server,
			     "expected SiteDirectory, SitePHP, and a socket as descriptor 3");
		return DONE;
	}
	listener->active = 1;
	listener->protocol = "http";
	ap_listeners = listener;
	return OK;
}

/* ErrorLog needs a path, and the sandbox has none for the service's log. */
static int log_to_service(apr_pool_t *pool, apr_pool_t *log, apr_pool_t *scratch,
			  server_rec *server)
{
	return apr_file_open_stdout(&server->error_log, log) == APR_SUCCESS ? OK : DONE;
}

static bool set_address(conn_rec *c, const char *host, const char *port, apr_sockaddr_t **address,
			char **text)
{
	const char *value = call_param(c, host);

	return apr_sockaddr_info_get(address, value, strchr(value, ':') ? APR_INET6 : APR_INET,
				     (apr_port_t)apr_atoi64(call_param(c, port)), 0,
				     c->pool) == APR_SUCCESS &&
	       apr_sockaddr_ip_get(text, *address) == APR_SUCCESS;
}

static int begin_call(conn_rec *c)
{
	if (call_of(c))
		return DECLINED;
	struct call *call = apr_pcalloc(c->pool, sizeof(*call));
	call->connection = c;
	ap_set_module_config(c->conn_config, &site_module, call);
	const bool complete = fastcgi_read_params(call);
	if (complete && strcmp(call_param(c, "SERVER_SOFTWARE"), "supervisor") == 0) {
		fastcgi_pass_through(call);
	} else if (complete &&
		   set_address(c, "REMOTE_ADDR", "REMOTE_PORT", &c->client_addr, &c->client_ip) &&
		   set_address(c, "SERVER_ADDR", "SERVER_PORT", &c->local_addr, &c->local_ip)) {
		fastcgi_translate(call);
		return DECLINED;
	} else if (complete) {
		ap_log_cerror(APLOG_MARK, APLOG_ERR, 0, c, "found a request without its addresses");
	}
	if (c->cs)
		c->cs->state = CONN_STATE_LINGER;
	return OK;
}

static int is_https(conn_rec *c)
{
	return *call_param(c, "HTTPS") ? OK : DECLINED;
}

static const char *scheme(const request_rec *r)
{
	return is_https(r->connection) == OK ? "https" : "http";
}

static apr_port_t default_port(const request_rec *r)
{
	return is_https(r->connection) == OK ? DEFAULT_HTTPS_PORT : DEFAULT_HTTP_PORT;
}

/* A subrequest does not inherit it. */
static int set_document_root(request_rec *r)
{
	ap_set_document_root(r, call_param(r->connection, "DOCUMENT_ROOT"));
	return OK;
}

/* What only the web node knows. */
static int export_params(request_rec *r)
{
	static const char *const names[] = {"HTTPS",	       "AUTH_TYPE",	   "REMOTE_USER",
					    "PAGE_CACHE_PASS", "PAGE_CACHE_FETCH", NULL};

	for (const char *const *name = names; *name; name++)
		if (*call_param(r->connection, *name))
			apr_table_setn(r->subprocess_env, *name, call_param(r->connection, *name));
	return DECLINED;
}

static void register_hooks(apr_pool_t *pool)
{
	ap_hook_check_config(adopt_listener, NULL, NULL, APR_HOOK_MIDDLE);
	ap_hook_open_logs(log_to_service, NULL, NULL, APR_HOOK_LAST);
	ap_hook_process_connection(begin_call, NULL, NULL, APR_HOOK_REALLY_FIRST);
	ap_hook_ssl_conn_is_ssl(is_https, NULL, NULL, APR_HOOK_MIDDLE);
	ap_hook_http_scheme(scheme, NULL, NULL, APR_HOOK_MIDDLE);
	ap_hook_default_port(default_port, NULL, NULL, APR_HOOK_MIDDLE);
	ap_hook_create_request(set_document_root, NULL, NULL, APR_HOOK_LAST);
	ap_hook_post_read_request(export_params, NULL, NULL, APR_HOOK_FIRST);
	fastcgi_register();
	guard_register();
	htaccess_register();
	caching_register();
	fallback_register();
	php_register();
	old_host_register();
}

static const char *set_text(cmd_parms *command, void *directory, const char *value)
{
	*(const char **)command->info = value;
	return NULL;
}

static const command_rec commands[] = {
	AP_INIT_TAKE1("SiteDirectory", set_text, &site_directory, RSRC_CONF, "the site's top"),
	AP_INIT_TAKE1("SiteOldPath", set_text, &site_old_path, RSRC_CONF, "the key old-path"),
	AP_INIT_TAKE1("SitePHP", set_text, &site_php_socket, RSRC_CONF, "the socket of php-fpm"),
	{0},
};

module site_module = {STANDARD20_MODULE_STUFF, .cmds = commands, .register_hooks = register_hooks};
