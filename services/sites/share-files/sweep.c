#include "services/sites/share-files/sweep.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <string.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/sites/share-files/share-files.h"
#include "src/base/descriptor.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/base/tree.h"
#include "src/site/quarantine.h"
#include "src/worker/worker.h"
#include "src/site/serving.h"
#include "src/site/visits.h"

#define PREFIX	 ".nfs"
#define DIGITS	 24 /* the file's number, and a counter (fs/nfs/unlink.c) */
#define STEP	 10 /* directories between two pauses */
#define PAUSE_MS 200

/* The process of the newest sweep of each address. Shared between the processes of the service. */
static _Atomic pid_t *newest;

void sweep_prepare(void)
{
	newest = mmap(NULL, CLUSTER_ADDRESSES_MAX * sizeof(*newest), PROT_READ | PROT_WRITE,
		      MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (newest == MAP_FAILED)
		fatal("map shared memory");
}

bool sweep_is_run_by(pid_t pid)
{
	for (size_t i = 0; i < CLUSTER_ADDRESSES_MAX; i++)
		if (newest[i] == pid)
			return true;
	return false;
}

static bool is_left_over(const char *name)
{
	return strncmp(name, PREFIX, strlen(PREFIX)) == 0 &&
	       strspn(name + strlen(PREFIX), "0123456789abcdef") == DIGITS &&
	       strlen(name) == strlen(PREFIX) + DIGITS;
}

static bool is_open(const struct sweep_request *request, ino_t inode)
{
	for (uint32_t i = 0; i < request->count; i++)
		if (request->open[i] == inode)
			return true;
	return false;
}

static bool delete_one(int fd, const char *name, const struct sweep_request *request)
{
	struct stat st;

	return fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode) &&
	       st.st_ctime < request->known_s && !is_open(request, st.st_ino) &&
	       unlinkat(fd, name, 0) == 0;
}

struct sweep sweep_begin(const struct sweep_request *request, size_t address)
{
	newest[address] = getpid();
	return (struct sweep){.request = request};
}

/* Before each directory. False: the address has left, or a newer sweep has taken over. */
static bool take_step(struct sweep *sweep)
{
	if (++sweep->directories % STEP == 0) {
		poll(NULL, 0, PAUSE_MS);
		sweep->ended =
			!sweep_is_run_by(getpid()) || !serving_is(sweep->request->address, NULL);
	}
	return !sweep->ended;
}

/* Only names are looked at, and what is behind those few: each file more would be a lock more. */
static int sweep_entry(void *owner, int fd, const struct dirent *entry, int depth)
{
	struct sweep *sweep = owner;

	if (entry->d_type == DT_DIR) {
		const int below = take_step(sweep) ? tree_open(fd, entry->d_name) : -1;
		if (below >= 0)
			fd_close(below, tree_walk_entries(below, depth + 1, sweep, sweep_entry));
	} else if (is_left_over(entry->d_name)) {
		sweep->deleted += delete_one(fd, entry->d_name, sweep->request);
	}
	return sweep->ended;
}

unsigned long sweep_tree(int fd, struct sweep *sweep)
{
	sweep->deleted = 0;
	tree_walk_entries(fd, 0, sweep, sweep_entry);
	return sweep->deleted;
}

int sweep_serve(int client, const char *directory)
{
	static struct sweep_request request;
	static struct visits visits;
	struct worker_context context;

	if (socket_receive_all(client, &request, sizeof(request)) <= 0 ||
	    request.count > SWEEP_OPEN_MAX || !memchr(request.address, '\0', NAME_BYTES)) {
		log_warnx("a client has sent no request");
		return 1;
	}
	worker_load(&context);
	const struct cluster_address *address =
		cluster_find_address(context.cluster, request.address);
	if (!address)
		return 0;
	struct sweep sweep = sweep_begin(&request, (size_t)(address - context.cluster->address));
	const size_t count = context.cluster->share_count;
	visits_plan(&visits, context.cluster, 0);
	int root_fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	for (size_t done = 0; root_fd >= 0 && done < count && !sweep.ended; done++) {
		/* Each sweep begins elsewhere: it may be cut short in a huge site. */
		const size_t i = ((size_t)request.known_s + done) % count;
		const struct cluster_share *share = &context.cluster->share[i];
		/* Of a `nearest` one the other server's clients may have files open, too. */
		if (!visits.due[i] || share->nearest || share->address != address ||
		    quarantine_has(share->name))
			continue;
		int fd = tree_open(root_fd, share->name);
		unsigned long deleted = fd < 0 ? 0 : sweep_tree(fd, &sweep);
		if (deleted > 0)
			log_info("%s: %lu files that dead clients had deleted are gone",
				 share->name, deleted);
		fd_close(fd, 0);
	}
	return 0;
}

/* --- the server's side */

uint64_t sweep_read(const char *line)
{
	static const char key[] = "superblock: \"";
	const char *at = strstr(line, key);
	unsigned long long inode;

	/* A delegation holds no file that was deleted. The device's numbers come first, in
	 * hexadecimal. */
	return at && !strstr(line, "type: deleg") &&
			       sscanf(at + strlen(key), "%*x:%*x:%llu\"", &inode) == 1
		       ? inode
		       : 0;
}

/* False: more than fit, or not to be read. */
static bool read_states(const char *path, struct sweep_request *request)
{
	FILE *states = fopen(path, "re");
	char *line = NULL;
	size_t room = 0;
	bool fits = true;

	if (states == NULL)
		return errno == ENOENT; /* it has just gone */
	while (fits && getline(&line, &room, states) >= 0) {
		const uint64_t inode = sweep_read(line);
		if (inode != 0 && (fits = request->count < SWEEP_OPEN_MAX))
			request->open[request->count++] = inode;
	}
	fits &= !ferror(states);
	free(line);
	fclose(states);
	return fits;
}

void sweep_ask(const char *control, const char *address)
{
	static struct sweep_request request;
	char path[300];

	request = (struct sweep_request){.kind = SHARE_FILES_SWEEP, .known_s = time(NULL)};
	snprintf(request.address, sizeof(request.address), "%s", address);
	snprintf(path, sizeof(path), "%s/clients", control);
	DIR *clients = opendir(path);
	bool known = clients != NULL;
	FOR_EACH_ENTRY (entry, clients) {
		snprintf(path, sizeof(path), "%s/clients/%.20s/states", control, entry.name);
		known = known && read_states(path, &request);
	}
	if (!known) {
		log_warnx("what clients have open is not known: what the dead left stays");
		return;
	}
	int fd = share_files_connect();
	if (fd < 0 || !socket_send_all(fd, &request, sizeof(request)))
		log_warn("ask share-files to clear up");
	fd_close(fd, 0);
}
