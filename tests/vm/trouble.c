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
 *
 * Without arguments it is an emergency shell: the first one of a boot exits with 0, the next
 * with 1.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <linux/kexec.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/ptrace.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/user.h>
#include <sys/wait.h>
#include <unistd.h>

#define BLOCK	     ((off_t)4096)
#define INODE_PIECES 243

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
	int module = open("/fuse.ko", O_RDONLY);

	if (module < 0 || (syscall(SYS_finit_module, module, "", 0) < 0 && errno != EEXIST))
		die("/fuse.ko");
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

int main(int argc, char **argv)
{
	sigset_t set;
	int number;

	if (argc < 2)
		return emergency_shell();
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
	}
}
