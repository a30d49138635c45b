/*
 * The real compiler process, with a bug put into it: it asks worker_known() about the service's
 * worker in the middle of its work, and these tests answer from inside its sandbox.
 */
#include "tests/unit/config_files.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "src/init/compiler.h"

#define FORBIDDEN "the compiler made a system call that its sandbox forbids"
#define INVALID	  "the compiler's result is invalid: "

static char path[256]; /* for the bug */
static bool asked_here;

static struct config *load_with(bool (*bug)(const char *name))
{
	const struct config_source source = {.reader = &cluster_reader,
					     .directory = config_dir,
					     .profile = "t",
					     .node = "web1",
					     .accounts = config_dir,
					     .worker_known = bug};

	memset(&config_report, 0, sizeof(config_report));
	asked_here = false;
	struct config *config = compiler_load(&source, COMPILE_AT_RELOAD, &config_report);
	assert_true(waitpid(-1, NULL, WNOHANG) < 0 && errno == ECHILD);
	return config;
}

static void expect_loaded(bool (*bug)(const char *name))
{
	struct config *config = load_with(bug);

	if (!config)
		fail_msg("%s", config_finding(0));
	assert_string_equal(config->service[0].name, "a");
	config_free(config);
}

static void expect_not_compiled(int row, bool (*bug)(const char *name), const char *why)
{
	char expected[CONFIG_FINDING_BYTES];

	snprintf(expected, sizeof(expected), "cluster.conf: not compiled: %s", why);
	config_refused(row, load_with(bug), expected);
}

static int begin(void **state)
{
	if (config_files_begin(state) < 0)
		return -1;
	config_file("cluster.conf", CLUSTER_CONF);
	config_file("profiles/t.profile", "services = a\n");
	config_file("services/a.service", "start = @a\n");
	snprintf(path, sizeof(path), "%s/cluster.conf", config_dir);
	return 0;
}

#define BUG(name, ...)                       \
	static bool name(const char *worker) \
	{                                    \
		(void)worker;                \
		asked_here = true;           \
		return __VA_ARGS__;          \
	}

BUG(none, true)

static void test_a_child_compiles_only_if_there_is_a_cluster_or_node_file(void **state)
{
	(void)state;
	expect_loaded(none);
	assert_false(asked_here);
	config_remove("cluster.conf");
	expect_loaded(none);
	assert_true(asked_here);
	config_file("node.conf", "name = web1\nsecret-key = " KEY_SECRET_1 "\n");
	expect_loaded(none);
	assert_false(asked_here);
}

/* A file that appears between process 1's look and its load must not be parsed there. */
static void test_the_load_without_a_child_ignores_both_files(void **state)
{
	const struct config_source source = {
		.reader = &cluster_reader, .directory = config_dir, .skip_cluster_files = true};

	(void)state;
	config_file("node.conf", "nonsense");
	struct config *config = config_load(&source, &config_report);
	assert_true(config && !config->cluster && !config->has_identity);
	config_free(config);
}

BUG(makes_socket, socket(AF_UNIX, SOCK_STREAM, 0) >= 0)
BUG(forks, syscall(SYS_clone, SIGCHLD, NULL, NULL, NULL, NULL) > 0 || (_exit(0), false))
BUG(executes, execl("/bin/true", "true", (char *)NULL) == 0)
BUG(signals, kill(0, 0) == 0)
BUG(opens_to_write, open(path, O_WRONLY) >= 0)
BUG(opens_for_both, open(path, O_RDWR) >= 0)
BUG(truncates, open(path, O_RDONLY | O_TRUNC) >= 0)
BUG(creates, open(path, O_RDONLY | O_CREAT, 0600) >= 0)
BUG(removes, unlink(path) == 0)
BUG(maps_code,
    mmap(NULL, 1, PROT_READ | PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) != MAP_FAILED)

static void test_it_can_only_read_files(void **state)
{
	(void)state;
	expect_not_compiled(__LINE__, makes_socket, FORBIDDEN);
	expect_not_compiled(__LINE__, forks, FORBIDDEN);
	expect_not_compiled(__LINE__, executes, FORBIDDEN);
	expect_not_compiled(__LINE__, signals, FORBIDDEN);
	expect_not_compiled(__LINE__, opens_to_write, FORBIDDEN);
	expect_not_compiled(__LINE__, opens_for_both, FORBIDDEN);
	expect_not_compiled(__LINE__, truncates, FORBIDDEN);
	expect_not_compiled(__LINE__, creates, FORBIDDEN);
	expect_not_compiled(__LINE__, removes, FORBIDDEN);
	expect_not_compiled(__LINE__, maps_code, FORBIDDEN);
}

