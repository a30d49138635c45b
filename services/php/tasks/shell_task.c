#include "services/php/tasks/shell_task.h"

#include <sys/wait.h>
#include <unistd.h>

#include "services/php/tasks/orphans.h"

bool shell_task_arguments(struct arena *arena, const struct crontab *table, const struct cron *cron,
			  struct words *arguments)
{
	static char shell[] = "/bin/bash", script[] = "/usr/share/supervisor/cron-task";
	bool good = words_add(arena, arguments, shell) && words_add(arena, arguments, script) &&
		    words_add(arena, arguments, cron->command.word[0]);

	for (size_t i = 0; good && i < table->variables.count; i++)
		good = words_add(arena, arguments, table->variables.word[i]);
	return good;
}

static int supervise(const void *program)
{
	int status = 0;

	orphans_adopt();
	const pid_t pid = subprocess_start(program);
	if (pid < 0)
		return 127;
	for (pid_t ended = 0; ended >= 0 && ended != pid;)
		ended = wait(&status);
	orphans_kill();
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

pid_t shell_task_start(const struct subprocess *program)
{
	return subprocess_call(supervise, program);
}
