/* supervisor suspend SITE, supervisor resume SITE: change the site's key `suspended`. */
#include "services/nfs/nfsd/culprit.h"
#include "services/nfs/nfsd/exports.h"
#include "services/operation/move/feature.h"
#include "services/operation/quarantine/feature.h"
#include "services/operation/settings/cmd_apply.h"
#include "services/operation/site/site_edit.h"
#include "src/base/log.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/current.h"

/* By its name, or as the kernel's reports call it. */
static const struct cluster_share *find_site(const struct cluster *cluster, const char *word)
{
	char name[NAME_BYTES];
	uint32_t export = 0;

	culprit_is_nfsd(word, &export);
	for (size_t i = 0; export != 0 && i < cluster->share_count; i++)
		if (exports_share_id(cluster->share[i].name) == export)
			return &cluster->share[i];
	return site_name(word, name) ? cluster_find_share(cluster, name) : NULL;
}

static const char *change(struct arena *arena, const char *word, const char *text,
			  enum site_suspension to)
{
	const struct cluster *cluster = current_parse(arena, "cluster.conf", text);
	const struct cluster_share *site = cluster ? find_site(cluster, word) : NULL;

	if (cluster && !site)
		log_warnx("found \"%s\", expected a site of the cluster file", word);
	if (!site)
		return NULL;
	/* Both verbs end the pause of a move, which would undo them. */
	const bool paused = move_site(site)->step == MOVE_OUT;
	if (site->suspended == to && !paused)
		return text;
	if (site->suspended == SITE_RESTORING || site->suspended == SITE_EMPTY) {
		log_warnx("%s waits for the end of a restore", site->name);
		return NULL;
	}
	return site_edit_change(arena, text, site->section, NULL,
				paused ? "suspended moving" : "suspended",
				to == SITE_SUSPENDED ? "suspended = yes\n" : "");
}

static const char *suspend(struct arena *arena, const struct client_options *options,
			   const char *text)
{
	return change(arena, options->argument[0], text, SITE_SUSPENDED);
}

static const char *resume(struct arena *arena, const struct client_options *options,
			  const char *text)
{
	return change(arena, options->argument[0], text, SITE_SERVED);
}

int quarantine_suspend(const struct client_options *options)
{
	return apply_edit(options, suspend);
}

int cmd_suspend(int argc, char **argv)
{
	struct client_options options;

	return client_options(argc, argv, 1, 1, &options) < 0 ? EXIT_USAGE
							      : quarantine_suspend(&options);
}

int cmd_resume(int argc, char **argv)
{
	struct client_options options;

	return client_options(argc, argv, 1, 1, &options) < 0 ? EXIT_USAGE
							      : apply_edit(&options, resume);
}
