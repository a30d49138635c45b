#include "services/operation/backup/snapshot.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "services/operation/backup/exclude.h"
#include "services/operation/backup/jobs.h"
#include "services/operation/backup/purged.h"
#include "services/operation/backup/record.h"
#include "services/operation/backup/repository.h"
#include "src/worker/text.h"
#include "services/operation/backup/site_database.h"
#include "src/base/log.h"
#include "src/syntax/moment.h"
#include "src/syntax/values.h"

/*
 * For jq: the fields of each snapshot, then its list of patterns, then a NUL. In an append-only
 * repository, `restic tag` leaves the original beside its copy. restic stores a byte that is not
 * UTF-8 as U+FFFD.
 */
static const char jq_program[] =
	"map(.original // empty) as $replaced | .[] | select(.id | IN($replaced[]) | not) | "
	"([.id, .time, .summary.total_bytes_processed // 0, .summary.total_files_processed // 0, "
	"  (.tags | map(select(startswith(\"since:\")))[0][6:] // 0), "
	"  any(.tags[]; . == \"database\"), any(.tags[]; . == \"incomplete\"), "
	"  any(.tags[]; . == \"lacking\"), "
	"  \",\" + (.tags | map(select(startswith(\"extra:\"))[6:]) | join(\",\")) + \",\", "
	"  (.tags | sort | join(\",\") | @uri), "
	"  (.excludes // [] | join(\"\\n\") | split(\"\\ufffd\") | join(\"?\"))] "
	" | map(tostring) | join(\" \")), \"\\u0000\"";

static bool parse(char *id, struct snapshot *snapshot)
{
	char *time = text_split(id), *bytes = text_split(time), *files = text_split(bytes),
	     *since = text_split(files), *database = text_split(since),
	     *incomplete = text_split(database), *lacking = text_split(incomplete),
	     *extra = text_split(lacking), *tags = text_split(extra), *excluded = text_split(tags);
	struct moment moment;

	if (id[strspn(id, SMALL_ALPHANUMERIC)] || extra[strspn(extra, ALPHANUMERIC ",_-")] ||
	    !moment_parse(time, 0, &moment))
		return false;
	snapshot->id = task_text("%s", id);
	snapshot->excluded = task_text("%s", excluded);
	snapshot->extra = task_text("%s", extra);
	snapshot->tags = task_text("%s", tags);
	snapshot->time = moment.first;
	snapshot->since = strtoll(since, NULL, 10);
	snapshot->bytes = strtoull(bytes, NULL, 10);
	snapshot->files = strtoull(files, NULL, 10);
	snapshot->database = strcmp(database, "true") == 0;
	snapshot->incomplete = strcmp(incomplete, "true") == 0;
	snapshot->lacking = strcmp(lacking, "true") == 0;
	return true;
}

static void read_list(FILE *json, struct snapshot one, struct snapshots *list)
{
	static struct arena arena;
	char *text = NULL;
	size_t bytes = 0;
	pid_t pid = -1;
	const struct subprocess jq = {
		.argv = (char *[]){"/usr/bin/jq", "-j", task_text("%s", jq_program), NULL},
		.input = fileno(json),
		.prepare = confine,
		.context = &(struct confinement){.parks = false}};

	lseek(jq.input, 0, SEEK_SET);
	FILE *output = fdopen(subprocess_open(&jq, &pid), "r");
	while (output && getdelim(&text, &bytes, '\0', output) > 0) {
		if (!parse(text, &one))
			continue;
		list->all = allocated(arena_grow(&arena, list->all, list->count, sizeof(one)));
		list->all[list->count++] = one;
	}
	free(text);
	if (!output || fclose(output) != 0 || subprocess_wait(pid) != 0)
		fatalx("cannot read restic's list of snapshots");
}

static void list_repository(const struct cluster *cluster, const char *site, const char *repository,
			    struct snapshots *list)
{
	const char *tag = *site ? task_text("--tag=site:%s", site) : "--tag=cluster";
	struct restic restic = {{"snapshots", "--json", "--no-lock", tag}, .site = repository};
	FILE *json = restic_capture(&restic);
	const int code = restic_try(cluster, &restic);
	const bool is_absent = repository && repository_is_missing(&restic, code);

	if (code == 0)
		read_list(json, (struct snapshot){.site = site, .repository = repository}, list);
	else if (!is_absent && list->count == 0)
		restic_expect(&restic, code);
	else if (!is_absent || record_has_repository(cluster, site))
		log_warnx("cannot read %s, which may have later backups: %s",
			  backup_repository(cluster, repository), restic.said);
	fclose(json);
}

static int compare_times(const void *left, const void *right)
{
	const struct snapshot *a = left, *b = right;

	return a->time != b->time ? (a->time > b->time) - (a->time < b->time)
				  : b->incomplete - a->incomplete;
}

struct snapshots snapshot_list(const struct cluster *cluster, const char *site)
{
	struct snapshots list = {0};
	time_t purge = purged_time(site);

	if (*site)
		list_repository(cluster, site, site, &list);
	list_repository(cluster, site, NULL, &list);
	if (list.count > 0)
		qsort(list.all, list.count, sizeof(*list.all), compare_times);
	for (size_t i = 0; i < list.count; i++)
		purge = MAX(purge, list.all[i].since);
	for (size_t i = 0; i < list.count; i++) {
		list.all[i].purged = list.all[i].since != purge && list.all[i].time <= purge;
		list.purged += list.all[i].purged;
	}
	return list;
}

