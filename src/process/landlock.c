#include "src/process/landlock.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/config/config.h"

/* include/uapi/linux/landlock.h of Linux 6.12; the headers here may be older. */
enum {
	CREATE_RULESET = 444,
	ADD_RULE = 445,
	RESTRICT_SELF = 446,
	RULE_PATH_BENEATH = 1,
	VERSION = 1,
};

struct ruleset {
	uint64_t files, network, scopes;
};

struct path_beneath {
	uint64_t access;
	int32_t parent;
} __attribute__((packed));

#define FILE_EXECUTE 0x1ULL
#define FILE_WRITE   0x2ULL
#define FILE_READ    0x4ULL
#define FILE_LIST    0x8ULL
#define FILE_REMOVE  0x20ULL
#define FILE_MAKE    0x100ULL  /* a regular one */
#define FILE_ALL     0x1fffULL /* ABI 1: also to remove, and to make any kind */
#define MAKE_DEVICES 0x0840ULL /* character and block */
#define FILE_REFER   0x2000ULL /* ABI 2: rename and link from one directory to another */
#define FILE_CUT     0x4000ULL /* ABI 3: truncate */
#define FILE_IOCTL   0x8000ULL /* ABI 5: ioctl of devices */
#define OF_A_FILE    (FILE_EXECUTE | FILE_WRITE | FILE_READ | FILE_CUT | FILE_IOCTL)
#define TO_WRITE     ((FILE_ALL & ~MAKE_DEVICES & ~FILE_EXECUTE) | FILE_REFER | FILE_CUT | FILE_IOCTL)

#define TCP_BIND     0x1ULL /* ABI 4 */
#define TCP_CONNECT  0x2ULL
#define SCOPE_SIGNAL 0x2ULL /* ABI 6: signals to processes outside of the rules */
#define ANY_FILE     (FILE_ALL | FILE_REFER | FILE_CUT | FILE_IOCTL)

/* What no rule allows of `wanted` is forbidden, as far as this kernel knows it. */
static int create_rules(struct ruleset wanted, uint64_t *handled)
{
	const int abi = (int)syscall(CREATE_RULESET, NULL, 0, VERSION);

	wanted.files &= FILE_ALL | (abi >= 2 ? FILE_REFER : 0) | (abi >= 3 ? FILE_CUT : 0) |
			(abi >= 5 ? FILE_IOCTL : 0);
	wanted.network = abi >= 4 ? wanted.network : 0;
	wanted.scopes = abi >= 6 ? wanted.scopes : 0;
	*handled = wanted.files;
	return abi < 0 ? -1 : (int)syscall(CREATE_RULESET, &wanted, sizeof(wanted), 0);
}

static int allow_file(int rules, uint64_t handled, uint64_t access, int fd)
{
	struct path_beneath rule = {access & handled, fd};
	struct stat st;

	if (fstat(fd, &st) < 0)
		return -1;
	if (!S_ISDIR(st.st_mode))
		rule.access &= OF_A_FILE;
	return (int)syscall(ADD_RULE, rules, RULE_PATH_BENEATH, &rule, 0);
}

static int allow_path(int rules, uint64_t handled, uint64_t access, const char *path)
{
	int fd = open(path, O_PATH | O_CLOEXEC);

	if (fd < 0)
		return errno == ENOENT ? 0 : -1;
	return fd_close(fd, allow_file(rules, handled, access, fd));
}

static int allow_paths(int rules, uint64_t handled, const struct cage *cage, uint32_t *index)
{
	static const uint64_t access[] = {
		[CAGE_READ] = FILE_READ | FILE_LIST,
		[CAGE_WRITE] = TO_WRITE,
		[CAGE_EXECUTE] = FILE_EXECUTE | FILE_READ | FILE_LIST,
	};

	*index = 0;
	for (size_t i = 0; i < CAGE_ACCESSES; i++) {
		for (size_t j = 0; j < cage->paths[i].count; j++, ++*index) {
			if (allow_path(rules, handled, access[i], cage->paths[i].word[j]) < 0)
				return -1;
		}
	}
	return 0;
}

