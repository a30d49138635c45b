#include "src/process/clients.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#define LINE_BYTES 512

/* include/net/tcp_states.h: not over before our side has closed as well. */
#define STATE_ESTABLISHED 0x01
#define STATE_CLOSE_WAIT  0x08
/* include/uapi/linux/net.h: SS_CONNECTING: waits to be accepted. */
#define UNIX_CONNECTING 2
#define UNIX_CONNECTED	3

/* The file shows an address as the words of its memory, eight hexadecimal digits each. */
static void read_address(uint8_t *address, size_t bytes, const char *digits)
{
	for (size_t i = 0; i < bytes; i += 4) {
		char word[9] = {0};
		uint32_t value;
		memcpy(word, digits + 2 * i, 8);
		value = (uint32_t)strtoul(word, NULL, 16);
		memcpy(address + i, &value, 4);
	}
}

static bool same_address(const uint8_t *address, size_t bytes, const char *digits)
{
	uint8_t shown[16];

	read_address(shown, bytes, digits);
	return memcmp(address, shown, bytes) == 0;
}

/* "  0: 0100007F:1F90 0200007F:C350 01 …": local address and port, remote ones, state. */
static bool read_connection(const char *line, char local[33], uint16_t *port)
{
	unsigned state;

	return sscanf(line, " %*u: %32[0-9A-F]:%hx %*[0-9A-F]:%*x %x", local, port, &state) == 3 &&
	       (state == STATE_ESTABLISHED || state == STATE_CLOSE_WAIT);
}

bool clients_line_tcp(const struct listen_def *listen, const char *line)
{
	static const struct in6_addr any6 = IN6ADDR_ANY_INIT;
	char local[33];
	uint16_t port;

	if (!read_connection(line, local, &port))
		return false;
	if (listen->address.ss_family == AF_INET) {
		const struct sockaddr_in *own = (const struct sockaddr_in *)&listen->address;
		return strlen(local) == 8 && ntohs(own->sin_port) == port &&
		       (own->sin_addr.s_addr == htonl(INADDR_ANY) ||
			same_address((const uint8_t *)&own->sin_addr, 4, local));
	}
	const struct sockaddr_in6 *own = (const struct sockaddr_in6 *)&listen->address;
	return strlen(local) == 32 && ntohs(own->sin6_port) == port &&
	       (memcmp(&own->sin6_addr, &any6, sizeof(any6)) == 0 ||
		same_address(own->sin6_addr.s6_addr, 16, local));
}

/* Who has called a loopback address is on this machine. */
bool clients_line_remote(const struct listen_def *listen, const char *line)
{
	struct in6_addr called;
	char local[33];

	if (!clients_line_tcp(listen, line) || sscanf(line, " %*u: %32[0-9A-F]", local) != 1)
		return false;
	if (listen->address.ss_family == AF_INET) {
		read_address(called.s6_addr, 4, local);
		return called.s6_addr[0] != IN_LOOPBACKNET;
	}
	read_address(called.s6_addr, 16, local);
	return !IN6_IS_ADDR_LOOPBACK(&called) &&
	       !(IN6_IS_ADDR_V4MAPPED(&called) && called.s6_addr[12] == IN_LOOPBACKNET);
}

/* "… 01 00000000:00000000 00:00000000 00000000 1001 0 4711 …": what nobody has accepted has no
 * inode.
 */
bool clients_line_accepted(const struct listen_def *listen, const char *line)
{
	unsigned long inode;

	return clients_line_tcp(listen, line) &&
	       sscanf(line, " %*u: %*s %*s %*x %*s %*s %*x %*u %*u %lu", &inode) == 1 && inode != 0;
}

/* "ADDRESS: 00000003 00000000 00000000 0001 03 12345 /path": the state, and the listener's path. */
static const char *connected_path(const char *line)
{
	unsigned state;
	int path = 0;

	if (sscanf(line, "%*x: %*x %*x %*x %*x %x %*u %n", &state, &path) != 1 || path <= 0)
		return NULL;
	return state == UNIX_CONNECTING || state == UNIX_CONNECTED ? line + path : NULL;
}

bool clients_line_unix(const struct listen_def *listen, const char *line)
{
	const char *path = connected_path(line);

	return path && strcmp(path, ((const struct sockaddr_un *)&listen->address)->sun_path) == 0;
}

/* Lines are chained by their local port, or by the hash of their path. */
#define BUCKETS 2048

