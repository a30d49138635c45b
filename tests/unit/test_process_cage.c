/* Each bar of the cage (struct cage of src/config/service.h), with tests/helpers/hostile.c behind
 * it: what it tries works without the bar, and fails with it. */
#include "deny.h"
#include "hostile_run.h"
#include "skip.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/msg.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#define ON(bit) (1u << CAGE_##bit)

static char var[80], etc[80];

static struct words words_of(char **list, size_t count)
{
	return (struct words){list, count};
}

static void put(char *text, size_t bytes, const char *form, const char *path)
{
	size_t used = 0;
	for (; *form && used + strlen(path) + 1 < bytes; form++) {
		if (*form == '$')
			used += strlen(strcpy(text + used, path));
		else
			text[used++] = *form;
	}
	text[used] = 0;
}

/* Actions and what they say; each "$" is the path. */
static void expect(const struct service_def *service, const char *actions, const char *said,
		   const char *path)
{
	char all[512], expected[1024];
	put(all, sizeof(all), actions, path);
	put(expected, sizeof(expected), said, path);
	EXPECT(service, all, expected);
}

/* Root with every capability: what is denied is denied by the bar alone. */
static struct service_def mighty_service(uint32_t on)
{
	struct service_def service = confined_service();
	service.has_user = false;
	service.all_capabilities = true;
	service.cage.on = on;
	return service;
}

static void test_filter_families(void **state)
{
	(void)state;
	struct service_def service = mighty_service(0);
	EXPECT(&service, "inet unix netlink", "inet: done\nunix: done\nnetlink: done\n");
	service.cage = (struct cage){.on = ON(FAMILIES), .family = {AF_UNIX}, .family_count = 1};
	EXPECT(&service, "inet unix netlink packet io-uring",
	       "inet: EAFNOSUPPORT\nunix: done\nnetlink: EAFNOSUPPORT\npacket: EAFNOSUPPORT\n"
	       "io-uring: EPERM\n");
	service.cage.family_count = 0;
	EXPECT(&service, "unix", "unix: EAFNOSUPPORT\n");
	for (uint8_t family = 0; family < CAGE_FAMILIES_MAX; family++)
		service.cage.family[family] = (uint8_t)(AF_NETLINK + family);
	service.cage.family_count = CAGE_FAMILIES_MAX;
	EXPECT(&service, "unix netlink packet",
	       "unix: EAFNOSUPPORT\nnetlink: done\npacket: done\n");
}

static void test_filter_namespaces(void **state)
{
	(void)state;
	struct service_def service = mighty_service(0);
	EXPECT(&service, "unshare-mount setns fork",
	       "unshare-mount: done\nsetns: done\nfork: done\n");
	service.cage.on = ON(NAMESPACES);
	EXPECT(&service, "unshare unshare-mount clone-user clone3-user setns fork",
	       "unshare: EPERM\nunshare-mount: EPERM\nclone-user: EPERM\nclone3-user: ENOSYS\n"
	       "setns: EPERM\nfork: done\n");
	service.cage.namespaces = CLONE_NEWNS;
	EXPECT(&service, "unshare unshare-mount clone-user",
	       "unshare: EPERM\nunshare-mount: done\nclone-user: EPERM\n");
}

static void test_filter_memory_and_personality(void **state)
{
	(void)state;
	const char *const actions = "mmap-write-execute mprotect-execute pkey-mprotect-execute "
				    "shmat-execute personality ask-personality";
	struct service_def service = mighty_service(0);
	struct run result;
	run(&service, actions, &result);
	assert_null(strstr(result.output, "EPERM"));
	service.cage.on = ON(WRITE_EXECUTE) | ON(PERSONALITY);
	EXPECT(&service, actions,
	       "mmap-write-execute: EPERM\nmprotect-execute: EPERM\npkey-mprotect-execute: EPERM\n"
	       "shmat-execute: EPERM\npersonality: EPERM\nask-personality: done\n");
	/* All at once, and what it would not see through. */
	service.cage.on |= ON(FAMILIES) | ON(NAMESPACES);
	service.cage.family_count = CAGE_FAMILIES_MAX;
	EXPECT(&service, "personality fork", "personality: EPERM\nfork: done\n");
#ifdef __x86_64__ /* which alone has other tables of calls */
	expect_killed(&service, "int80");
	expect_killed(&service, "x32");
#endif
}

