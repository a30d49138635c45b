/* SFTP and rsync for the sites' owners, by OpenSSH. */
#ifndef SUPERVISOR_SERVICES_SSH_FEATURE_H
#define SUPERVISOR_SERVICES_SSH_FEATURE_H

#include "src/site/site.h"

extern const struct feature ssh_feature;

#define SSH_READ_ONLY "read-only" /* the forced command of a backup key */

struct ssh_settings {
	struct words backup_keys; /* may read the files of all sites */
};

static inline struct ssh_settings *ssh_settings(const struct cluster *cluster)
{
	return feature_settings(&ssh_feature, KEYS_TOP, cluster->settings);
}

struct ssh_site {
	struct words keys; /* lines of authorized_keys(5), the backup keys included */
};

static inline struct ssh_site *ssh_site(const struct cluster_share *site)
{
	return feature_settings(&ssh_feature, KEYS_SITE, &site->settings);
}

int ssh_worker(int argc, char **argv);
int ssh_forward_worker(int argc, char **argv);
int transfer_worker(int argc, char **argv);
int site_logs_worker(int argc, char **argv);

#endif
