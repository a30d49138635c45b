/* What the kernel's NFS server asks about its clients, where the process that keeps their records
 * is killed at the worst moment. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "services/nfs/nfsd/nfs-clients.c"

static char directory[] = "/tmp/nfs-questions-XXXXXX";

/* A process that has just started, and its pipe to the kernel. */
static void start(struct server *server, int pipe)
{
	static const struct cluster nobody;
	char question[100];

	*server =
		(struct server){.file = -1, .pipe = pipe, .members = -1, .grace.cluster = &nobody};
	snprintf(server->directory, sizeof(server->directory), "%s", directory);
	snprintf(server->path, sizeof(server->path), "%s/clients", directory);
	snprintf(question, sizeof(question), "%s/question", directory);
	assert_int_equal(keep_question(server, question), 0);
	assert_int_equal(open_records(server), 0);
}

static void ask(int kernel, uint8_t command, uint32_t number, const char *name)
{
	struct cld_msg message = {.cm_vers = VERSION, .cm_cmd = command, .cm_xid = number};

	message.cm_u.cm_name.cn_len = (uint16_t)strlen(name);
	memcpy(message.cm_u.cm_name.cn_id, name, strlen(name));
	assert_int_equal(write(kernel, &message, sizeof(message)), sizeof(message));
}

static void assert_answer(int kernel, uint32_t number, int16_t status)
{
	struct cld_msg message;

	assert_int_equal(recv(kernel, &message, sizeof(message), MSG_DONTWAIT), sizeof(message));
	assert_int_equal(message.cm_xid, number);
	assert_int_equal(message.cm_status, status);
}

/* The kernel says it once. The client that it asked about had no right to reclaim its locks after
 * the server's next start, and a thread of the server waited for ever. */
static void a_question_that_was_read_is_answered_by_the_next_process(void **state)
{
	struct server server;
	int pipe[2];
	(void)state;

	assert_non_null(mkdtemp(directory));
	assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pipe), 0);
	start(&server, pipe[0]);
	assert_int_equal(answer_left(&server), 0);
	ask(pipe[1], Cld_Create, 7, "php1");
	pid_t killed = fork();
	if (killed == 0) {
		/* As read_question() does. */
		if (read(server.pipe, server.question, sizeof(*server.question)) > 0)
			raise(SIGKILL);
		_exit(1);
	}
	int status;
	assert_int_equal(waitpid(killed, &status, 0), killed);
	assert_true(WIFSIGNALED(status));

	start(&server, pipe[0]);
	assert_int_equal(answer_left(&server), 0);
	assert_answer(pipe[1], 7, 0);
	assert_true(records_is_present(&server.records, (const uint8_t *)"php1", 4));
	/* Once. */
	start(&server, pipe[0]);
	assert_int_equal(answer_left(&server), 0);
	assert_int_equal(recv(pipe[1], &status, sizeof(status), MSG_DONTWAIT), -1);
	ask(pipe[1], Cld_Check, 8, "php2");
	assert_true(read_question(&server));
	assert_answer(pipe[1], 8, -EACCES);
}

static int clean(void **state)
{
	char command[100];

	(void)state;
	snprintf(command, sizeof(command), "rm -r %s", directory);
	return system(command);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_question_that_was_read_is_answered_by_the_next_process),
	};

	return cmocka_run_group_tests_name("questions of nfsd", tests, NULL, clean);
}