static bool has_only_its_result_open(const char *worker)
{
	struct stat status;

	(void)worker;
	for (int fd = 0; fd < 256; fd++)
		if ((fstat(fd, &status) == 0) != (fd == STDOUT_FILENO))
			return false;
	return true;
}

static void test_it_has_no_descriptor_of_its_parent(void **state)
{
	const int fd = open(path, O_RDWR);

	(void)state;
	assert_int_equal(dup2(fd, 200), 200);
	expect_loaded(has_only_its_result_open);
	close(fd);
	close(200);
}

BUG(cannot_read, open(path, O_RDONLY) < 0 && errno == EACCES)

/* The configuration is below `in`, and its links lead out of it. */
static void test_it_follows_links_but_reads_no_other_file(void **state)
{
	static const char *const linked[] = {"cluster.conf", "profiles", "services/a.service",
					     "services/a/a.in"};
	const bool has_landlock = syscall(444 /* landlock_create_ruleset */, NULL, 0, 1) > 0;
	char from[256], to[256];

	(void)state;
	config_file("services/a.service", "start = @a\ntemplate = a.in -> /a\n");
	config_file("services/a/a.in", "%{cluster}\n");
	config_file("services/a/private", "");
	config_file("in/services/a/.keep", "");
	for (size_t i = 0; i < sizeof(linked) / sizeof(linked[0]); i++) {
		snprintf(to, sizeof(to), "%s/%s", config_dir, linked[i]);
		snprintf(from, sizeof(from), "%s/in/%s", config_dir, linked[i]);
		assert_int_equal(symlink(to, from), 0);
	}
	snprintf(path, sizeof(path), "%s/services/a/private", config_dir);
	const size_t length = strlen(config_dir);
	strcat(config_dir, "/in");
	expect_loaded(has_landlock ? cannot_read : none);
	config_dir[length] = '\0';
	if (!has_landlock)
		skip();
}

static bool writes_and_ends(uint64_t size, size_t bytes)
{
	static const uint8_t ones[100] = {[0 ... 99] = 0xff};

	_exit(write(STDOUT_FILENO, &size, sizeof(size)) < 0 ||
	      write(STDOUT_FILENO, ones, bytes) < 0);
}

BUG(crashes, (__builtin_trap(), true))
BUG(fails, (_exit(ENOMEM), true))
BUG(writes_nothing, (_exit(0), true))
BUG(writes_nonsense, writes_and_ends(100, 100))
BUG(writes_less, writes_and_ends(100, 99))
BUG(writes_more, writes_and_ends(99, 100))
BUG(announces_too_much, writes_and_ends(UINT64_MAX, 100))

static bool closes_and_spins(const char *worker)
{
	close(STDOUT_FILENO);
	while (*(const volatile char *)worker)
		;
	return true;
}

static void test_a_crash_or_nonsense_is_a_finding(void **state)
{
	(void)state;
	assert_null(load_with(crashes));
	assert_non_null(strstr(config_finding(0), "the compiler was killed by signal "));
	expect_not_compiled(__LINE__, fails, "the compiler failed: Cannot allocate memory");
	expect_not_compiled(__LINE__, writes_nothing, INVALID "too short");
	expect_not_compiled(__LINE__, writes_nonsense, INVALID "count");
	expect_not_compiled(__LINE__, writes_less, INVALID "too short");
	expect_not_compiled(__LINE__, writes_more, INVALID "bytes after the end");
	expect_not_compiled(__LINE__, announces_too_much, INVALID "too long");
	expect_not_compiled(__LINE__, closes_and_spins,
			    "the compiler was killed by signal 9 (Killed)");
}

/* The event loop must still find a service that ended while process 1 waited for the compiler. */
static void test_other_children_are_not_reaped(void **state)
{
	const struct config_source source = {.reader = &cluster_reader, .directory = config_dir};
	const pid_t service = fork();
	siginfo_t info;

	(void)state;
	if (service == 0)
		_exit(0);
	assert_int_equal(waitid(P_PID, (id_t)service, &info, WEXITED | WNOWAIT), 0);
	struct config *config = compiler_load(&source, COMPILE_AT_RELOAD, &config_report);
	assert_non_null(config);
	config_free(config);
	assert_int_equal(waitpid(-1, NULL, WNOHANG), service);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, config_files_end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_a_child_compiles_only_if_there_is_a_cluster_or_node_file),
		TEST(test_the_load_without_a_child_ignores_both_files),
		TEST(test_it_can_only_read_files),
		TEST(test_it_has_no_descriptor_of_its_parent),
		TEST(test_it_follows_links_but_reads_no_other_file),
		TEST(test_a_crash_or_nonsense_is_a_finding),
		TEST(test_other_children_are_not_reaped),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
