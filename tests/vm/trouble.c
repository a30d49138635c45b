/*
 * What the tests of a single machine put into it: a program that makes trouble. "trouble KIND" does
 * it when it gets SIGUSR1:
 *
 *   stuck    a FUSE filesystem whose server never answers, with a thread of the server itself
 *            waiting in it: no signal ends that one, and nobody else could end its wait. On it lies a
 *            mount that cannot even be looked up: umount(2) of that hangs as well
 *   freeze   puts process 1 into a control group and freezes that
 *   segv     sends SIGSEGV to process 1, which is refused; then has it go on at address 16
 *   kexec    loads /boot/vmlinuz to be started
 *   nofork   lets the kernel make no more processes, whoever asks
 *   fill     in the directory that comes next, first makes a file in as many pieces as an inode of
 *            OCFS2 has room for; then, each time, another one of all space that is left
 *   hold     first opens the file that comes next; then tells what is in it, and closes it
 *   discard  writes a line into the file that comes next, and deletes it with no flush
 *   block    begins a write into the file that comes next, from memory that never arrives: the
 *            file stays locked, and whoever else writes to it waits in the kernel for ever
 *   cache    fills the page cache with a sparse file, whose name comes next
 *   usage    sets the quota usage of the user that comes next to the bytes and files after that
 *   opener   opens each file handle that a maker sends, below the directory that comes next
 *   maker    makes and removes directories below the directory that comes next, and sends their
 *            handles to the opener at the address after that
 *   flood    overwrites 16 MiB of the file that comes next, and waits for the disks
 *   halt     stops the kernel's locks, and tells their control process nothing
 *   cut      resets the machine, with no flush, as soon as a path matches the pattern that is in
 *            the file that comes next
 *   read     reads the files that age.c has made, in the folders of the pattern that comes next
 *
 * "trouble module FILE" loads that kernel module at once. Without arguments it is an emergency shell:
 * the first one of a boot exits with 0, the next with 1.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <linux/fuse.h>
#include <linux/kexec.h>
#include <linux/userfaultfd.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/ptrace.h>
#include <sys/quota.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/user.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define BLOCK	      ((off_t)4096)
#define INODE_PIECES  243
#define HANDLES_PORT  7900
#define HANDLE_ROUNDS 100
#define READERS	      32

#define PLACE "/mnt/stuck"

static void die(const char *what)
{
	perror(what);
	exit(1);
}

static void put(const char *path, const char *text)
{
	int fd = open(path, O_WRONLY);
	if (fd < 0 || write(fd, text, strlen(text)) < 0)
		die(path);
	close(fd);
}

static int fuse;
static volatile int silent;

static void answer(uint64_t unique, const void *data, size_t bytes, int error)
{
	char out[4096];
	struct fuse_out_header head = {
		.len = (uint32_t)(sizeof(head) + bytes), .error = error, .unique = unique};

	memcpy(out, &head, sizeof(head));
	memcpy(out + sizeof(head), data, bytes);
	if (write(fuse, out, head.len) < 0)
		perror("answer");
}

/* Every name is a directory, and has to be asked for each time. */
static void serve_one(void)
{
	static char request[1 << 18];
	ssize_t n = read(fuse, request, sizeof(request));
	struct fuse_in_header *in = (void *)request;
	struct fuse_init_in *init = (void *)(in + 1);
	struct fuse_attr attr = {.ino = 2, .mode = S_IFDIR | 0755, .nlink = 2};

	if (n < (ssize_t)sizeof(*in) || silent)
		return;
	if (in->opcode == FUSE_INIT) {
		struct fuse_init_out out = {
			.major = FUSE_KERNEL_VERSION, .minor = init->minor, .max_write = 4096};
		answer(in->unique, &out, sizeof(out), 0);
	} else if (in->opcode == FUSE_LOOKUP) {
		struct fuse_entry_out out = {.nodeid = 2, .generation = 1, .attr = attr};
		answer(in->unique, &out, sizeof(out), 0);
	} else if (in->opcode == FUSE_GETATTR) {
		struct fuse_attr_out out = {.attr = attr};
		out.attr.ino = in->nodeid;
		answer(in->unique, &out, sizeof(out), 0);
	} else if (in->opcode != FUSE_FORGET && in->opcode != FUSE_BATCH_FORGET) {
		answer(in->unique, NULL, 0, -ENOSYS);
	}
}