static void test_filter_set_id(void **state)
{
	(void)state;
	struct service_def service = mighty_service(0);
	EXPECT(&service, "set-id open-with-mode", "set-id: done\nopen-with-mode: done\n");
	service.cage.on = ON(SUID);
	EXPECT(&service, "set-id open-with-mode", "set-id: EPERM\nopen-with-mode: done\n");
	/* As many instructions as there can be. */
	service.cage.on |= ON(FAMILIES) | ON(NAMESPACES) | ON(PERSONALITY) | ON(WRITE_EXECUTE);
	service.cage.family_count = CAGE_FAMILIES_MAX;
	EXPECT(&service, "set-id open-with-mode personality",
	       "set-id: EPERM\nopen-with-mode: done\npersonality: EPERM\n");
}

static void test_read_only_root(void **state)
{
	(void)state;
	struct service_def service = mighty_service(0);
	char *writable[] = {var, (char *)(uintptr_t) "/no/such/path"}, *made[] = {"made"};
	expect(&service, "make:$/mine make:$/node.conf remove:$/mine",
	       "make:$/mine: done\nmake:$/node.conf: done\nremove:$/mine: done\n", etc);
	service.cage.on = ON(READ_ONLY_ROOT);
	service.cage.writable = words_of(writable, 2);
	service.runtime_directories = words_of(made, 1);
	expect(&service, "make:$/mine write:$/node.conf read:$/node.conf",
	       "make:$/mine: EROFS\nwrite:$/node.conf: EROFS\nread:$/node.conf: done\n", etc);
	expect(&service, "make:$/mine remove:$/mine make:/proc/sys/kernel/hostname",
	       "make:$/mine: done\nremove:$/mine: done\nmake:/proc/sys/kernel/hostname: EROFS\n",
	       var);
	expect(&service, "make:$/made/mine", "make:$/made/mine: done\n", directory);
	/* Nothing of it reached the node's own mounts. */
	assert_int_equal(access(directory, W_OK), 0);
}

/* With the rest as writable as it was; last of all mounts, so that it holds in what was made for
 * the service as well. */
static void test_read_only_paths(void **state)
{
	(void)state;
	struct service_def service = mighty_service(0);
	char *paths[] = {etc, (char *)(uintptr_t) "/no/such/path", (char *)(uintptr_t) "/proc/sys"};
	service.cage.read_only = words_of(paths, 3);
	expect(&service, "make:$/mine write:$/node.conf read:$/node.conf",
	       "make:$/mine: EROFS\nwrite:$/node.conf: EROFS\nread:$/node.conf: done\n", etc);
	expect(&service, "make:$/mine remove:$/mine", "make:$/mine: done\nremove:$/mine: done\n",
	       var);
	service.cage.on = ON(PROTECT_PROC);
	service.cage.protect_proc = "invisible";
	EXPECT(&service, "write:/proc/sys/kernel/hostname",
	       "write:/proc/sys/kernel/hostname: EROFS\n");
	assert_int_equal(access(etc, W_OK), 0);
}

static void test_private_dev(void **state)
{
	(void)state;
	struct service_def service = mighty_service(0);
	EXPECT(&service, "see:/dev/kmsg", "see:/dev/kmsg: done\n");
	service.cage.on = ON(DEV);
	EXPECT(&service,
	       "see:/dev/kmsg see:/dev/mem make:/dev/mine read:/dev/zero read:/dev/urandom "
	       "write:/dev/null write:/dev/full see:/dev/stdout see:/dev/tty",
	       "see:/dev/kmsg: ENOENT\nsee:/dev/mem: ENOENT\nmake:/dev/mine: EROFS\n"
	       "read:/dev/zero: done\nread:/dev/urandom: done\nwrite:/dev/null: done\n"
	       "write:/dev/full: done\nsee:/dev/stdout: done\nsee:/dev/tty: done\n");
	service = confined_service();
	service.cage.on = ON(DEV) | ON(READ_ONLY_ROOT);
	EXPECT(&service, "read:/dev/zero write:/dev/null",
	       "read:/dev/zero: done\nwrite:/dev/null: done\n");
}

