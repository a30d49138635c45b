/* Settings as an operator has them: a cluster.conf, or a directory with services and profiles as
 * well, made into an archive (store.h). */
#ifndef SERVICES_SETTINGS_BUNDLE_H
#define SERVICES_SETTINGS_BUNDLE_H

#include <stddef.h>
#include <stdint.h>

#include "services/operation/settings/channel.h"
#include "src/base/tar.h"
#include "src/clusterfile/document.h"

struct bundle {
	size_t used;  /* of the archive, without its end */
	int64_t time; /* when its cluster.conf was changed; 0: not known */
	bool folders; /* it has services or profiles */
	char archive[CHANNEL_DATA_MAX];
};

/* `path`: a file, a directory, or NULL: standard input, where either cluster.conf or a tar comes.
 * -1: said. */
int bundle_read(struct bundle *bundle, const char *path);
void bundle_empty(struct bundle *bundle);
struct span bundle_find(const struct bundle *bundle, const char *name);
struct span bundle_cluster_file(const struct bundle *bundle);
/* To an empty bundle. -1 with a message. */
int bundle_add_cluster_file(struct bundle *bundle, const char *text);
/* Likewise, the files of an archive. */
int bundle_add_all(struct bundle *bundle, const char *archive, size_t bytes);
/* Another archive's files, which are to be there as well: its services and profiles. -1: said. */
int bundle_add_folders(struct bundle *bundle, const char *archive, size_t bytes);
/* Whether it has this file, byte for byte. */
bool bundle_has(const struct bundle *bundle, const struct tar_file *file);

#endif
