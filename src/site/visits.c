#include "src/site/visits.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "src/base/small_file.h"

#define DAY_S 86400
#define OLD_S 600 /* a dead node's last report counts for so long */
#define LINE  "\nwake: "

static void mark_reported(char *report, const struct cluster *cluster, bool *due)
{
	for (char *at = report; (at = strstr(at, LINE));) {
		char name[NAME_BYTES] = "";
		at += strlen(LINE);
		memcpy(name, at, strnlen(at, NAME_BYTES - 1));
		name[strcspn(name, "\n")] = '\0';
		const struct cluster_share *site = cluster_find_share(cluster, name);
		if (site)
			due[site - cluster->share] = true;
	}
}

static bool mark_awake(const struct cluster *cluster, bool *due)
{
	static char report[REPORT_BYTES];
	DIR *reports = opendir(REPORTS);
	struct stat st;

	for (const struct dirent *entry = NULL; reports && (entry = readdir(reports));) {
		if (fstatat(dirfd(reports), entry->d_name, &st, 0) < 0 ||
		    llabs(time(NULL) - st.st_mtime) > OLD_S ||
		    small_file_read(dirfd(reports), entry->d_name, report, sizeof(report)) < 0)
			continue;
		mark_reported(report, cluster, due);
	}
	return reports && closedir(reports) == 0;
}

void visits_plan(struct visits *visits, const struct cluster *cluster, size_t unseen)
{
	const size_t minute = (size_t)(time(NULL) % DAY_S / 60);

	memset(visits->due, 0, sizeof(visits->due));
	const bool all =
		!cluster_any_site(cluster, site_can_rest) || !mark_awake(cluster, visits->due);
	for (size_t i = cluster->share_count; i-- > 0;) {
		visits->due[i] |=
			all || !site_can_rest(&cluster->share[i]) || i % (DAY_S / 60) == minute;
		if (!visits->due[i] && !visits->seen[i] && unseen > 0) {
			visits->due[i] = true;
			unseen--;
		}
		visits->seen[i] |= visits->due[i];
	}
}