static void test_processes_of_others(void **state)
{
	(void)state;
	struct service_def service = confined_service();
	char actions[96], expected[160];
	pid_t we = getpid();
	snprintf(actions, sizeof(actions), "see:/proc/%d see:/proc/self see:/proc/meminfo", we);
	snprintf(expected, sizeof(expected),
		 "see:/proc/%d: done\nsee:/proc/self: done\nsee:/proc/meminfo: done\n", we);
	EXPECT(&service, actions, expected);
	service.cage = (struct cage){.on = ON(PROTECT_PROC), .protect_proc = "invisible"};
	snprintf(expected, sizeof(expected),
		 "see:/proc/%d: ENOENT\nsee:/proc/self: done\nsee:/proc/meminfo: done\n", we);
	EXPECT(&service, actions, expected);
	service.cage.on |= ON(PROC_SUBSET);
	snprintf(expected, sizeof(expected),
		 "see:/proc/%d: ENOENT\nsee:/proc/self: done\nsee:/proc/meminfo: ENOENT\n", we);
	EXPECT(&service, actions, expected);
}

static void test_private_pid(void **state)
{
	(void)state;
	struct service_def service = mighty_service(0);
	char actions[64], expected[128];
	pid_t we = getpid();
	snprintf(actions, sizeof(actions), "signal:%d see:/proc/%d", we, we);
	snprintf(expected, sizeof(expected), "signal:%d: done\nsee:/proc/%d: done\n", we, we);
	EXPECT(&service, actions, expected);
	service.cage.on = ON(PID);
	snprintf(expected, sizeof(expected), "signal:%d: ESRCH\nsee:/proc/%d: ENOENT\n", we, we);
	EXPECT(&service, actions, expected);
	EXPECT(&service, "pid", "pid 1\n");
	service.root = "empty"; /* no /proc there */
	EXPECT(&service, "pid", "pid 1\n");
}

static void test_private_ipc_uts_cgroup(void **state)
{
	(void)state;
	struct service_def service = mighty_service(0);
	char actions[64], expected[256], before[65], after[65], link[3][64];
	static const char *const names[] = {"ipc", "uts", "cgroup"};
	int queue = msgget(4242, IPC_CREAT | 0666);
	assert_true(queue >= 0);
	EXPECT(&service, "queue:4242", "queue:4242: done\n");
	service.cage.on = ON(IPC);
	EXPECT(&service, "queue:4242", "queue:4242: ENOENT\n");
	msgctl(queue, IPC_RMID, NULL);

	service.cage.on = ON(UTS);
	gethostname(before, sizeof(before));
	EXPECT(&service, "sethostname", "sethostname: done\n");
	gethostname(after, sizeof(after));
	assert_string_equal(after, before);

	for (size_t i = 0; i < 3; i++) {
		struct run result;
		char path[32];
		snprintf(path, sizeof(path), "/proc/self/ns/%s", names[i]);
		ssize_t n = readlink(path, link[i], sizeof(link[i]) - 1);
		assert_true(n > 0);
		link[i][n] = 0;
		snprintf(actions, sizeof(actions), "link:%s", path);
		service.cage.on = 0;
		snprintf(expected, sizeof(expected), "%s link:%s: done\n", link[i], path);
		EXPECT(&service, actions, expected);
		service.cage.on = ON(IPC) | ON(UTS) | ON(CGROUP);
		run(&service, actions, &result);
		assert_null(strstr(result.output, link[i]));
		assert_non_null(strstr(result.output, "done"));
	}
}

/* The kernel gives no user namespace in a changed root (chroot(2)), nor where they are forbidden.
 */
static bool user_namespaces_are_to_be_had(void)
{
	int status = -1;
	pid_t child = fork();
	if (child == 0)
		_exit(unshare(CLONE_NEWUSER) == 0 ? 0 : 1);
	return child > 0 && waitpid(child, &status, 0) == child && status == 0;
}

static void test_private_users(void **state)
{
	(void)state;
	if (!user_namespaces_are_to_be_had())
		skip_because("this kernel gives no user namespace here");
	struct service_def service = confined_service();
	EXPECT(&service, "owner:/ status:Uid", "0 owner:/: done\nUid:\t4242\t4242\t4242\t4242\n");
	service.cage.on = ON(USERS);
	EXPECT(&service, "owner:/ status:Uid status:Cap setuid mount chroot",
	       "65534 owner:/: done\nUid:\t4242\t4242\t4242\t4242\n"
	       "CapInh:\t0000000000000000\nCapPrm:\t0000000000000000\nCapEff:\t0000000000000000\n"
	       "CapBnd:\t0000000000000000\nCapAmb:\t0000000000000000\n"
	       "setuid: EINVAL\nmount: EPERM\nchroot: EPERM\n");
}

