/*
 * Finds and fetches snapshots in all repositories (repository.h), in a task (task.h). Their tags:
 *
 *   site:NAME    has /data/NAME
 *   database     also has /data/.backup/NAME.sql.gz
 *   extra:DB     also has /data/.backup/NAME.sql.gz.extra/DB
 *   lacking      a database was dropped or emptied (lost.h). restic prunes each set of tags by
 *                itself, so these snapshots displace none that has the database
 *   lacking:DB   the same for each of them, by its name in the server
 *   incomplete   its job has failed
 *   since:TIME   the site was added after that purge of its name (purged.h)
 *   cluster      has certificates, SSH host key, purges, users' services and profiles, and
 *                /tmp/settings with cluster.conf and the secrets; the client reads these
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_SNAPSHOT_H
#define SUPERVISOR_SERVICES_BACKUP_SNAPSHOT_H

#include "services/operation/backup/request.h"
#include "services/operation/backup/restic.h"

#define DUMP_PATH BACKUP_FOLDER "/%s.sql.gz"

struct snapshot {
	const char *id, *site;	/* site "": of the cluster */
	const char *repository; /* `site` of a struct restic */
	const char *excluded;	/* a list (exclude.h), from the root directory */
	const char *extra;	/* its extra databases, with commas around them */
	const char *tags;	/* all of them, as one word */
	time_t time, since;
	uint64_t bytes, files;
	bool database, incomplete, lacking;
	bool purged;   /* of an earlier site with this name */
	bool is_trial; /* the caller's: a fetch has the memory limit, and reads its files back */
};

struct snapshots {
	struct snapshot *all; /* the oldest first */
	size_t count, purged;
};

struct snapshots snapshot_list(const struct cluster *cluster, const char *site);
/*
 * The last complete one up to `as_of`. An incomplete one counts if it has exactly that time, or if
 * there is no other. NULL: none.
 */
struct snapshot *snapshot_choose(const struct snapshots *list, time_t as_of, bool purged);
/* The one that a command asks for. It is not pruned until the task ends. */
struct snapshot snapshot_find(const struct cluster *cluster, const struct request *request);
/*
 * A directory of the snapshot, or `only` one entry of it, into NEXT/files. `next` is the absolute
 * path of a parked directory (confine.h). NEXT/excluded lists what the backup has left out there.
 */
void snapshot_fetch_files(const struct cluster *cluster, const struct snapshot *snapshot,
			  const char *directory, const char *only, const char *next);
/* With the extra ones (site_database.h). */
void snapshot_fetch_dump(const struct cluster *cluster, const struct snapshot *snapshot,
			 const char *path);

#endif
