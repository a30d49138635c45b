/* Worker `@command DIRECTORY PHP [OPTION…]`: PHP and its options stand for a client's first word. */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/wait.h>
#include <unistd.h>
#include <string.h>

#include "services/php/shell/feature.h"
#include "services/php/tasks/feature.h"
#include "services/php/tasks/orphans.h"
#include "services/php/tasks/task_ini.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/base/subprocess.h"
#include "src/site/site_mode.h"
#include "src/syntax/command_line.h"
#include "src/syntax/values.h"
#include "src/worker/clients.h"
#include "src/worker/handover.h"
#include "src/worker/worker.h"

#define CLIENTS_MAX 8
#define LOOK_MS	    500 /* SIGCHLD usually ends the wait sooner */

static int refuse(const struct handover *client, const char *reason)
{
	dprintf(client->standard[2], "php: %s\n", reason);
	return 1;
}

/* sshd does not end a command whose client has left. It only closes the command's pipes. */
static int wait_for_end(pid_t pid, int connection, const struct handover *client)
{
	struct pollfd left[] = {{.fd = connection}, {.fd = client->standard[2]}};
	int status = 0;

	for (pid_t ended = 0; (ended = waitpid(-1, &status, WNOHANG)) != pid && ended >= 0;)
		if (poll(left, 2, ended ? 0 : LOOK_MS) > 0)
			return 128 + SIGKILL; /* PHP is tied to this process */
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/* `database dump|load`. It is found by its name, because that feature includes this one. */
static pid_t start_database(char **word, size_t count, const struct handover *client)
{
	const pid_t pid = subprocess_fork(SUBPROCESS_TIED | SUBPROCESS_UNBLOCK);

	if (pid != 0)
		return pid;
	for (int fd = 0; fd < 3; fd++)
		dup2(client->standard[fd], fd);
	signal(SIGCHLD, SIG_DFL);
	log_init("database");
	_exit(feature_worker("site-database")->run((int)count, word));
}

/* `kill 0` must not end this service. */
static int leave_group(const void *unused)
{
	(void)unused;
	return setpgid(0, 0);
}

/* A login has no command, and no terminal. */
static int run_shell(int connection, struct handover *client)
{
	char *const login[] = {"/bin/sh", "-i", "+m", NULL};
	char *const command[] = {"/bin/bash", "-c", "--", client->command, NULL};

	log_info("%s: shell %.*s", client->address,
		 (int)MIN(strcspn(client->command, " \t\n="), 20), client->command);
	const pid_t pid =
		subprocess_start(&(struct subprocess){.argv = client->command[0] ? command : login,
						      .input = client->standard[0],
						      .output = client->standard[1],
						      .errors = client->standard[2],
						      .flags = SUBPROCESS_TIED | SUBPROCESS_UNBLOCK,
						      .prepare = leave_group});
	return pid < 0 ? refuse(client, "the site has too many processes")
		       : wait_for_end(pid, connection, client);
}

static int run_words(char *const *php, int connection, struct handover *client)
{
	static struct arena arena;
	struct words argument = {0};
	char *word[COMMAND_WORDS + 1];
	const size_t count = command_split(client->command, word);
	bool good = count > 0;

	for (; good && *php; php++)
		good = words_add(&arena, &argument, *php);
	for (size_t i = 1; good && i < count; i++)
		good = words_add(&arena, &argument, word[i]);
	if (!good)
		return refuse(client, "too many arguments");
	/* Further arguments may be passwords. */
	const char *script = count > 1 ? word[1] : ""; /* or an option, whose value can be secret */
	log_info("%s: %.20s %.*s", client->address, word[0], (int)MIN(strcspn(script, "="), 100),
		 script);
	const pid_t pid = strcmp(word[0], "database") == 0
				  ? start_database(word, count, client)
				  : subprocess_start(&(struct subprocess){
					    .argv = argument.word,
					    .input = client->standard[0],
					    .output = client->standard[1],
					    .errors = client->standard[2],
					    .flags = SUBPROCESS_TIED | SUBPROCESS_UNBLOCK});
	return pid < 0 ? refuse(client, "the site has too many processes")
		       : wait_for_end(pid, connection, client);
}

static int run(char *const *php, int connection, struct handover *client)
{
	const bool is_database = command_runs(client->command, "database");

	if (getenv(SHELL_VARIABLE) && !is_database)
		return run_shell(connection, client);
	return is_database || command_runs(client->command, "php")
		       ? run_words(php, connection, client)
		       : refuse(client, "other commands need \"shell = yes\"");
}

/* `arguments`: DIRECTORY PHP [OPTION…] */
static int serve(void *arguments, int fd, size_t others)
{
	char *const *word = arguments;
	static struct handover client;

	if (!handover_receive(fd, &client))
		return 1;
	site_mode_restore(word[0]);
	orphans_adopt();
	const int code = client.forced[0]	 ? refuse(&client, "this key may only fetch files")
			 : others >= CLIENTS_MAX ? refuse(&client, "too many commands at once")
						 : run(word + 1, fd, &client);
	orphans_kill();
	site_mode_restore(word[0]);
	log_info("%s: ended with exit code %d", client.address, code);
	return !socket_send_all(fd, &(uint8_t){(uint8_t)code}, 1);
}

int command_worker(int argc, char **argv)
{
	if (argc < 3)
		return worker_usage("expected DIRECTORY PHP [OPTION…]");
	site_mode_restore(argv[1]);
	if (chdir(argv[1]) < 0)
		fatal("change to %s", argv[1]);
	if (task_ini_create(argv + 2) < 0)
		fatal("write the site's PHP settings");
	clients_serve(serve, argv + 1);
}