static void test_private_keyring(void **state)
{
	(void)state;
	struct service_def service = mighty_service(0);
	assert_true(syscall(SYS_keyctl, 1 /* JOIN_SESSION_KEYRING */, NULL) >= 0);
	assert_true(syscall(SYS_add_key, "user", "probe", "x", 1UL, -3 /* the session's */) >= 0);
	EXPECT(&service, "key:probe", "key:probe: done\n");
	service.cage.on = ON(KEYRING);
	EXPECT(&service, "key:probe", "key:probe: ENOKEY\n");
}

static void test_securebits(void **state)
{
	(void)state;
	struct service_def service = confined_service();
	EXPECT(&service, "securebits keep-caps", "securebits 2f\nkeep-caps: EPERM\n");
	service.securebits = 0;
	EXPECT(&service, "securebits keep-caps status:CapPrm",
	       "securebits 0\nkeep-caps: done\nCapPrm:\t0000000000000000\n");
}

static void test_landlock_files(void **state)
{
	(void)state;
	struct service_def service = mighty_service(0);
	char *read[] = {"/proc", etc, "/no/such/path"}, *write[] = {var};
	service.cage.on = ON(PATHS);
	service.cage.paths[CAGE_READ] = words_of(read, 3);
	service.cage.paths[CAGE_WRITE] = words_of(write, 1);
	expect(&service, "read:$/node.conf write:$/node.conf make:$/mine remove:$/node.conf",
	       "read:$/node.conf: done\nwrite:$/node.conf: EACCES\nmake:$/mine: EACCES\n"
	       "remove:$/node.conf: EACCES\n",
	       etc);
	expect(&service, "make:$/mine write:$/mine read:$/mine remove:$/mine",
	       "make:$/mine: done\nwrite:$/mine: done\nread:$/mine: ENODATA\n"
	       "remove:$/mine: done\n",
	       var);
	expect(&service, "read:/etc/passwd execute:/bin/true mount mknod",
	       "read:/etc/passwd: EACCES\nexecute:/bin/true: EACCES\nmount: EPERM\n"
	       "mknod: EACCES\n",
	       "");
	/* A single file. */
	char *file[] = {secret};
	service.cage.paths[CAGE_READ] = words_of(file, 1);
	expect(&service, "read:$/node.conf read:$/../supervisor",
	       "read:$/node.conf: done\nread:$/../supervisor: EACCES\n", etc);
	char *execute[] = {"/bin", "/usr", "/lib", "/lib64"};
	service.cage.paths[CAGE_EXECUTE] = words_of(execute, 4);
	EXPECT(&service, "read:/etc/passwd execute:/bin/true", "read:/etc/passwd: EACCES\n");
}

/* A worker may read the cluster file, wherever the configuration is, and not the key beside it. */
static void test_landlock_cluster_file(void **state)
{
	(void)state;
	struct service_def service = mighty_service(ON(PATHS));
	char file[96];

	snprintf(file, sizeof(file), "%s/cluster.conf", etc);
	assert_int_equal(make_file(file, 0644), 0);
	expect(&service, "read:$/cluster.conf", "read:$/cluster.conf: EACCES\n", etc);
	config_of_run = etc;
	expect(&service, "read:$/cluster.conf write:$/cluster.conf read:$/node.conf",
	       "read:$/cluster.conf: done\nwrite:$/cluster.conf: EACCES\n"
	       "read:$/node.conf: EACCES\n",
	       etc);
	assert_int_equal(unlink(file), 0);
	expect(&service, "read:$/node.conf", "read:$/node.conf: EACCES\n", etc);
	config_of_run = NULL;
}

/* What run() starts is in a cgroup of its own from here on. NULL: there is no cgroup2 that we may
 * write. */