static void *serve(void *none)
{
	for (;;)
		serve_one();
	return none;
}

static void stuck(void)
{
	pthread_t server;
	char options[128];
	struct stat st;
	fuse = open("/dev/fuse", O_RDWR);
	if (fuse < 0)
		die("/dev/fuse");
	mkdir(PLACE, 0755);
	snprintf(options, sizeof(options), "fd=%d,rootmode=40000,user_id=0,group_id=0", fuse);
	if (mount("nothing", PLACE, "fuse", 0, options) < 0)
		die("mount " PLACE);
	pthread_create(&server, NULL, serve, NULL);
	if (mount("nothing", PLACE "/inner", "tmpfs", 0, "") < 0)
		die("mount " PLACE "/inner");
	silent = 1;
	puts("stuck");
	stat(PLACE "/never", &st);
	puts("not stuck");
}

static void freeze(void)
{
	mkdir("/sys/fs/cgroup/frozen", 0755);
	put("/sys/fs/cgroup/frozen/cgroup.procs", "1");
	put("/sys/fs/cgroup/frozen/cgroup.freeze", "1");
}

static void load_kernel(void)
{
	static const char line[] = "console=ttyS0 panic=-1 no_timer_check";
	int kernel = open("/boot/vmlinuz", O_RDONLY);

	if (kernel < 0 || syscall(SYS_kexec_file_load, kernel, -1, sizeof(line), line,
				  (unsigned long)KEXEC_FILE_NO_INITRAMFS) < 0)
		die("kexec_file_load");
	puts("loaded");
}

/* Holes between them: no two of them are one. */
static void make_pieces(int fd)
{
	for (int i = 0; i < INODE_PIECES; i++)
		if (fallocate(fd, 0, i * 2 * BLOCK, BLOCK) < 0)
			die("make pieces");
	puts("pieces");
}

/* Less and less at a time: what does not fit as a whole is not taken. */
static void take_all(int fd)
{
	off_t end = lseek(fd, 0, SEEK_END);

	for (off_t bytes = 64 * BLOCK; bytes >= BLOCK; bytes /= 4)
		for (; fallocate(fd, 0, end, bytes) == 0; end += bytes)
			;
	if (errno != ENOSPC)
		die("take space");
	puts("full");
}

static void fill(const char *directory)
{
	if (chdir(directory) < 0)
		die(directory);
	/* Both at the first time: later the other machine may have left no room for a file. */
	const int filling = open("filling-0", O_WRONLY | O_CREAT, 0666);
	const int pieces = open("pieces", O_WRONLY | O_CREAT | O_EXCL, 0666);
	if (filling < 0)
		die("filling-0");
	if (pieces >= 0)
		make_pieces(pieces);
	else
		take_all(filling);
	if (fsync(pieces >= 0 ? pieces : filling) < 0)
		die("fsync");
	if (pieces >= 0)
		close(pieces);
	close(filling);
	chdir("/"); /* it must not be in the way of an unmount */
}

static void hold(const char *path)
{
	static int fd = -1;
	char text[64] = "";

	if (fd < 0) {
		fd = open(path, O_RDONLY | O_CREAT, 0666);
		if (fd < 0)
			die(path);
		puts("open");
		return;
	}
	if (read(fd, text, sizeof(text) - 1) < 0)
		die(path);
	close(fd);
	fd = -1;
	printf("it holds: %s\n", text);
}

