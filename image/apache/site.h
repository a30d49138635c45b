/* mod_site: services/php/apache/README.md. All memory is in Apache's pools. */
#ifndef SUPERVISOR_IMAGE_APACHE_SITE_H
#define SUPERVISOR_IMAGE_APACHE_SITE_H

#include <httpd.h> /* the others need it first */

#include <apr_strings.h>
#include <http_config.h>
#include <http_connection.h>
#include <http_core.h>
#include <http_log.h>
#include <http_protocol.h>
#include <http_request.h>

/* A connection has one request. */
struct call {
	conn_rec *connection;
	apr_table_t *params;
	apr_bucket_brigade *received; /* the records up to the body */
	unsigned id;
	bool depends_on_client, has_routes; /* by the .htaccess files that were read */
};

extern const char *site_directory, *site_php_socket;
extern const char *site_old_path; /* NULL: none */

/* The rest of the path; NULL: it is elsewhere. */
const char *path_below(const char *folder, const char *path);

struct call *call_of(const conn_rec *connection);
/* "" if there is none. */
const char *call_param(const conn_rec *connection, const char *name);

bool fastcgi_read_params(struct call *call);
/* Apache then reads and writes HTTP. */
void fastcgi_translate(struct call *call);
/* Copies both ways between the client and PHP, until one of them ends. */
void fastcgi_pass_through(struct call *call);

bool php_is_off(const request_rec *r);
void php_export_values(request_rec *r);
/* May shorten the line. `depth` is 0 at the beginning of a file. */
void php_adapt_line(char *line, unsigned *depth);

void caching_note_line(struct call *call, const char *line);
void fallback_note_line(struct call *call, const char *line);
/* A handler, for a request whose file does not exist. */
int fallback_handle_missing(request_rec *r);

void fastcgi_register(void);
void guard_register(void);
void htaccess_register(void);
void caching_register(void);
void fallback_register(void);
void php_register(void);
void old_host_register(void);

#endif