static const char *enter_cgroup(void)
{
	static const char *const places[] = {"/sys/fs/cgroup/test-cage",
					     "/sys/fs/cgroup/unified/test-cage"};
	for (size_t i = 0; i < 2; i++) {
		rmdir(places[i]);
		mkdir(places[i], 0755);
		cgroup_of_run = open(places[i], O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		if (cgroup_of_run < 0)
			continue;
		if (faccessat(cgroup_of_run, "cgroup.events", F_OK, 0) == 0)
			return places[i];
		close(cgroup_of_run);
		cgroup_of_run = -1;
		rmdir(places[i]);
	}
	puts("skipped: no cgroup2 that can be written");
	return NULL;
}

static void leave_cgroup(const char *place)
{
	close(cgroup_of_run);
	cgroup_of_run = -1;
	rmdir(place);
}

/* A port on which somebody listens, as text. */
static int listen_anywhere(char number[8])
{
	struct sockaddr_in address = {.sin_family = AF_INET,
				      .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t length = sizeof(address);
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	assert_int_equal(bind(fd, (struct sockaddr *)&address, length), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &length), 0);
	assert_int_equal(listen(fd, 8), 0);
	snprintf(number, 8, "%u", ntohs(address.sin_port));
	return fd;
}

/* The story: whoever had taken over the web server on a kernel without Landlock's rules for ports
 * could speak with everybody, though its file allowed php nodes only. */
static void test_ports(void **state)
{
	(void)state;
	struct service_def service = mighty_service(ON(TCP_BIND) | ON(TCP_CONNECT));
	char number[8], other[] = "9", *ports[] = {other, number};
	const char *const tries = "connect:$ bind:$ send:$ connect6:$";
	int fd = listen_anywhere(number);
	struct run result;

	run(&service, "see:/", &result);
	assert_string_equal(result.error,
			    "tcp-bind, tcp-connect, deny-ports: Operation not supported");
	service.cage.optional = service.cage.on;
	expect(&service, tries,
	       "connect:$: done\nbind:$: EADDRINUSE\nsend:$: done\nconnect6:$: ECONNREFUSED\n",
	       number);
	service.cage.optional = 0;
	const char *place = enter_cgroup();
	if (!place) {
		close(fd);
		return;
	}
	/* Datagrams are not TCP's. */
	expect(&service, tries,
	       "connect:$: EPERM\nbind:$: EPERM\nsend:$: done\nconnect6:$: EPERM\n", number);
	service.cage.bind_ports = service.cage.connect_ports = words_of(ports, 2);
	expect(&service, tries,
	       "connect:$: done\nbind:$: EADDRINUSE\nsend:$: done\nconnect6:$: ECONNREFUSED\n",
	       number);
	/* What is denied is so whatever else says. */
	service.cage.on |= ON(DENY_PORTS);
	service.cage.denied_ports = words_of(ports, 2);
	expect(&service, tries,
	       "connect:$: EPERM\nbind:$: EADDRINUSE\nsend:$: EPERM\nconnect6:$: EPERM\n", number);
	leave_cgroup(place);

	place = enter_cgroup();
	service.cage.on = ON(DENY_PORTS);
	service.cage.denied_ports.count = 1;
	expect(&service, "connect:$ send:$ connect:9 send:9 connect6:9",
	       "connect:$: done\nsend:$: done\nconnect:9: EPERM\nsend:9: EPERM\n"
	       "connect6:9: EPERM\n",
	       number);
	leave_cgroup(place);
	close(fd);
}

static void test_devices(void **state)
{
	(void)state;
	const char *place = enter_cgroup();
	if (!place)
		return;
	char *words[] = {(char *)(uintptr_t) "/dev/null", (char *)(uintptr_t) "/dev/zero",
			 (char *)(uintptr_t) "/dev/no-such"};
	struct service_def service = mighty_service(0);
	EXPECT(&service, "read:/dev/zero read:/dev/urandom mknod remove:/tmp/disk",
	       "read:/dev/zero: done\nread:/dev/urandom: done\nmknod: done\nremove:/tmp/disk: "
	       "done\n");
	service.cage.on = ON(DEVICES);
	service.cage.devices = words_of(words, 3);
	for (int again = 0; again < 3; again++) /* programs do not pile up */
		EXPECT(&service, "read:/dev/zero write:/dev/null read:/dev/urandom",
		       "read:/dev/zero: done\nwrite:/dev/null: done\nread:/dev/urandom: EPERM\n");
	service.cage.devices.count = 0;
	service.cage.on |= ON(DEV);
	EXPECT(&service, "read:/dev/zero write:/dev/null",
	       "read:/dev/zero: EPERM\nwrite:/dev/null: done\n");
	leave_cgroup(place);
}

/* By descriptor, as our workers are, into an empty root. */
static void test_all_bars_at_once(void **state)
{
	(void)state;
	struct service_def service = confined_service();
	service.cage.on = (1u << CAGE_DEVICES) - 1;
	if (!user_namespaces_are_to_be_had())
		service.cage.on &= ~ON(USERS);
	service.cage.optional = /* they need a cgroup */
		ON(TCP_BIND) | ON(TCP_CONNECT) | ON(DENY_PORTS) | ON(TCP_CONNECTIONS);
	service.cage.protect_proc = "invisible";
	service.private_tmp = service.private_network = true;
	service.root = "/";
	EXPECT(&service, "read:/etc/passwd make:/tmp/x unix unshare pid mmap-write-execute",
	       "read:/etc/passwd: EACCES\nmake:/tmp/x: EACCES\nunix: EAFNOSUPPORT\n"
	       "unshare: EPERM\npid 1\nmmap-write-execute: EPERM\n");
	service.root = "empty"; /* no user namespace in a changed root, by the kernel */
	service.cage.on &= ~ON(USERS);
	EXPECT(&service, "see:/etc make:/x unix unshare",
	       "see:/etc: ENOENT\nmake:/x: EACCES\nunix: EAFNOSUPPORT\nunshare: EPERM\n");
}

/* A kernel without Landlock, a container that may not unshare: the start fails, unless the file
 * says that it does not matter. A filter of ours plays the kernel. */
static void test_what_the_kernel_refuses(void **state)
{
	(void)state;
	static const struct {
		unsigned bit;
		long call;
		const char *error;
	} refused[] = {
		{CAGE_PATHS, 444, "Landlock: Operation not permitted"},
		{CAGE_IPC, SYS_unshare, "private-ipc: Operation not permitted"},
		{CAGE_READ_ONLY_ROOT, 442, "read-only-root: Operation not permitted"},
		{CAGE_KEYRING, SYS_keyctl, "private-keyring: Operation not permitted"},
		{CAGE_USERS, SYS_unshare, "private-users: Operation not permitted"},
		{CAGE_PID, SYS_clone3, "private-pid: Operation not permitted"},
		{CAGE_DEV, SYS_mknodat, "private-dev: Operation not permitted"},
	};
	for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) {
		int status;
		pid_t pid = fork();
		if (pid == 0) {
			struct service_def service = mighty_service(1u << refused[i].bit);
			struct run result;
			deny(refused[i].call, EPERM);
			run(&service, "see:/", &result);
			/* What to do may follow. */
			const size_t length = strlen(refused[i].error);
			const bool said = strncmp(result.error, refused[i].error, length) == 0;
			if (!said)
				print_error("%s: \"%s\"\n", refused[i].error, result.error);
			service.cage.optional = service.cage.on;
			run(&service, "see:/", &result);
			_exit(said && strcmp(result.output, "see:/: done\n") == 0 ? 0 : 1);
		}
		assert_int_equal(waitpid(pid, &status, 0), pid);
		if (status != 0)
			fail_msg("%s", refused[i].error);
	}
}