struct line {
	const struct line *next;
	char text[];
};

struct clients_table {
	int error;
	const struct line *bucket[BUCKETS];
};

static size_t bucket_of_path(const char *path)
{
	size_t hash = 0;

	while (*path)
		hash = hash * 31 + (unsigned char)*path++;
	return hash % BUCKETS;
}

static size_t bucket_of(const struct listen_def *listen)
{
	if (listen->address.ss_family == AF_UNIX)
		return bucket_of_path(((const struct sockaddr_un *)&listen->address)->sun_path);
	/* sin6_port is at the same place. */
	return ntohs(((const struct sockaddr_in *)&listen->address)->sin_port) % BUCKETS;
}

static void keep_line(struct arena *arena, struct clients_table *table, int family,
		      const char *text)
{
	const char *path = family == AF_UNIX ? connected_path(text) : NULL;
	char local[33];
	uint16_t port = 0;

	if (family == AF_UNIX ? !path || !*path : !read_connection(text, local, &port))
		return;
	const struct line **first = &table->bucket[path ? bucket_of_path(path) : port % BUCKETS];
	const size_t size = strlen(text) + 1;
	struct line *line = arena_alloc(arena, sizeof(*line) + size);
	if (!line) {
		table->error = ENOMEM;
		return;
	}
	memcpy(line->text, text, size);
	line->next = *first;
	*first = line;
}

/* A longer line than any of ours is cut: it is none of ours. NULL: no memory. */
static struct clients_table *read_table(struct arena *arena, const char *path, int family)
{
	struct clients_table *table = arena_alloc(arena, sizeof(*table));
	char block[4096], line[LINE_BYTES];
	size_t used = 0;
	ssize_t n = 0;

	if (!table)
		return NULL;
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	while (fd >= 0 && !table->error && (n = read(fd, block, sizeof(block))) > 0) {
		for (ssize_t i = 0; i < n; i++) {
			if (block[i] != '\n') {
				if (used < sizeof(line) - 1)
					line[used++] = block[i];
				continue;
			}
			line[used] = '\0';
			used = 0;
			keep_line(arena, table, family, line);
		}
	}
	if (fd < 0 || n < 0)
		table->error = errno;
	if (fd >= 0)
		close(fd);
	return table;
}

/* NULL with errno. */
static const struct clients_table *table_of(struct clients_snapshot *snapshot, int family)
{
	const struct {
		int family;
		const char *path;
		struct clients_table **table;
	} files[] = {{AF_INET, "/proc/net/tcp", &snapshot->tcp},
		     {AF_INET6, "/proc/net/tcp6", &snapshot->tcp6},
		     {AF_UNIX, "/proc/net/unix", &snapshot->local}};

	for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
		struct clients_table **table = files[i].table;
		if (files[i].family != family)
			continue;
		if (!*table)
			*table = read_table(&snapshot->arena, files[i].path, family);
		if (*table && !(*table)->error)
			return *table;
		errno = *table ? (*table)->error : ENOMEM;
		return NULL;
	}
	errno = EAFNOSUPPORT;
	return NULL;
}

static int search(struct clients_snapshot *snapshot, const struct listen_def *listen,
		  bool (*tcp_matches)(const struct listen_def *listen, const char *line))
{
	const int family = listen->address.ss_family;

	if (listen->socket_type != SOCK_STREAM)
		return 0;
	const struct clients_table *table = table_of(snapshot, family);
	if (!table)
		return -1;
	for (const struct line *line = table->bucket[bucket_of(listen)]; line; line = line->next)
		if ((family == AF_UNIX ? clients_line_unix : tcp_matches)(listen, line->text))
			return 1;
	return 0;
}

int clients_connected(struct clients_snapshot *snapshot, const struct listen_def *listen)
{
	return search(snapshot, listen, clients_line_tcp);
}

int clients_accepted(struct clients_snapshot *snapshot, const struct listen_def *listen)
{
	return search(snapshot, listen, clients_line_accepted);
}

int clients_remote(struct clients_snapshot *snapshot, const struct listen_def *listen)
{
	return listen->address.ss_family == AF_UNIX ? 0
						    : search(snapshot, listen, clients_line_remote);
}

void clients_snapshot_free(struct clients_snapshot *snapshot)
{
	arena_free(&snapshot->arena);
	*snapshot = (struct clients_snapshot){0};
}
