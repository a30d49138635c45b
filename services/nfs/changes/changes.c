/*
 * Worker `@changes`: changes.h.
 *
 *   tell DIR     on a data node
 *   hear DIR     on a php node
 */
#include "services/nfs/changes/changes.h"

#include <string.h>

#include "services/nfs/changes/feature.h"
#include "services/web/lighttpd/feature.h"
#include "src/base/log.h"
#include "src/worker/worker.h"

bool changes_count(const struct cluster_share *share)
{
	return strcmp(web_site(share)->balance, "sticky") == 0;
}

int changes_worker(int argc, char **argv)
{
	const char *verb = argc == 3 && argv[2][0] == '/' ? argv[1] : "";

	if (strcmp(verb, "tell") == 0)
		return changes_tell(argv[2]);
	if (strcmp(verb, "hear") == 0)
		return changes_hear(argv[2]);
	log_warnx("expected tell DIR or hear DIR");
	return 2;
}