static void discard(const char *path)
{
	/* It is longer than a block, so that it is not kept in the inode. */
	static const char text[2 * BLOCK] = "last words";
	const int fd = open(path, O_WRONLY);

	if (fd < 0 || write(fd, text, sizeof(text)) != sizeof(text) || close(fd) < 0 ||
	    unlink(path) < 0)
		die(path);
	puts("deleted");
}

static int emergency_shell(void)
{
	char here[64] = "";
	ssize_t n = readlink("/proc/self/fd/0", here, sizeof(here) - 1);

	printf("emergency shell: process %d of %d, terminal %s (%zd), session %d\n", getpid() != 1,
	       getppid(), here, n, getsid(0) == getpid());
	fflush(stdout);
	return access("/run/second", F_OK) == 0 || creat("/run/second", 0600) < 0;
}

/* By ptrace(2): the wait that it is in is not to be repeated. */
static void break_init(void)
{
	struct user_regs_struct registers;

	kill(1, SIGSEGV);
	sleep(1);
	if (ptrace(PTRACE_SEIZE, 1, NULL, NULL) < 0 ||
	    ptrace(PTRACE_INTERRUPT, 1, NULL, NULL) < 0 || waitpid(1, NULL, __WALL) < 0 ||
	    ptrace(PTRACE_GETREGS, 1, NULL, &registers) < 0)
		die("take hold of process 1");
	registers.rip = 16;
	registers.orig_rax = -1ULL;
	if (ptrace(PTRACE_SETREGS, 1, NULL, &registers) < 0 ||
	    ptrace(PTRACE_DETACH, 1, NULL, NULL) < 0)
		die("break process 1");
}

static void must(int ok, const char *what)
{
	if (ok)
		return;
	printf("FAILED %s: %s\n", what, strerror(errno));
	exit(1);
}

static void block(const char *path)
{
	struct uffdio_api api = {.api = UFFD_API};
	char *page = mmap(NULL, BLOCK, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	struct uffdio_register missing = {.range = {(unsigned long)page, BLOCK},
					  .mode = UFFDIO_REGISTER_MODE_MISSING};
	const int faults = (int)syscall(SYS_userfaultfd, 0), fd = open(path, O_WRONLY);

	must(fd >= 0, path);
	must(faults >= 0 && ioctl(faults, (int)UFFDIO_API, &api) == 0 &&
		     ioctl(faults, (int)UFFDIO_REGISTER, &missing) == 0,
	     "userfaultfd");
	printf("blocking\n");
	must(write(fd, page, BLOCK) < 0 && errno == EINTR, "the write has ended");
}

static void set_usage(char **words)
{
	struct dqblk usage = {.dqb_curspace = (unsigned long)atol(words[1]),
			      .dqb_curinodes = (unsigned long)atol(words[2]),
			      .dqb_valid = QIF_USAGE};

	must(quotactl(QCMD(Q_SETQUOTA, USRQUOTA), "/dev/drbd0", atoi(words[0]), (char *)&usage) ==
		     0,
	     "quotactl");
	printf("set\n");
}

union handle {
	struct file_handle head;
	char bytes[sizeof(struct file_handle) + MAX_HANDLE_SZ];
};

/* Answers each handle with the errno of opening it, or 0. */
static void opener(const char *directory)
{
	const struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons(HANDLES_PORT)};
	const int listener = socket(AF_INET, SOCK_STREAM, 0);
	union handle handle;

	must(bind(listener, (const struct sockaddr *)&any, sizeof(any)) == 0 &&
		     listen(listener, 1) == 0,
	     "listen");
	printf("listening\n");
	const int peer = accept(listener, NULL, NULL), mount = open(directory, O_RDONLY);
	while (recv(peer, &handle, sizeof(handle), MSG_WAITALL) == sizeof(handle)) {
		const int fd = open_by_handle_at(mount, &handle.head, O_RDONLY);
		const char answer = fd < 0 ? (char)errno : 0;
		if (fd >= 0)
			close(fd);
		must(write(peer, &answer, 1) == 1, "answer");
	}
	close(mount);
	close(peer);
	close(listener);
}

