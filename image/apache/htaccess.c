/* Shows each line of a request's .htaccess files to the other parts, before Apache parses it. */
#include "site.h"

struct watched {
	ap_configfile_t *file;
	struct call *call;
	unsigned old_php_depth;
};

static apr_status_t read_line(void *line, apr_size_t bytes, void *owner)
{
	struct watched *watched = owner;
	const apr_status_t status = watched->file->getstr(line, bytes, watched->file->param);

	if (status == APR_SUCCESS) {
		php_adapt_line(line, &watched->old_php_depth);
		caching_note_line(watched->call, line);
		fallback_note_line(watched->call, line);
	}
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

	*path = ap_make_full_path(r->pool, folder, name);
	const apr_status_t status = ap_pcfg_openfile(&watched.file, r->pool, *path);
	if (status == APR_SUCCESS)
		*file = ap_pcfg_open_custom(r->pool, *path,
					    apr_pmemdup(r->pool, &watched, sizeof(watched)), NULL,
					    read_line, close_file);
	return status;
}

void htaccess_register(void)
{
	ap_hook_open_htaccess(open_watched, NULL, NULL, APR_HOOK_MIDDLE);
}