struct snapshot *snapshot_choose(const struct snapshots *list, time_t as_of, bool purged)
{
	struct snapshot *found = NULL;

	for (size_t i = 0; i < list->count && list->all[i].time <= as_of; i++) {
		struct snapshot *one = &list->all[i];
		if (one->purged == purged &&
		    (!one->incomplete || one->time == as_of || !found || found->incomplete))
			found = one;
	}
	return found;
}

static bool leaves_out(const struct snapshot *snapshot, const char *path)
{
	char *whole = task_text(DATA "/%s/%s", snapshot->site, path);

	for (char *end = whole + strlen(whole); end > whole; end = strrchr(whole, '/')) {
		*end = '\0';
		if (exclude_matches(snapshot->excluded, whole))
			return true;
	}
	return false;
}

/* The backups since a file was damaged do not have it. */
static const struct snapshot *choose_for(const struct snapshots *list,
					 const struct request *request)
{
	const struct snapshot *latest = snapshot_choose(list, request->as_of, request->purged),
			      *found = latest;

	while (found && *request->path && leaves_out(found, request->path))
		found = snapshot_choose(
			&(struct snapshots){.all = list->all, .count = (size_t)(found - list->all)},
			request->as_of, request->purged);
	return found ? found : latest;
}

struct snapshot snapshot_find(const struct cluster *cluster, const struct request *request)
{
	const char *site = request->source;
	const struct cluster_share *target = cluster_find_share(cluster, request->site);
	const bool is_rebuilt = target && target->suspended == SITE_EMPTY;
	char time[MOMENT_BYTES];

	if (*site)
		task_claim(site);
	const struct snapshots list = snapshot_list(cluster, site);
	const struct snapshot *found = choose_for(&list, request);
	if (list.purged && !request->purged) {
		log_info("an earlier site %s was purged; --purged selects its backups", site);
		if (found && !is_rebuilt && found->files <= found->database &&
		    request->as_of == REQUEST_LATEST)
			fatalx("the present site's last backup has no files; --as-of=%s takes it "
			       "anyway",
			       moment_text(found->time, time));
	}
	if (!found)
		fatalx("found no such backup of %s; `supervisor backup list %s` shows them",
		       *site ? site : "the cluster", site);
	for (const struct snapshot *later = list.all + list.count - 1; later > found; later--)
		if (later->time <= request->as_of && later->purged == found->purged &&
		    later->incomplete) {
			log_warnx("a later backup is incomplete; --as-of=%s takes it anyway",
				  moment_text(later->time, time));
			break;
		}
	if (!found->repository)
		task_claim(JOB_CHECK);
	log_info("fetching the %sbackup of %s", found->incomplete ? "incomplete " : "",
		 moment_text(found->time, time));
	return *found;
}

/* A link to the directory. restic uses whole paths, and a site's may be as long as Linux allows. */
static const char *short_path(const char *directory)
{
	char letter = 'a';

	while (task_lock(task_text("_link-%c", letter), false) < 0)
		letter++;
	const char *link = task_text("/tmp/%c", letter);
	task_remove(link);
	if (symlink(directory, link) < 0)
		fatal("make the link %s", link);
	return link;
}

void snapshot_fetch_files(const struct cluster *cluster, const struct snapshot *snapshot,
			  const char *directory, const char *only, const char *next)
{
	struct restic restic = {{"restore", "--no-lock", "--sparse", "--exclude-xattr=*",
				 task_text("%s:%s", snapshot->id, directory),
				 task_text("--target=%s/f", short_path(next))},
				.site = snapshot->repository,
				.confinement = {.write = next, .parks = true},
				.limited = snapshot->is_trial && snapshot->repository};
	const char *list = task_text("%s/excluded", next);

	if (only)
		restic_add(&restic, task_text("--include=/%s", exclude_pattern(only, false)));
	if (snapshot->is_trial)
		restic_add(&restic, "--verify");
	task_make(task_text("%s/f", next), 0700, PARKED_USER);
	restic_run(cluster, &restic);
	task_rename(task_text("%s/f", next), task_text("%s/files", next));
	if (only && !task_exists(task_text("%s/files/%s", next, only)))
		fatalx("found no %s/%s in that backup", directory, only);
	task_write(list, exclude_below(snapshot->excluded, directory), 0600);
}

static void fetch_file(const struct cluster *cluster, const struct snapshot *snapshot,
		       const char *stored, const char *path)
{
	struct restic restic = {{"dump", "--no-lock", snapshot->id, stored},
				.site = snapshot->repository,
				.limited = snapshot->is_trial && snapshot->repository,
				.output =
					open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)};

	if (restic.output < 0)
		fatal("create %s", path);
	restic_run(cluster, &restic);
	close(restic.output);
}

void snapshot_fetch_dump(const struct cluster *cluster, const struct snapshot *snapshot,
			 const char *path)
{
	const char *stored = task_text(DUMP_PATH, snapshot->site), *name = NULL;

	fetch_file(cluster, snapshot, stored, path);
	for (char *list = task_text("%s", snapshot->extra); (name = strtok_r(list, ",", &list));) {
		task_make(task_text("%s" EXTRA_DUMPS, path), 0700, 0);
		fetch_file(cluster, snapshot, task_text("%s" EXTRA_DUMPS "/%s", stored, name),
			   task_text("%s" EXTRA_DUMPS "/%s", path, name));
	}
}