/* Its own /proc has only processes. To find its children and descriptors, it need not read a file. */
static int allow_listing_processes(int rules, uint64_t handled, const struct cage *cage)
{
	return cage->on >> CAGE_PROC_SUBSET & 1 ? allow_path(rules, handled, FILE_LIST, "/proc")
						: 0;
}

/* `name` in that directory, wherever it is: a file, or a directory with what is in it. */
static int allow_reading(int rules, uint64_t handled, const char *directory, const char *name)
{
	int parent = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
	int fd = parent < 0 ? -1 : openat(parent, name, O_PATH | O_CLOEXEC);
	int result = fd < 0 && errno == ENOENT ? 0 : -1;

	if (fd >= 0)
		result = allow_file(rules, handled, FILE_READ, fd);
	int error = errno;
	fd_close(fd, 0);
	fd_close(parent, 0);
	errno = error;
	return result;
}

int landlock_prepare(const struct cage *cage, const char *path, int fd, const char *config_dir,
		     const char *run_dir, uint32_t *index)
{
	const uint64_t program = FILE_EXECUTE | FILE_READ;
	uint64_t handled;
	const int rules = create_rules((struct ruleset){.files = ANY_FILE}, &handled);

	if (rules < 0)
		return -1;
	if (allow_paths(rules, handled, cage, index) == 0 &&
	    allow_listing_processes(rules, handled, cage) == 0 &&
	    (fd >= 0 ? allow_file(rules, handled, program, fd)
		     : allow_path(rules, handled, program, path)) == 0 &&
	    (!config_dir || (allow_reading(rules, handled, config_dir, "cluster.conf") == 0 &&
			     allow_reading(rules, handled, run_dir, CLUSTER_COPY) == 0)))
		return rules;
	return fd_close(rules, -1);
}

int landlock_read_only(void)
{
	const uint64_t writes = ANY_FILE & ~(FILE_EXECUTE | FILE_READ | FILE_LIST | FILE_IOCTL);
	uint64_t handled;
	const int rules = create_rules(
		(struct ruleset){writes, TCP_BIND | TCP_CONNECT, SCOPE_SIGNAL}, &handled);

	if (rules < 0)
		return -1;
	if (allow_path(rules, handled, FILE_WRITE, "/dev/null") == 0)
		return landlock_enter(rules);
	return fd_close(rules, -1);
}

static int allow_rules(int rules, uint64_t handled, const struct landlock_rule *rule, size_t count)
{
	static const uint64_t access[] = {
		[LANDLOCK_READ] = FILE_READ | FILE_LIST | FILE_EXECUTE,
		[LANDLOCK_RENAME] = FILE_READ | FILE_LIST | FILE_REMOVE | FILE_MAKE,
		[LANDLOCK_WRITE] = TO_WRITE,
	};

	for (size_t i = 0; i < count; i++)
		if (rule[i].path &&
		    allow_path(rules, handled, access[rule[i].right], rule[i].path) < 0)
			return -1;
	return 0;
}

static int restrict_to_both(const struct landlock_rule *first, size_t first_count,
			    const struct landlock_rule *second, size_t second_count)
{
	uint64_t handled;
	const int rules =
		create_rules((struct ruleset){ANY_FILE, TCP_BIND, SCOPE_SIGNAL}, &handled);

	if (rules < 0)
		return -1;
	if (allow_rules(rules, handled, first, first_count) == 0 &&
	    allow_rules(rules, handled, second, second_count) == 0 &&
	    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0)
		return landlock_enter(rules);
	return fd_close(rules, -1);
}

int landlock_restrict(const struct landlock_rule *rule, size_t count)
{
	return restrict_to_both(rule, count, NULL, 0);
}

int landlock_restrict_to_system(const struct landlock_rule *rule, size_t count)
{
	static const struct landlock_rule system[] = {
		{"/usr", LANDLOCK_READ},       {"/lib", LANDLOCK_READ}, {"/lib64", LANDLOCK_READ},
		{"/etc", LANDLOCK_READ},       {"/dev", LANDLOCK_READ}, {"/proc", LANDLOCK_READ},
		{"/dev/null", LANDLOCK_WRITE},
	};

	return restrict_to_both(system, sizeof(system) / sizeof(system[0]), rule, count);
}

int landlock_enter(int rules)
{
	return fd_close(rules, (int)syscall(RESTRICT_SELF, rules, 0));
}
