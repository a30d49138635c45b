/*
 * Which clients an NFS server gives up: those of dead machines, for nobody else may get what they
 * have locked before. Guards against both ways of getting it wrong: a visitor who waits half a
 * minute for a lock that a dead machine holds, and a living machine that loses its locks for the
 * gossip's word alone.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <arpa/inet.h>
#include <linux/filter.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "services/nfs/nfsd/gone.h"

#define CLIENTS 3

enum { PHP1, PHP2, NODES };

/* Loopback addresses: the kernel refuses connections to the first. Of the second it drops what asks
 * for one, as if there were no machine. */
static const char *const address[NODES] = {"127.93.0.21", "127.93.0.22"};

static char control[64];
static struct cluster cluster;
static bool dead[CLUSTER_NODES_MAX];
static int silent_socket;

static char *path_of(int client, const char *name)
{
	static char path[128];

	snprintf(path, sizeof(path), "%s/clients/%d/%s", control, client, name);
	return path;
}

static void put(int client, const char *name, const char *text)
{
	FILE *file = fopen(path_of(client, name), "we");

	assert_non_null(file);
	assert_true(fputs(text, file) >= 0);
	assert_int_equal(fclose(file), 0);
}

/* What the kernel shows of a client: the part that is read. */
static void show(int client, int node, int silent_s)
{
	char info[256];

	snprintf(info, sizeof(info),
		 "clientid: 0x1\naddress: \"%s:819\"\nstatus: confirmed\n"
		 "seconds from last renew: %d\nname: \"Linux NFSv4.2 php%d\"\n",
		 address[node], silent_s, node + 1);
	put(client, "info", info);
	put(client, "ctl", "");
}

static bool is_given_up(int client)
{
	char text[16] = "";
	FILE *file = fopen(path_of(client, "ctl"), "re");

	assert_non_null(file);
	size_t length = fread(text, 1, sizeof(text) - 1, file);
	fclose(file);
	assert_true(length == 0 || strcmp(text, "expire\n") == 0);
	return length > 0;
}

static int drop_all(const char *text, uint16_t port)
{
	struct sock_filter drop = {.code = BPF_RET | BPF_K, .k = 0};
	const struct sock_fprog program = {.len = 1, .filter = &drop};
	struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(port)};
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert_int_equal(inet_pton(AF_INET, text, &at.sin_addr), 1);
	assert_int_equal(bind(fd, (const struct sockaddr *)&at, sizeof(at)), 0);
	assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)),
			 0);
	assert_int_equal(listen(fd, 1), 0);
	return fd;
}

/* Three clients' places in a directory of the test's own. */
static int set_up(void **state)
{
	char path[96];

	(void)state;
	strcpy(control, "/tmp/nfsd-gone-XXXXXX");
	assert_non_null(mkdtemp(control));
	snprintf(path, sizeof(path), "%s/clients", control);
	assert_int_equal(mkdir(path, 0700), 0);
	for (int i = 1; i <= CLIENTS; i++) {
		snprintf(path, sizeof(path), "%s/clients/%d", control, i);
		assert_int_equal(mkdir(path, 0700), 0);
	}
	memset(dead, 0, sizeof(dead));
	cluster.node_count = NODES;
	for (size_t i = 0; i < NODES; i++) {
		snprintf(cluster.node[i].name, sizeof(cluster.node[i].name), "php%zu", i + 1);
		assert_int_equal(inet_pton(AF_INET, address[i], &cluster.node[i].address.address),
				 1);
	}
	silent_socket = drop_all(address[PHP2], 2049);
	return 0;
}

static int tear_down(void **state)
{
	char path[96];

	(void)state;
	close(silent_socket);
	for (int i = 1; i <= CLIENTS; i++) {
		unlink(path_of(i, "info"));
		unlink(path_of(i, "ctl"));
		snprintf(path, sizeof(path), "%s/clients/%d", control, i);
		assert_int_equal(rmdir(path), 0);
	}
	snprintf(path, sizeof(path), "%s/clients", control);
	assert_int_equal(rmdir(path), 0);
	return rmdir(control);
}

static void who_is_dead_is_given_up(void **state)
{
	(void)state;
	show(1, PHP1, 0);
	show(2, PHP2, GONE_SILENT_S);
	show(3, PHP2, GONE_SILENT_S + 2); /* of an earlier boot */
	dead[PHP2] = true;
	assert_int_equal(gone_look(control, &cluster, dead), -1);
	assert_false(is_given_up(1));
	assert_true(is_given_up(2));
	assert_true(is_given_up(3));
}

static void who_asked_a_moment_ago_is_looked_at_again(void **state)
{
	(void)state;
	show(1, PHP2, GONE_SILENT_S - 2);
	dead[PHP2] = true;
	assert_int_equal(gone_look(control, &cluster, dead), GONE_LOOK_MS);
	assert_false(is_given_up(1));
}

static void the_gossips_word_is_not_enough(void **state)
{
	(void)state;
	show(1, PHP1, GONE_SILENT_S + 100);
	dead[PHP1] = true;
	assert_int_equal(gone_look(control, &cluster, dead), GONE_LOOK_MS);
	assert_false(is_given_up(1));
}

static void nor_is_silence(void **state)
{
	(void)state;
	show(1, PHP2, GONE_SILENT_S + 100);
	assert_int_equal(gone_look(control, &cluster, dead), -1);
	assert_false(is_given_up(1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(who_is_dead_is_given_up, set_up, tear_down),
		cmocka_unit_test_setup_teardown(who_asked_a_moment_ago_is_looked_at_again, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(the_gossips_word_is_not_enough, set_up, tear_down),
		cmocka_unit_test_setup_teardown(nor_is_silence, set_up, tear_down),
	};

	return cmocka_run_group_tests_name("dead clients", tests, NULL, NULL);
}
