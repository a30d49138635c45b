#include "services/sites/ssh/command.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "services/sites/ssh/uploads.h"
#include "src/base/str.h"
#include "src/site/served.h"

/*
 * Where rsync keeps a file that is cut off, or that waits for the end of --delay-updates. The path
 * must be relative, so that each folder has its own: rsync names the file by its last component,
 * and in one common directory admin/index.php would replace index.php.
 */
#define RSYNC_PARTIAL ".~tmp~"

#define NAME(name)  name,
#define COUNT(list) (sizeof(list) / sizeof((list)[0]))

static const char *const present[] = {SHARE_PRESENT(NAME)}, *const past[] = {SHARE_PAST(NAME)};
static_assert(COUNT(present) + COUNT(past) + 6 <= COMMAND_OWN, "they have room");

/* What the client's words ask for. */
struct request {
	bool sends, in_place, daemon, groups;
	size_t paths; /* index of the first path, or of the end */
};

static bool is_option(const char *word, const char *name)
{
	const size_t length = strlen(name);

	return strncmp(word, name, length) == 0 && (word[length] == '\0' || word[length] == '=');
}

/* The client sends the value of these as a word of its own. */
static bool has_value(const char *word)
{
	static const char *const options[] = {"--backup-dir", "--partial-dir", "--temp-dir",
					      "--link-dest",  "--copy-dest",   "--compare-dest",
					      "--files-from"};

	return STR_IS_IN(word, options);
}

static struct request read_request(char *const word[])
{
	struct request request = {0};
	size_t i = 2;

	for (; word[i] && strcmp(word[i], ".") != 0; i++) {
		request.daemon |= strcmp(word[i], "--daemon") == 0;
		request.sends |= strcmp(word[i], "--sender") == 0;
		request.in_place |=
			strcmp(word[i], "--inplace") == 0 || strncmp(word[i], "--append", 8) == 0;
		/* One word has all short options. Behind its `e` are the client's capabilities. */
		if (word[i][0] == '-' && word[i][1] != '-')
			request.groups |= word[i][strcspn(word[i], "ge")] == 'g';
		i += has_value(word[i]) && word[i + 1];
	}
	request.paths = i + (word[i] != NULL);
	return request;
}

__attribute__((format(printf, 2, 3))) static void add(struct rsync_command *command,
						      const char *format, ...)
{
	const size_t room = sizeof(command->text) - command->used;
	va_list values;

	va_start(values, format);
	const int length = vsnprintf(command->text + command->used, room, format, values);
	va_end(values);
	if (length < 0 || (size_t)length >= room) {
		command->too_long = true;
		return;
	}
	command->argument[command->count++] = command->text + command->used;
	command->used += (size_t)length + 1;
}

/* Expands `~` and `~SITE` as the shell would that rsync expects on this side. */
static void add_word(struct rsync_command *command, const char *directory, const char *word)
{
	const char *site = strrchr(directory, '/') + 1;
	const size_t first = strcspn(word, "/");

	if (word[0] == '~' &&
	    (first == 1 || (first == 1 + strlen(site) && memcmp(word + 1, site, first - 1) == 0)))
		add(command, "%s%s", directory, word + first);
	else
		add(command, "%s", word);
}

/* rsync(1), "FILTER RULES". The rules have absolute paths: a `.mail` in a subfolder is the site's
 * own, also where the transfer starts at that folder. */
static void add_own_options(struct rsync_command *command, const struct rsync_site *site,
			    const struct request *request)
{
	for (size_t i = 0; i < COUNT(present); i++)
		add(command, "--filter=%c/ %s/%s", request->sends ? 'H' : 'P', site->directory,
		    present[i]);
	if (request->sends) {
		add(command, "--filter=H " RSYNC_PARTIAL "/");
		return;
	}
	for (size_t i = 0; i < COUNT(past); i++)
		add(command, "--filter=P/ %s/%s", site->directory, past[i]);
	add(command, "--filter=P .nfs*");
	add(command, "--filter=Pp " RSYNC_PARTIAL "/");
	add(command, "--partial-dir=" RSYNC_PARTIAL);
	add(command, "--temp-dir=%s/" PARTIAL, site->directory);
	/* A client whose group has the site's number would take the site's directory out of the web
	 * server's group. rsync skips a group of which it is no member. */
	if (request->groups)
		add(command, "--groupmap=*:%u", (unsigned)site->group);
}

static bool is_overridden(const char *word)
{
	return is_option(word, "--partial-dir") || is_option(word, "--temp-dir") ||
	       is_option(word, "--groupmap");
}

/* For a clear message only: the sandbox is what keeps rsync inside. */
static bool is_outside(const char *path, const char *directory)
{
	const size_t length = strlen(directory);

	return path[0] == '/' && (strncmp(path, directory, length) != 0 ||
				  (path[length] != '/' && path[length] != '\0'));
}

const char *command_rsync(char *const word[], const struct rsync_site *site,
			  struct rsync_command *command)
{
	if (!word[0] || strcmp(word[0], "rsync") != 0 || !word[1] ||
	    strcmp(word[1], "--server") != 0)
		return "there is no shell here: only sftp, rsync, php, database and logs";
	const struct request request = read_request(word);

	if (request.daemon)
		return "rsync's modules are not served, but the site's directory: SITE@HOST:DIR";
	if (site->read_only && !request.sends)
		return "this key fetches files, and changes none";
	if (request.in_place && !request.sends)
		return "--inplace and --append would show visitors half a file: leave them out, an "
		       "upload that was interrupted goes on without them";
	memset(command, 0, sizeof(*command));
	add(command, "rsync");
	add(command, "--server");
	add_own_options(command, site, &request);
	for (size_t i = 2; word[i]; i++) {
		if (i >= request.paths && is_outside(word[i], site->directory))
			return "found an absolute path outside the site, expected one relative to "
			       "the "
			       "site's directory: SITE@HOST:. or SITE@HOST:DIR";
		if (i < request.paths && is_overridden(word[i]))
			i += has_value(word[i]) && word[i + 1];
		else
			add_word(command, site->directory, word[i]);
	}
	return command->too_long ? "the command is too long" : NULL;
}
