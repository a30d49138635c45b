#include "services/nfs/nfsd/feature.h"

#include "services/nfs/nfsd/exports.h"
#include "src/clusterfile/sections.h"

/* NFS clients know a site by this id. */
static void check_ids(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;
	const struct cluster_share *clash = exports_id_clash(cluster);

	if (clash)
		config_report_add(parser->report, parser->file,
				  parser->entry_line[SECTION_SHARE][clash - cluster->share],
				  "site %s: its name gives the same file system id as another's: "
				  "rename one",
				  clash->name);
}

static const struct worker workers[] = {
	{"netns", netns_worker},
	{"nfs-clients", nfs_clients_worker},
	{"nfsd", nfsd_worker},
	{"nfsd-watchdog", nfsd_watchdog_worker},
	{"serve", serve_worker},
	{"last-crash", last_crash_worker},
	{0},
};

const struct feature nfsd_feature = {
	.resolve = check_ids,
	.workers = workers,
};
