/* `site purge`. The site's directory goes last, so an interrupted purge can be repeated. */

#include "services/operation/backup/changeover.h"
#include "services/operation/backup/jobs.h"
#include "services/operation/backup/proof.h"
#include "services/operation/backup/purged.h"
#include "services/operation/backup/record.h"
#include "services/operation/backup/request.h"
#include "services/operation/backup/restic.h"
#include "services/operation/backup/site_database.h"
#include "services/operation/backup/task.h"
#include "services/sites/mail/count.h"
#include "services/sites/mail/journal.h"
#include "services/sites/share-files/seed.h"
#include "services/web/access-log/archive.h"
#include "services/web/certificates/pair.h"
#include "src/base/log.h"
#include "src/cli/answer.h"

/* Returns what becomes of them. */
static const char *give_up_backups(const struct cluster *cluster, const char *site)
{
	struct record record;

	purged_add(site, time(NULL));
	task_remove(restic_cache(site));
	proof_clean();
	if (!backup_settings(cluster)->repository)
		return "this cluster makes no backups";
	const char *place =
		backup_repository(cluster, record_has_repository(cluster, site) ? site : NULL);
	record_read(cluster, site, &record);
	record_remove(cluster, site);
	record_remove(cluster, task_text("%s" JOB_PROOF, site));
	record_remove(cluster, task_text("%s" JOB_INTERVAL, site));
	return record.good ? task_text("its backups remain in %s, for `restore --purged`", place)
			   : "this cluster has no record of a good backup of it";
}

void request_purge(struct worker_context *context, const struct request *request)
{
	const char *site = request->site, *top = task_text(DATA "/%s", site);
	const char *trash = task_text(RESTORE_FOLDER "/%s", site);
	char path[PAIR_PATH_BYTES];

	task_lock(site, true);
	if (!worker_reload(context))
		fatalx("cannot read the cluster file");
	answer_result("exists");
	if (cluster_find_share(context->cluster, site))
		fatalx("%s is still a site: run `site remove` first", site);
	answer_result("no-site");
	if (!task_exists(top) && !task_exists(trash))
		fatalx("found no data of a site with the short name %s", site);
	answer_result("partial");
	if (cluster_database(context->cluster))
		site_database_drop(site);
	task_remove(task_text(PAIR_STORE "/%s.pem", site));
	for (enum pair_kind kind = 0; kind < PAIR_KINDS; kind++) {
		pair_path(path, PAIR_STORE, site, kind);
		task_remove(path);
	}
	task_remove(task_text(DATA "/" FILLING "/%s", site));
	task_remove(task_text(DATA "/" COUNT_FOLDER "/%s", site));
	if (archive_delete_site(task_open(DATA), site) < 0)
		fatal("delete the access logs of %s", site);
	task_remove(task_text(DATA "/" COUNT_FOLDER "/%s" JOURNAL_NEW, site));
	task_remove(task_text(DATA "/" COUNT_FOLDER "/%s" JOURNAL_OLD, site));
	task_remove(task_text(DATA "/" COUNT_FOLDER "/%s" COUNT_ALARM, site));
	const char *backups = give_up_backups(context->cluster, site);
	/* In one step, because a site of this name may be added while the files are deleted. */
	task_remove(trash);
	task_make(RESTORE_FOLDER, 0711, 0);
	task_make(trash, 0700, 0);
	if (task_exists(top))
		task_rename(top, task_text("%s/trash", trash));
	task_remove(trash);
	task_sync();
	answer_result("applied");
	answer_line(task_text("deleted the files, the database and the certificates of %s; %s",
			      site, backups));
}
