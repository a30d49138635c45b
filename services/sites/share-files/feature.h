/* The sites' directories on the data nodes: creating, filling, owning and cleaning them. */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_FEATURE_H
#define SUPERVISOR_SERVICES_SHARE_FILES_FEATURE_H

#include "src/site/site.h"

extern const struct feature share_files_feature;

struct files_site {
	const char *seed;     /* NULL, or the directory that a new site starts as a copy of */
	bool brings_sessions; /* they arrive with its databases; set by services/operation/move */
};

static inline struct files_site *files_site(const struct cluster_share *site)
{
	return feature_settings(&share_files_feature, KEYS_SITE, &site->settings);
}

int old_sessions_worker(int argc, char **argv);
int share_dirs_worker(int argc, char **argv);
int share_files_worker(int argc, char **argv);
int share_owner_worker(int argc, char **argv);
int cmd_fill(int argc, char **argv);
int share_owners_worker(int argc, char **argv);
int site_folders_worker(int argc, char **argv);

#endif
