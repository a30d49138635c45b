#include "services/sites/database/dumps/load.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/sites/database/accounts/seize.h"
#include "services/sites/database/dumps/copy.h"
#include "services/sites/database/dumps/dump.h"
#include "services/sites/database/dumps/load_input.h"
#include "services/sites/database/dumps/scratch.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/site/sessions.h"
#include "src/syntax/moment.h"

#define PRIVILEGES_S 120 /* in which database-limits@ must see that a database is empty */

struct saved {
	char path[PATH_MAX];
	time_t time; /* 0: there is none */
};

struct load {
	const struct load_request *request;
	struct database_facts facts;
	struct load_file input;
	char copies[PATH_MAX / 2], label[NAME_MAX]; /* their folder, and their `site` (copy.h) */
	struct saved first, second;
};

static bool find_database(struct load *load)
{
	const struct database *database = &load->request->database;

	if (facts_ask(&load->facts, database) < 0)
		return false;
	if (!*load->facts.collation) {
		log_warnx("%s: found no database, expected a site with `database = yes`",
			  load->request->site);
		return false;
	}
	/* The agent, which runs this command on a node, may only write in root's own directories. */
	const char *parent = database->host ? DUMP_FOLDER : load->facts.data;
	snprintf(load->copies, sizeof(load->copies), "%s/" COPY_FOLDER, parent);
	mkdir(parent, 0700); /* a site can remove it */
	if (mkdir(load->copies, 0700) == 0 || errno == EEXIST)
		return true;
	log_warn("create %s", load->copies);
	return false;
}

static void name_way_back(const struct load_request *request, const char *before, time_t copied)
{
	const bool is_owner = request->database.host != NULL;
	char text[MOMENT_BYTES];

	if (copied)
		log_info("to return to the state before %s: %s%s%s%s --back --as-of=%s", before,
			 is_owner ? "database load" : "supervisor database load ",
			 is_owner ? "" : request->site,
			 !request->extra ? ""
			 : is_owner	 ? " "
					 : "/",
			 request->extra ? request->extra : "", moment_text(copied, text));
}

static time_t find_unfinished(const struct load *load, time_t until, char path[PATH_MAX])
{
	const time_t copied = copy_find(load->copies, load->label, COPY_UNFINISHED, until, path);

	if (copied)
		path[strlen(path) - strlen(COPY_PIN)] = '\0';
	return copied;
}

static bool check(struct load *load)
{
	const struct load_request *request = load->request;
	char earlier[PATH_MAX];

	for (time_t at = COPY_LATEST; (at = find_unfinished(load, at - 1, earlier));)
		name_way_back(request, "an earlier load that has not ended", at);
	if (request->back &&
	    !copy_find(load->copies, load->label, DUMP_SUFFIX, request->back, earlier)) {
		log_warnx("found no copy of such a load in %s; they are kept for a week",
			  load->copies);
		return false;
	}
	if (load_file_open(&load->input,
			   load_input_open(request->back ? earlier : request->file, load->copies),
			   request->database.name, &load->facts) < 0)
		return false;
	load->input.may_differ = !request->back; /* a person may have edited the file */
	if (!load->facts.over_limit || !load->input.filter.created)
		return true;
	log_warnx("%s is over its database's size limit, and cannot create the tables that a dump "
		  "drops: raise the limit first",
		  request->site);
	return false;
}

static bool save_copy(struct load *load, struct saved *copy)
{
	const struct load_request *request = load->request;

	copy->time =
		copy_keep(&request->database, load->copies, load->label, DUMP_SUFFIX, copy->path);
	if (copy->time)
		return true;
	log_warnx("the database cannot be saved first; --force loads without a copy");
	return request->force;
}

static void discard(struct saved *copy)
{
	if (copy->time && unlink(copy->path) < 0)
		log_warn("remove %s", copy->path);
	copy->time = 0;
}

static bool open_copy(const struct load *load, const struct saved *copy, struct load_file *file)
{
	return load_file_open(file, load_input_open(copy->path, load->copies),
			      load->request->database.name, &load->facts) == 0;
}

/* Returns as scratch_try(). `input` may be NULL. */
static size_t try_copy(const struct load *load, const struct saved *copy, struct load_file *input)
{
	struct load_file file;
	size_t loaded = 0;

	if (open_copy(load, copy, &file))
		loaded = scratch_try(&load->request->database, load->facts.data,
				     (struct load_file *[]){&file, input}, input ? 2 : 1);
	load_file_close(&file);
	return loaded;
}

/* The input may need the present tables. Loading them also proves the way back. */
static bool rehearse(struct load *load)
{
	if (!save_copy(load, &load->first))
		return false;
	const size_t loaded = try_copy(load, &load->first, &load->input);
	if (loaded < 2)
		log_warnx("%s has failed in a scratch database; --force loads without this trial",
			  loaded ? "the file" : "a copy of the present database");
	return loaded == 2;
}

static bool prove_second(struct load *load)
{
	if (try_copy(load, &load->second, NULL) == 1) {
		discard(&load->first);
		return true;
	}
	log_warnx("the copy from just before the load has failed in a scratch database");
	name_way_back(load->request, "the trial", load->first.time);
	return false;
}