static int setup_all(void **state)
{
	if (setup(state) != 0)
		return -1;
	snprintf(var, sizeof(var), "%s/var", directory);
	snprintf(etc, sizeof(etc), "%s/etc", directory);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_filter_families),
		cmocka_unit_test(test_filter_namespaces),
		cmocka_unit_test(test_filter_memory_and_personality),
		cmocka_unit_test(test_filter_set_id),
		cmocka_unit_test(test_read_only_root),
		cmocka_unit_test(test_read_only_paths),
		cmocka_unit_test(test_private_dev),
		cmocka_unit_test(test_processes_of_others),
		cmocka_unit_test(test_private_pid),
		cmocka_unit_test(test_private_ipc_uts_cgroup),
		cmocka_unit_test(test_private_users),
		cmocka_unit_test(test_private_keyring),
		cmocka_unit_test(test_securebits),
		cmocka_unit_test(test_landlock_files),
		cmocka_unit_test(test_landlock_cluster_file),
		cmocka_unit_test(test_ports),
		cmocka_unit_test(test_devices),
		cmocka_unit_test(test_all_bars_at_once),
		cmocka_unit_test(test_what_the_kernel_refuses),
	};
	if (geteuid() != 0 || (unshare(CLONE_NEWNS) < 0 && errno == EPERM)) {
		puts("skipped: needs root that may make namespaces");
		return 0;
	}
	return cmocka_run_group_tests_name("process/cage", tests, setup_all, teardown);
}
