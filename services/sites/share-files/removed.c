#include "services/sites/share-files/removed.h"

#include "services/sites/database/feature.h"
#include "src/base/log.h"

/* The added site that probably replaces `removed`: one with its user, or else the first. */
static const struct cluster_share *successor(const struct cluster *old, const struct cluster *new,
					     const struct cluster_share *removed)
{
	const struct cluster_share *found = NULL;

	for (size_t i = 0; i < new->share_count; i++)
		if (!cluster_find_share(old, new->share[i].name) &&
		    (!found || new->share[i].user == removed->user))
			found = &new->share[i];
	return found;
}

void removed_sites_warn(const struct cluster *before, const struct cluster *after)
{
	for (size_t i = 0; i < before->share_count; i++) {
		const struct cluster_share *site = &before->share[i];
		if (cluster_find_share(after, site->name))
			continue;
		log_warnx("warning: %s is removed. Its files%s stay on the disks, and the same "
			  "section brings them back",
			  site->name, database_site(site)->enabled ? " and its database" : "");
		const struct cluster_share *added = successor(before, after, site);
		if (added)
			log_warnx("warning: renaming a section moves nothing: a new site starts "
				  "empty, or with its seed. To give %s another host name, keep its "
				  "section and add `names = %s`, or use `site rename`",
				  site->name, added->name);
	}
}
