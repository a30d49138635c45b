#include "services/operation/backup/repository.h"

#include <jansson.h>
#include <string.h>
#include <unistd.h>

#include "services/operation/backup/record.h"
#include "src/base/log.h"
#include "src/syntax/values.h"

/* A REST server's status from 400 to 409. */
static bool is_refused(const struct restic *restic)
{
	return strstr(restic->said, "unexpected HTTP response (40");
}

bool repository_is_missing(const struct restic *restic, int code)
{
	return code == RESTIC_NO_REPOSITORY || (code != 0 && is_refused(restic));
}

/* False: the server refuses it. */
static bool create(const struct cluster *cluster, const char *site)
{
	struct restic probe = {{"cat", "config", "--no-lock"}, .site = site};
	struct restic init = {{"init"}, .site = site};
	int code = restic_try(cluster, &probe);

	if (!repository_is_missing(&probe, code)) {
		restic_expect(&probe, code);
		return true;
	}
	/* A mistyped password must not become that of a new repository. */
	probe.site = NULL;
	code = restic_try(cluster, &probe);
	if (code != RESTIC_NO_REPOSITORY)
		restic_expect(&probe, code);
	code = restic_try(cluster, &init);
	if (!is_refused(&init))
		restic_expect(&init, code);
	return code == 0;
}

const char *repository_choose(const struct cluster *cluster, const char *site)
{
	if (record_has_repository(cluster, site))
		return site;
	if (!create(cluster, site)) {
		log_info("saved in the main repository: the server refuses another one");
		return NULL;
	}
	record_note_repository(cluster, site);
	return site;
}

static bool is_lock_of_a_job(const struct cluster *cluster, const char *site, const char *id)
{
	struct restic cat = {{"cat", "lock", id, "--no-lock"}, .site = site};
	FILE *output = restic_capture(&cat);
	char text[1024] = "";
	const bool is_read =
		restic_try(cluster, &cat) == 0 && pread(cat.output, text, sizeof(text) - 1, 0) > 0;

	fclose(output);
	json_auto_t *lock = is_read ? json_loads(text, 0, nullptr) : nullptr;
	const char *user = nullptr;
	int uid = 0;
	return json_unpack(lock, "{s:s,s:i}", "username", &user, "uid", &uid) == 0 &&
	       strcmp(user, "restic") == 0 && uid == READER_USER;
}

/*
 * restic respects the lock of a dead node for 30 minutes. But only one node runs jobs, and none of
 * them prunes a repository that another one uses. Only an operator's lock protects anything.
 */
static void unlock(const struct cluster *cluster, const char *site)
{
	struct restic list = {{"list", "locks", "--no-lock"}, .site = site};
	FILE *ids = restic_capture(&list);
	bool ours = true, any = false;
	char id[80];

	restic_run(cluster, &(struct restic){{"unlock"}, .site = site});
	restic_run(cluster, &list);
	for (rewind(ids); ours && fgets(id, sizeof(id), ids); any = true) {
		id[strspn(id, SMALL_ALPHANUMERIC)] = '\0';
		ours = is_lock_of_a_job(cluster, site, id);
	}
	fclose(ids);
	if (any && ours)
		restic_run(cluster, &(struct restic){{"unlock", "--remove-all"}, .site = site});
}

int repository_write(const struct cluster *cluster, struct restic *restic)
{
	const int code = restic_try(cluster, restic);

	if (code != RESTIC_LOCKED)
		return code;
	unlock(cluster, restic->site);
	restic_add(restic, "--retry-lock=5m");
	return restic_try(cluster, restic);
}
