#include "services/operation/backup/kept.h"

#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "services/operation/backup/changeover.h"
#include "services/operation/backup/task.h"
#include "src/base/log.h"
#include "src/syntax/moment.h"

/* NULL ends the list. */
static char **all_states(void)
{
	static char *none[] = {NULL};
	glob_t found;
	const int result = glob(KEPT_LATEST "*", GLOB_ERR, NULL, &found);

	if (result != 0 && result != GLOB_NOMATCH)
		fatal("list what earlier restores have replaced");
	return result == 0 ? found.gl_pathv : none;
}

static time_t time_of(const char *state)
{
	const char *dash = strchr(state, '-');
	const char *text = dash ? dash + 1 : task_read(task_text("%s/time", state));
	struct stat st;

	if (*text)
		return strtol(text, NULL, 10);
	if (stat(state, &st) < 0)
		fatal("look at %s", state);
	return st.st_mtime;
}

/* The clocks of the data nodes can differ. */
static time_t next_time(void)
{
	time_t next = time(NULL);

	for (char **state = all_states(); *state; state++)
		next = MAX(next, time_of(*state) + 1);
	return next;
}

static void rename_by_time(const char *state, time_t time)
{
	while (task_exists(task_text(KEPT_LATEST "-%ld", time)))
		time++;
	task_rename(state, task_text(KEPT_LATEST "-%ld", time));
}

void kept_add(const char *state)
{
	task_write(task_text("%s/time", state), task_text("%ld", next_time()), 0600);
	if (task_exists(KEPT_LATEST))
		rename_by_time(KEPT_LATEST, time_of(KEPT_LATEST));
	task_sync();
	task_rename(state, KEPT_LATEST);
}

void kept_add_aside(const char *state)
{
	rename_by_time(state, next_time());
}

/* NULL: nothing, as after its files were put back. */
static const char *content_of(const char *state)
{
	const bool database = task_exists(task_text("%s/" STATE_DUMP, state));
	const char *path = task_read(task_text("%s/path", state));

	if (!task_exists(task_text("%s/files", state)))
		return database ? "the database" : NULL;
	return database ? "the files and the database" : *path ? path : "the files";
}

const char *kept_find(const char *site, time_t as_of)
{
	const char *found = NULL;

	if (as_of == REQUEST_LATEST && task_exists(KEPT_LATEST))
		found = KEPT_LATEST;
	for (char **state = all_states(); as_of != REQUEST_LATEST && *state; state++)
		if (time_of(*state) <= as_of && (!found || time_of(*state) > time_of(found)))
			found = *state;
	if (found && content_of(found))
		return found;
	kept_list(site);
	if (found)
		fatalx("nothing is left of what that restore has replaced");
	fatalx("found no restore of %s in the last %d days%s", site, KEPT_DAYS,
	       as_of == REQUEST_LATEST ? "" : " up to that time");
}

void kept_list(const char *site)
{
	char time[MOMENT_BYTES];

	for (char **state = all_states(); *state; state++) {
		const char *content = content_of(*state);
		if (content)
			log_info("`restore %s --back --as-of=%s` returns %s", site,
				 moment_text(time_of(*state), time), content);
	}
}

size_t kept_remove(time_t until)
{
	size_t count = 0;

	for (char **state = all_states(); *state; state++) {
		if (time_of(*state) > until)
			continue;
		task_rename(*state, "trash"); /* half a state must never be installed */
		task_sync();
		task_remove("trash");
		count++;
	}
	return count;
}
