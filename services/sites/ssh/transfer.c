/*
 * A site's files for its owner, as the site's user and in a cage like that of its pages:
 *
 *   supervisor worker transfer DIRECTORY SFTP-SERVER RSYNC
 *
 * sshd has seen whose key it was. Its side hands over what he asked for, and with it its own
 * standard descriptors (ssh/door.h). Each client has a process here, and below that his
 * program.
 */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/sites/ssh/command.h"
#include "services/sites/ssh/feature.h"
#include "services/sites/ssh/pump.h"
#include "services/sites/ssh/uploads.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/base/subprocess.h"
#include "src/process/landlock.h"
#include "src/site/site_mode.h"
#include "src/worker/clients.h"
#include "src/worker/handover.h"
#include "src/worker/worker.h"

#define CLIENTS_MAX 12 /* graphical clients have some connections each */

struct site {
	const char *directory, *name, *sftp_server, *rsync;
};

/* To the customer; false, to be returned. */
static int refuse(const struct site *site, const struct handover *client, const char *why)
{
	dprintf(client->standard[2], "%s: %s\n", site->name, why);
	log_warnx("%s: refused: %s", client->address, why);
	return 1;
}

static bool is_read_only(const struct handover *client)
{
	return strcmp(client->forced, SSH_READ_ONLY) == 0;
}

/* As far as they are given: 0, 1, 2. */
static pid_t start(const int standard[3], const char *const argument[])
{
	return subprocess_start(&(struct subprocess){.argv = (char *const *)(uintptr_t)argument,
						     .input = standard[0],
						     .output = standard[1],
						     .errors = standard[2]});
}

static int code_of(pid_t pid)
{
	const int code = subprocess_wait(pid);

	return code < 0 ? 1 : code;
}

static int run_rsync(const struct site *site, struct handover *client)
{
	static struct rsync_command command;
	char *word[COMMAND_WORDS + 1];
	struct stat top;

	if (stat(site->directory, &top) < 0)
		return refuse(site, client, "the site's directory cannot be read");
	const struct rsync_site served = {site->directory, top.st_gid, is_read_only(client)};
	if (command_split(client->command, word) == 0)
		return refuse(site, client, "found no command, or one of too many words");
	const char *wrong = command_rsync(word, &served, &command);
	if (wrong)
		return refuse(site, client, wrong);
	command.argument[0] = site->rsync;
	mkdir(PARTIAL, 0700);
	pid_t pid = start(client->standard, command.argument);
	if (pid < 0)
		log_warn("fork");
	for (int i = 0; i < 3; i++)
		close(client->standard[i]);
	return pid < 0 ? 1 : code_of(pid);
}

static int run_sftp(const struct site *site, const struct handover *client)
{
	static struct uploads uploads;
	const char *const argument[] = {site->sftp_server, "-e", is_read_only(client) ? "-R" : NULL,
					NULL};
	int in[2], out[2];

	uploads.directory = site->directory;
	if (pipe2(in, O_CLOEXEC) < 0 || pipe2(out, O_CLOEXEC) < 0) {
		log_warn("pipe");
		return 1;
	}
	pid_t pid = start((const int[]){in[0], out[1], client->standard[2]}, argument);
	close(in[0]);
	close(out[1]);
	if (pid < 0) {
		log_warn("fork");
		return 1;
	}
	pump(&uploads, client->standard, (const int[]){out[0], in[1]});
	return code_of(pid);
}

static int run_transfer(const struct site *site, struct handover *client)
{
	const pid_t watcher = is_read_only(client) ? -1 : site_mode_watch(site->directory);
	const int code = strcmp(client->command, COMMAND_SFTP) == 0 ? run_sftp(site, client)
								    : run_rsync(site, client);

	if (!is_read_only(client))
		site_mode_finish(watcher, site->directory);
	return code;
}

static int serve(void *owner, int fd, size_t others)
{
	const struct site *site = owner;
	static struct handover client;
	uint8_t code;

	if (!handover_receive(fd, &client))
		return 1;
	log_info("%s: %s%s%.200s", client.address, client.forced, client.forced[0] ? ": " : "",
		 client.command);
	site_mode_restore(site->directory);
	/* Whatever the programs can be made to do: this process and they change nothing. */
	if (is_read_only(&client) && landlock_read_only() < 0)
		code = (uint8_t)refuse(site, &client, "no key can be kept from writing here");
	else if (others >= CLIENTS_MAX)
		code = (uint8_t)refuse(site, &client, "too many connections at once");
	else
		code = (uint8_t)run_transfer(site, &client);
	log_info("%s: ended with exit code %d", client.address, code);
	return socket_send_all(fd, &code, 1) ? 0 : 1;
}

int transfer_worker(int argc, char **argv)
{
	struct site site = {0};

	if (argc != 4 || argv[1][0] != '/')
		return worker_usage("expected DIRECTORY SFTP-SERVER RSYNC");
	site = (struct site){argv[1], strrchr(argv[1], '/') + 1, argv[2], argv[3]};
	site_mode_restore(site.directory);
	if (chdir(site.directory) < 0) {
		log_warn("change to %s", site.directory);
		return 1;
	}
	clients_serve(serve, &site);
}