static bool run_live(const struct load *load, struct load_file *file, unsigned flags)
{
	const struct database *database = &load->request->database;

	if (load->facts.suspended && !database->host)
		flags |= LOAD_SUSPENDED;
	return load_file_run(file, database, flags) == 0;
}

/* A load that has stopped at the size limit has cost the site the right to create tables. */
static bool regain_privileges(const struct load *load, struct load_file *copy)
{
	struct database_facts now;

	for (int waited_s = 0; facts_ask(&now, &load->request->database) == 0; waited_s++) {
		if (!now.over_limit)
			return true;
		if (waited_s == PRIVILEGES_S) {
			log_warnx("the site may still create no tables after %d s", PRIVILEGES_S);
			break;
		}
		if (waited_s == 0 && !run_live(load, copy, LOAD_ONLY_DROPS))
			break;
		poll(NULL, 0, 1000);
	}
	return false;
}

static bool may_undo(struct load *load)
{
	const char *obstacle = NULL;

	if (!load->second.time)
		obstacle = "there is no copy";
	else if (load->facts.over_limit)
		obstacle = "the copy is over the site's size limit";
	else if (!prove_second(load))
		obstacle = "the copy is not proved";
	if (obstacle)
		log_warnx("the load is not undone: %s", obstacle);
	return !obstacle;
}

static bool undo(struct load *load)
{
	const struct load_request *request = load->request;
	char failed[PATH_MAX];
	struct load_file copy;

	if (!may_undo(load) ||
	    !copy_keep(&request->database, load->copies, load->label, COPY_FAILED, failed))
		return false;
	log_info("undoing the load; what the site has written meanwhile is kept in %s", failed);
	load->input.failed_line = 0;
	const bool undone = open_copy(load, &load->second, &copy) &&
			    regain_privileges(load, &copy) && run_live(load, &copy, LOAD_QUIET);
	load_file_close(&copy);
	return undone;
}

static void leave_unchanged(struct load *load)
{
	discard(&load->first);
	discard(&load->second);
	log_warnx("nothing was loaded: the database of %s is as it was", load->request->site);
}

static void recover(struct load *load)
{
	const char *site = load->request->site;

	if (!load->input.connected) {
		if (load->second.time)
			copy_unpin(load->second.path);
		leave_unchanged(load);
		return;
	}
	if (undo(load)) {
		copy_unpin(load->second.path);
		log_warnx("the load has failed and is undone: the database of %s is as it was",
			  site);
		return;
	}
	if (load->input.failed_line)
		log_warnx(
			"the database of %s is partly loaded: the statements before line %lu have "
			"run, except those of an open transaction; the later ones have not",
			site, load->input.failed_line);
	else
		log_warnx("the database of %s is partly loaded: the load was interrupted", site);
	name_way_back(load->request, "this load", load->second.time);
}

static bool end_sessions(const struct load_request *request)
{
	const long count =
		request->database.host ? sessions_end(AT_FDCWD) : sessions_ask_end(request->site);

	if (count < 0)
		log_warn("end the sessions of %s", request->site);
	if (count > 0)
		log_info("sessions ended: %ld", count);
	return count >= 0;
}

static int run(struct load *load)
{
	char pinned[PATH_MAX];

	name_way_back(load->request, "this load", load->second.time);
	if (!load->request->database.host)
		seize_drop_damaged_definitions(&load->request->database);
	if (!run_live(load, &load->input, 0)) {
		recover(load);
		if (load->input.connected)
			end_sessions(load->request);
		return -1;
	}
	const bool ended = !load->input.filter.replaces || end_sessions(load->request);
	while (find_unfinished(load, COPY_LATEST, pinned) && copy_unpin(pinned) == 0)
		;
	if (load->first.time)
		prove_second(load);
	copy_remove(load->copies, "*", time(NULL) - COPY_KEPT_S);
	if (!ended)
		log_warnx("the file is loaded, but an old session may open another user's account");
	return ended ? 0 : -1;
}

bool load_take_back(struct load_request *request, bool back, const char *as_of)
{
	struct moment moment = {.last = COPY_LATEST};

	if (as_of && (!back || !moment_parse(as_of, time(NULL), &moment) || moment.last <= 0))
		return false;
	request->back = back ? moment.last : 0;
	return !back || !request->file;
}

int load_database(const struct load_request *request)
{
	struct load load = {.request = request, .input.fd = -1};
	int result = -1, pin = -1;

	snprintf(load.label, sizeof(load.label), "%s%s%s", request->extra ? request->extra : "",
		 request->extra ? COPY_OF_SITE : "", request->site);
	if (find_database(&load) && check(&load) && (request->force || rehearse(&load)) &&
	    save_copy(&load, &load.second) &&
	    (!load.input.filter.replaces || end_sessions(request) || request->force) &&
	    (!load.second.time || (pin = copy_pin(load.copies, load.second.path)) >= 0))
		result = run(&load);
	else
		leave_unchanged(&load);
	load_file_close(&load.input);
	return fd_close(pin, result);
}
