/*
 * /init of a small VM for test_open_files.py: an NFS server, two sites that mount it, and the real
 * site-limits. It prints what the sites got, and each alarm.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/un.h>
#include <sys/wait.h>

#include "tests/vm/small_vm.h"

#define TREE	"/sys/fs/cgroup/supervisor"
#define FOREVER "2000000000"
#define PLENTY	600

static int notifications;
static int done[2]; /* a site writes a byte when it has what it wanted */

static void serve(void)
{
	need(mkdir("/data", 0777) == 0 && mount("data", "/data", "tmpfs", 0, NULL) == 0, "/data");
	need(mount("nfsd", "/proc/fs/nfsd", "nfsd", 0, NULL) == 0, "mount nfsd");
	put("/proc/fs/nfsd/versions", "-2 -3 +4 +4.1 +4.2\n");
	put("/proc/net/rpc/auth.unix.ip/channel", "nfsd 127.0.0.1 " FOREVER " all\n");
	put("/proc/net/rpc/nfsd.export/channel", "all /data " FOREVER " 9218 -2 -2 0\n");
	put("/proc/net/rpc/nfsd.fh/channel", "all 1 \\x00000000 " FOREVER " /data\n");
	put("/proc/fs/nfsd/nfsv4gracetime", "10\n");
	put("/proc/fs/nfsd/threads", "4\n");
}

static void add_site(const char *site)
{
	char path[128];

	snprintf(path, sizeof(path), "/srv/%s", site);
	need(mkdir(path, 0755) == 0 &&
		     mount("127.0.0.1:/", path, "nfs4", 0,
			   "addr=127.0.0.1,clientaddr=127.0.0.1,vers=4.2,nosharecache") == 0,
	     path);
	snprintf(path, sizeof(path), TREE "/slice=%s", site);
	need(mkdir(path, 0755) == 0, path);
}

static void join(const char *cgroup)
{
	char path[128];

	snprintf(path, sizeof(path), TREE "/%s", cgroup);
	mkdir(path, 0755);
	snprintf(path, sizeof(path), TREE "/%s/cgroup.procs", cgroup);
	put(path, "0");
}

static void await_notification(const char *wanted)
{
	char text[4096] = "";

	while (!strstr(text, wanted)) {
		const ssize_t bytes = read(notifications, text, sizeof(text) - 1);
		need(bytes > 0, "read a notification");
		text[strncmp(text, "ALARM_ITEMS=", 12) == 0 ? 0 : bytes] = '\0';
		printf("%s\n", text);
	}
}

static void start_site_limits(void)
{
	const struct sockaddr_un address = {AF_UNIX, "/notify"};

	notifications = socket(AF_UNIX, SOCK_DGRAM, 0);
	need(bind(notifications, (const void *)&address, sizeof(address)) == 0, "bind");
	if (fork() == 0) {
		join("site-limits");
		execle("/supervisor", "supervisor", "worker", "site-limits", "meters", NULL,
		       (char *[]){"SUPERVISOR_CONFIG=/", "SUPERVISOR_NODE=php1",
				  "NOTIFY_SOCKET=/notify", NULL});
		need(0, "run site-limits");
	}
	await_notification("READY=1");
}

/* Runs `work` in a service of a site. The process then keeps what it has, until it is killed. */
static pid_t run(const char *site, const char *service, void (*work)(void))
{
	char path[128];
	const pid_t pid = fork();

	if (pid == 0) {
		snprintf(path, sizeof(path), "slice=%s/%s", site, service);
		join(path);
		snprintf(path, sizeof(path), "/srv/%s", site);
		need(chdir(path) == 0, path);
		printf("%s %s: ", site, service);
		work();
		printf("\n");
		need(write(done[1], "", 1) == 1, "write");
		for (;;)
			pause();
	}
	need(read(done[0], path, 1) == 1, "read");
	return pid;
}

static void end(pid_t pid)
{
	need(kill(pid, SIGKILL) == 0 && waitpid(pid, NULL, 0) == pid, "end a process");
}

static int open_another(void)
{
	static int number;
	char name[32];

	snprintf(name, sizeof(name), "%d-%d", getpid(), number++);
	return open(name, O_RDWR | O_CREAT, 0644);
}

static void open_all(void)
{
	int count = 0;

	while (count < PLENTY && open_another() >= 0)
		count++;
	printf("%d files, %s", count, strerror(errno));
	need(open(".", O_RDONLY) >= 0 && open("/cluster.conf", O_RDONLY) >= 0, "open other things");
}

static void map_100(void)
{
	for (int i = 0; i < 100; i++) {
		const int file = open_another();
		need(mmap(NULL, 1, PROT_READ, MAP_SHARED, file, 0) != MAP_FAILED, "map");
		close(file);
	}
}

static void send_50(void)
{
	alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))] = {0};
	const struct msghdr message = {.msg_control = control, .msg_controllen = sizeof(control)};
	int pair[2];

	need(socketpair(AF_UNIX, SOCK_DGRAM, 0, pair) == 0, "socketpair");
	*CMSG_FIRSTHDR(&message) = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof(int)),
						    .cmsg_level = SOL_SOCKET,
						    .cmsg_type = SCM_RIGHTS};
	for (int i = 0; i < 50; i++) {
		const int file = open_another();
		memcpy(CMSG_DATA(CMSG_FIRSTHDR(&message)), &file, sizeof(file));
		need(sendmsg(pair[0], &message, 0) == 0, "send a file");
		close(file);
	}
}

static void open_and_close(void)
{
	for (int i = 0; i < PLENTY; i++)
		need(close(open_another()) == 0, "open and close");
}

