#include "services/database/load.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/database/copy.h"
#include "services/database/dump.h"
#include "services/database/load_input.h"
#include "services/database/scratch.h"
#include "src/base/log.h"
#include "src/syntax/moment.h"

struct load {
	const struct load_request *request;
	struct database_facts facts;
	struct load_file input;
	char copies[PATH_MAX / 2];
	char copy[PATH_MAX];
	time_t copied; /* 0: there is no copy */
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

static bool check(struct load *load)
{
	const struct load_request *request = load->request;
	char earlier[PATH_MAX];

	if (request->back && !copy_find(load->copies, request->site, request->back, earlier)) {
		log_warnx("found no copy of such a load in %s; they are kept for a week",
			  load->copies);
		return false;
	}
	if (load_file_open(&load->input,
			   load_input_open(request->back ? earlier : request->file, load->copies),
			   request->database.name, &load->facts) < 0)
		return false;
	if (!load->facts.over_limit || !load->input.filter.created)
		return true;
	log_warnx("%s is over its database's size limit, and cannot create the tables that a dump "
		  "drops: raise the limit first",
		  request->site);
	return false;
}

static bool save_copy(struct load *load)
{
	const struct load_request *request = load->request;

	load->copied = copy_keep(&request->database, load->copies, request->site, load->copy);
	if (load->copied)
		return true;
	log_warnx("the database cannot be saved first; --force loads without a copy");
	return request->force;
}

/* The input may need the present tables. Loading them also proves the way back. */
static bool rehearse(struct load *load)
{
	const struct database *database = &load->request->database;
	struct load_file copy;
	size_t loaded = 0;

	if (!save_copy(load))
		return false;
	const int fd = load_input_open(load->copy, load->copies);
	unlink(load->copy); /* the site goes on writing */
	if (load_file_open(&copy, fd, database->name, &load->facts) == 0)
		loaded = scratch_try(database->socket, load->facts.data,
				     (struct load_file *[]){&copy, &load->input}, 2);
	load_file_close(&copy);
	if (loaded < 2)
		log_warnx("%s has failed in a scratch database; --force loads without this trial",
			  loaded ? "the file" : "a copy of the present database");
	return loaded == 2;
}

static void report_unchanged(const struct load_request *request)
{
	log_warnx("nothing was loaded: the database of %s is as it was", request->site);
}

static int run(struct load *load)
{
	const struct load_request *request = load->request;
	const bool is_owner = request->database.host != NULL;
	char copied[MOMENT_BYTES];

	if (load->copied)
		log_info("to return to the state before this load: %s%s --back --as-of=%s",
			 is_owner ? "database load" : "supervisor database load ",
			 is_owner ? "" : request->site, moment_text(load->copied, copied));
	if (load_file_run(&load->input, &request->database,
			  load->facts.suspended && !is_owner ? LOAD_SUSPENDED : 0) == 0) {
		copy_remove(load->copies, "*", time(NULL) - COPY_KEPT_S);
		return 0;
	}
	if (!load->input.connected)
		report_unchanged(request);
	else if (load->input.failed_line)
		log_warnx(
			"the database of %s is partly loaded: the statements before line %lu have "
			"run, except those of an open transaction; the later ones have not",
			request->site, load->input.failed_line);
	else
		log_warnx("the database of %s is partly loaded: the load was interrupted",
			  request->site);
	return -1;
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
	int result = -1;

	if (find_database(&load) && check(&load) &&
	    (request->force || request->database.host || rehearse(&load)) && save_copy(&load))
		result = run(&load);
	else
		report_unchanged(request);
	load_file_close(&load.input);
	return result;
}