static void ask_to_open(int peer, const union handle *handle)
{
	must(write(peer, handle, sizeof(*handle)) == sizeof(*handle), "send");
}

/* Whether it was opened; if not, then because it is gone. */
static int was_opened(int peer)
{
	char answer;

	must(read(peer, &answer, 1) == 1, "receive");
	errno = answer;
	must(answer == 0 || answer == ESTALE || answer == ENOENT, "open on the other node");
	return answer == 0;
}

static long now_us(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

/* Two levels, so that the other node has to look for the parent as well. */
static void maker(const char *directory, const char *address)
{
	const struct sockaddr_in to = {.sin_family = AF_INET,
				       .sin_port = htons(HANDLES_PORT),
				       .sin_addr.s_addr = inet_addr(address)};
	const int peer = socket(AF_INET, SOCK_STREAM, 0);
	int mount_id, won = 0;
	long opening_us = 0;

	must(connect(peer, (const struct sockaddr *)&to, sizeof(to)) == 0, "connect");
	must(chdir(directory) == 0, directory);
	for (int round = 0; round < HANDLE_ROUNDS; round++) {
		union handle handle = {.head.handle_bytes = MAX_HANDLE_SZ};
		must(mkdir("above", 0700) == 0 && mkdir("above/below", 0700) == 0 &&
			     name_to_handle_at(AT_FDCWD, "above/below", &handle.head, &mount_id,
					       0) == 0,
		     "make");
		ask_to_open(peer, &handle);
		const int races = round % 4 != 0;
		const long asked_us = now_us();
		if (races) {
			/* From at once to about when the other node is done. */
			usleep((useconds_t)(opening_us * (round % 11) / 10));
		} else {
			must(was_opened(peer), "open what exists");
			opening_us = now_us() - asked_us;
		}
		must(rmdir("above/below") == 0 && rmdir("above") == 0, "remove");
		won += races && was_opened(peer);
		ask_to_open(peer, &handle);
		was_opened(peer);
		if (round % 10 == 0)
			printf("round %d\n", round);
	}
	must(chdir("/") == 0 && close(peer) == 0, "end");
	printf("ended: %d rounds, %d opened before their removal\n", HANDLE_ROUNDS, won);
}

static void fill_cache(const char *path)
{
	const size_t bytes = (size_t)sysconf(_SC_PHYS_PAGES) * 4096;
	const int fd = open(path, O_RDWR | O_CREAT, 0600);
	static char block[1 << 20];

	if (fd < 0 || ftruncate(fd, (off_t)bytes) < 0) {
		perror(path);
		return;
	}
	while (read(fd, block, sizeof(block)) > 0)
		continue;
	unlink(path);
	puts("cached");
}

static void halt_locks(void)
{
	glob_t found;

	if (glob("/sys/kernel/dlm/*/control", 0, NULL, &found) != 0)
		die("find the lockspace");
	put(found.gl_pathv[0], "0");
	puts("halted");
}

static void flood(const char *path)
{
	static char content[16 << 20];
	static int fd;

	if (!fd)
		fd = open(path, O_WRONLY | O_CREAT, 0600);
	if (pwrite(fd, content, sizeof(content), 0) != sizeof(content) || fdatasync(fd) < 0)
		die(path);
	puts("written");
}

static void cut_power_at(const char *path)
{
	const struct sched_param first = {.sched_priority = 1};
	char pattern[256] = "";
	const int fd = open(path, O_RDONLY);
	glob_t found;

	must(fd >= 0 && read(fd, pattern, sizeof(pattern) - 1) > 0, path);
	must(syscall(SYS_sched_setscheduler, 0, SCHED_FIFO, &first) == 0, "real-time priority");
	must(glob(pattern, 0, NULL, &found) == GLOB_NOMATCH, "it is there already");
	printf("waiting for %s\n", pattern);
	while (glob(pattern, 0, NULL, &found) != 0)
		usleep(10000);
	put("/proc/sysrq-trigger", "b");
}

static glob_t folders;
static atomic_size_t next_folder, files_read;

static void *read_folders(void *none)
{
	char content[4 * BLOCK];

	for (size_t i; (i = next_folder++) < folders.gl_pathc;) {
		DIR *folder = opendir(folders.gl_pathv[i]);
		if (!folder)
			die(folders.gl_pathv[i]);
		for (struct dirent *entry; (entry = readdir(folder));) {
			if (entry->d_type != DT_REG)
				continue;
			const int fd = openat(dirfd(folder), entry->d_name, O_RDONLY);
			if (fd < 0 || read(fd, content, sizeof(content)) <= 0 ||
			    strcmp(content, entry->d_name) != 0)
				die(entry->d_name);
			close(fd);
			if (++files_read % 10000 == 0)
				printf("%zu so far\n", (size_t)files_read);
		}
		closedir(folder);
	}
	return none;
}

static void read_files(const char *pattern)
{
	pthread_t reader[READERS];

	next_folder = files_read = 0;
	glob(pattern, 0, NULL, &folders);
	for (int i = 0; i < READERS; i++)
		pthread_create(&reader[i], NULL, read_folders, NULL);
	for (int i = 0; i < READERS; i++)
		pthread_join(reader[i], NULL);
	printf("read %zu files\n", (size_t)files_read);
}

int main(int argc, char **argv)
{
	sigset_t set;
	int number;

	if (argc < 2)
		return emergency_shell();
	if (strcmp(argv[1], "module") == 0 && argc > 2) {
		if (syscall(SYS_finit_module, open(argv[2], O_RDONLY), "", 0) < 0)
			die(argv[2]);
		return 0;
	}
	setvbuf(stdout, NULL, _IOLBF, 0);
	sigemptyset(&set);
	sigaddset(&set, SIGUSR1);
	sigprocmask(SIG_BLOCK, &set, NULL);
	for (;;) {
		sigwait(&set, &number);
		if (strcmp(argv[1], "stuck") == 0)
			stuck();
		else if (strcmp(argv[1], "freeze") == 0)
			freeze();
		else if (strcmp(argv[1], "segv") == 0)
			break_init();
		else if (strcmp(argv[1], "kexec") == 0)
			load_kernel();
		else if (strcmp(argv[1], "nofork") == 0)
			put("/proc/sys/kernel/threads-max", "1");
		else if (strcmp(argv[1], "fill") == 0 && argc > 2)
			fill(argv[2]);
		else if (strcmp(argv[1], "hold") == 0 && argc > 2)
			hold(argv[2]);
		else if (strcmp(argv[1], "discard") == 0 && argc > 2)
			discard(argv[2]);
		else if (strcmp(argv[1], "block") == 0 && argc > 2)
			block(argv[2]);
		else if (strcmp(argv[1], "cache") == 0 && argc > 2)
			fill_cache(argv[2]);
		else if (strcmp(argv[1], "usage") == 0 && argc > 4)
			set_usage(argv + 2);
		else if (strcmp(argv[1], "opener") == 0 && argc > 2)
			opener(argv[2]);
		else if (strcmp(argv[1], "maker") == 0 && argc > 3)
			maker(argv[2], argv[3]);
		else if (strcmp(argv[1], "flood") == 0 && argc > 2)
			flood(argv[2]);
		else if (strcmp(argv[1], "halt") == 0)
			halt_locks();
		else if (strcmp(argv[1], "cut") == 0 && argc > 2)
			cut_power_at(argv[2]);
		else if (strcmp(argv[1], "read") == 0 && argc > 2)
			read_files(argv[2]);
	}
}
