/* What a site's files expect of the server from which they have come. */
#include "site.h"

#include <sys/stat.h>

#define REDIRECT "redirect:" /* of mod_rewrite, before a URL path */

/* mod_rewrite takes the document root off a rule's target, but knows it only below /srv. */
static int remove_old_root(request_rec *r)
{
	const char *root = path_below(site_directory, ap_document_root(r));

	if (!site_old_path || !root || !r->filename)
		return DECLINED;
	const char *rest =
		path_below(apr_pstrcat(r->pool, REDIRECT, site_old_path, root, NULL), r->filename);
	if (rest)
		r->filename = apr_pstrcat(r->pool, REDIRECT, *rest ? rest : "/", NULL);
	return DECLINED;
}

/*
 * cPanel's error pages. An ErrorDocument in the template would also name missing files, and so give
 * each error to the site's front controller.
 */
static int offer_error_pages(request_rec *r)
{
	static const int statuses[] = {HTTP_UNAUTHORIZED, HTTP_FORBIDDEN, HTTP_NOT_FOUND,
				       HTTP_INTERNAL_SERVER_ERROR};
	const core_dir_config *core = ap_get_core_module_config(r->per_dir_config);
	struct stat st;

	for (size_t i = 0; !r->main && i < sizeof(statuses) / sizeof(statuses[0]); i++) {
		const int index = ap_index_of_response(statuses[i]);
		if (core->response_code_exprs &&
		    apr_hash_get(core->response_code_exprs, &index, sizeof(index)))
			continue;
		const char *page = apr_psprintf(r->pool, "/%d.shtml", statuses[i]);
		if (stat(apr_pstrcat(r->pool, ap_document_root(r), page, NULL), &st) == 0)
			ap_custom_response(r, statuses[i], page);
	}
	return DECLINED;
}

void old_host_register(void)
{
	ap_hook_fixups(remove_old_root, NULL, NULL, APR_HOOK_REALLY_LAST);
	ap_hook_post_perdir_config(offer_error_pages, NULL, NULL, APR_HOOK_MIDDLE);
}
