/* What a site has without any rules: its front controller, and its error pages. */
#include "site.h"

#include <sys/stat.h>

/* A rule that only redirects, refuses or sets a variable leads to no page. */
#define ROUTES                                                      \
	"^\\s*+(FallbackResource\\s|ErrorDocument\\s++404\\s"       \
	"|RewriteRule\\s++\\S++\\s++(?!\"?(-(\"|\\s|$)|https?://))" \
	"(?!\\S++\\s++\"?\\[(.*,)?\\s*+(R|redirect|F|forbidden|G|gone)[]=,]))"

static ap_regex_t *routes;

void fallback_note_line(struct call *call, const char *line)
{
	call->has_routes = call->has_routes || ap_regexec(routes, line, 0, NULL, 0) == 0;
}

static bool is_file(const request_rec *r, const char *path)
{
	struct stat st;

	return stat(apr_pstrcat(r->pool, ap_document_root(r), path, NULL), &st) == 0 &&
	       S_ISREG(st.st_mode);
}

int fallback_handle_missing(request_rec *r)
{
	/* From front_controllers() in served.lua.in. */
	const char *own = call_param(r->connection, "SITE_OWN_FRONT");
	const char *script =
		*own && is_file(r, own) ? own : call_param(r->connection, "SITE_FRONT");

	if (!ap_is_initial_req(r) || call_of(r->connection)->has_routes || !*script ||
	    !is_file(r, script))
		return HTTP_NOT_FOUND;
	ap_internal_redirect(apr_pstrcat(r->pool, ap_escape_uri(r->pool, script),
					 r->args ? "?" : "", r->args, NULL),
			     r);
	return OK;
}

/*
 * cPanel's pages, and those of a site without Apache. An ErrorDocument in the template would also
 * name missing files, and so give each error to the site's front controller.
 */
static int offer_error_pages(request_rec *r)
{
	static const int statuses[] = {HTTP_UNAUTHORIZED, HTTP_FORBIDDEN, HTTP_NOT_FOUND,
				       HTTP_INTERNAL_SERVER_ERROR, HTTP_SERVICE_UNAVAILABLE};
	const core_dir_config *core = ap_get_core_module_config(r->per_dir_config);

	for (size_t i = 0; !r->main && i < sizeof(statuses) / sizeof(statuses[0]); i++) {
		const int index = ap_index_of_response(statuses[i]);
		if (core->response_code_exprs &&
		    apr_hash_get(core->response_code_exprs, &index, sizeof(index)))
			continue;
		const char *page = apr_psprintf(r->pool, "/%d.shtml", statuses[i]);
		if (is_file(r, page) ||
		    is_file(r, page = apr_psprintf(r->pool, "/%d.html", statuses[i])))
			ap_custom_response(r, statuses[i], page);
	}
	return DECLINED;
}

static void compile_pattern(apr_pool_t *pool, server_rec *server)
{
	routes = ap_pregcomp(pool, ROUTES, AP_REG_ICASE);
}

void fallback_register(void)
{
	ap_hook_child_init(compile_pattern, NULL, NULL, APR_HOOK_MIDDLE);
	ap_hook_post_perdir_config(offer_error_pages, NULL, NULL, APR_HOOK_MIDDLE);
}