static bool set_range(int file, short type, int start, int length)
{
	return fcntl(file, F_OFD_SETLK,
		     &(struct flock){.l_type = type, .l_start = start, .l_len = length}) == 0;
}

static void lock_one(void)
{
	need(set_range(open_another(), F_WRLCK, 0, 1), "lock");
}

/* In two files, after many that merge or are unlocked. */
static void lock_all(void)
{
	const int file[] = {open_another(), open_another()};
	int count = 0;

	for (int i = 0; i < PLENTY; i++)
		need(set_range(file[0], F_WRLCK, i, 1), "lock the next byte");
	need(set_range(file[0], F_UNLCK, 0, 0), "unlock");
	while (count < PLENTY && set_range(file[count % 2], F_WRLCK, 2 * count, 1))
		count++;
	printf("%d locks, %s", count, strerror(errno));
}

static void split_a_lock(void)
{
	const int file = open_another();
	int count = 1;

	need(set_range(file, F_WRLCK, 0, 0), "lock");
	while (count < PLENTY && set_range(file, F_UNLCK, 2 * count, 1))
		count++;
	printf("%d locks", count);
}

static void open_one(void)
{
	need(open_another() >= 0, "open");
}

/* IPv4 and IPv6 count together. */
static int open_socket(int type)
{
	static int turn;

	return socket(turn++ % 2 ? AF_INET : AF_INET6, type, 0);
}

static void take_sockets(void)
{
	int count = 0;

	for (int i = 0; i < PLENTY; i++)
		need(close(open_socket(SOCK_STREAM)) == 0, "open and close a socket");
	while (count < PLENTY && open_socket(count % 3 ? SOCK_DGRAM : SOCK_STREAM) >= 0)
		count++;
	printf("%d sockets", count);
	need(socket(AF_UNIX, SOCK_STREAM, 0) >= 0, "open a local socket");
}

static void take_one_socket(void)
{
	printf("%s", open_socket(SOCK_DGRAM) < 0 ? strerror(errno) : "a socket");
}

/* The kernel frees a UDP socket a moment after it is closed. */
static int await_a_socket(void)
{
	int udp;

	while ((udp = socket(AF_INET, SOCK_DGRAM, 0)) < 0)
		usleep(10000);
	return udp;
}

/* Nobody listens. A packet of 60 KiB counts as 61, so that a slow machine reaches the limit too. */
static bool send_packet(int udp)
{
	static const char packet[60 << 10];
	const struct sockaddr_in to = {AF_INET, htons(9), {htonl(INADDR_LOOPBACK)}, {0}};

	return sendto(udp, packet, sizeof(packet), 0, (const void *)&to, sizeof(to)) > 0;
}

static void flood(void)
{
	const int udp = await_a_socket();
	int count = 0;

	while (count < PLENTY && send_packet(udp))
		count++;
	printf("%s after %d packets", strerror(errno), count);
	while (!send_packet(udp))
		usleep(10000);
}

static void send_20(void)
{
	const int udp = socket(AF_INET, SOCK_DGRAM, 0);

	for (int i = 0; i < 20; i++)
		need(send_packet(udp), "send");
}

static void limit_udp(void)
{
	end(run("a.example", "flood", flood));
	end(run("b.example", "udp", send_20));
	await_notification("UDP");
}

static void limit_sockets(void)
{
	const pid_t holder = run("a.example", "sockets", take_sockets);

	end(run("a.example", "one-socket", take_one_socket));
	end(run("b.example", "sockets", take_sockets));
	await_notification("sockets (key");
	end(holder);
}

static void limit_files(void)
{
	const pid_t holders[] = {
		run("a.example", "short", open_and_close), run("a.example", "mapped", map_100),
		run("a.example", "sent", send_50), run("a.example", "rest", open_all)};

	await_notification("a.example ran out");
	end(run("b.example", "neighbour", open_all));
	await_notification("b.example ran out");
	for (size_t i = 0; i < sizeof(holders) / sizeof(*holders); i++)
		end(holders[i]);
	end(run("a.example", "afterwards", open_all));
}

static void limit_locks(void)
{
	const pid_t holders[] = {run("a.example", "one-lock", lock_one),
				 run("a.example", "locks", lock_all)};

	await_notification("byte-range locks");
	end(run("b.example", "locks", lock_all));
	end(holders[0]);
	end(holders[1]);
	end(run("a.example", "split", split_a_lock));
}

/* The server forgets its client, as it does one that was cut off. */
static void lose_a_lock(void)
{
	run("a.example", "no-lock", open_one);
	run("b.example", "one-lock", lock_one);
	for (int client = 0; client < 16; client++) {
		char path[64];
		snprintf(path, sizeof(path), "/proc/fs/nfsd/clients/%d/ctl", client);
		if (access(path, F_OK) == 0)
			put(path, "expire\n");
	}
	run("a.example", "recovers", open_one);
	await_notification("lost file locks");
}

int main(void)
{
	setvbuf(stdout, NULL, _IOLBF, 0);
	start_machine();
	loopback_up();
	need(mount("cgroup", "/sys/fs/cgroup", "cgroup2", 0, NULL) == 0 && mkdir(TREE, 0755) == 0 &&
		     mkdir("/srv", 0755) == 0 && pipe(done) == 0,
	     "prepare");
	serve();
	add_site("a.example");
	add_site("b.example");
	start_site_limits();
	limit_files();
	limit_sockets();
	limit_udp();
	limit_locks();
	lose_a_lock();
	printf("END\n");
	finish();
}
