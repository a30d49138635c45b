/* What a site's files expect of the server from which they have come. */
#include "site.h"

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

void old_host_register(void)
{
	ap_hook_fixups(remove_old_root, NULL, NULL, APR_HOOK_REALLY_LAST);
}
