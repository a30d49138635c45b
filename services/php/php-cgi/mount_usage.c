#include "services/php/php-cgi/mount_usage.h"

#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

#define LINE_BYTES 4096
#define SITES	   "/srv/"

/* From 0. "" if the line has fewer. */
static const char *word_at(const char *line, int index)
{
	line += strspn(line, " \t");
	for (; index > 0; index--) {
		line += strcspn(line, " \t\n");
		line += strspn(line, " \t\n");
	}
	return line;
}

static uint64_t number_at(const char *line, int index)
{
	return strtoull(word_at(line, index), NULL, 10);
}

/* "MAJOR:MINOR…" */
static dev_t parse_device(const char *word, int base)
{
	char *end;
	const unsigned high = (unsigned)strtoul(word, &end, base);

	return *end == ':' ? makedev(high, (unsigned)strtoul(end + 1, NULL, base)) : 0;
}

static struct mount_usage *find_mount(const char *path, struct mount_usage *usage, size_t count)
{
	if (strncmp(path, SITES, strlen(SITES)) != 0)
		return NULL;
	const char *name = path + strlen(SITES);
	const size_t length = strcspn(name, " ");
	for (size_t i = 0; i < count; i++)
		if (strncmp(usage[i].site, name, length) == 0 && usage[i].site[length] == '\0')
			return &usage[i];
	return NULL;
}

/* "ID PARENT MAJOR:MINOR ROOT PATH OPTIONS… - TYPE …" */
void mount_usage_read_devices(FILE *table, struct mount_usage *usage, size_t count)
{
	for (char line[LINE_BYTES]; fgets(line, sizeof(line), table);) {
		struct mount_usage *mount = find_mount(word_at(line, 4), usage, count);
		if (mount && strstr(line, " - nfs4 "))
			mount->device = parse_device(word_at(line, 2), 10);
	}
}

/* "ID: TYPE ADVISORY ACCESS PID MAJOR:MINOR:INODE …". A waiter has one more word, "->". */
void mount_usage_read_locks(FILE *table, struct mount_usage *usage, size_t count)
{
	for (char line[LINE_BYTES]; fgets(line, sizeof(line), table);) {
		const dev_t device = parse_device(word_at(line, 5), 16);
		for (size_t i = 0; device && i < count; i++)
			if (usage[i].device == device && ++usage[i].locks > usage[i].locks_max &&
			    usage[i].locks_max > 0)
				return;
	}
}

/*
 * "device SOURCE mounted on PATH …", then "bytes: …", and after "per-op statistics" a line
 * "NAME: …" for each kind of request (fs/nfs/super.c, net/sunrpc/stats.c).
 */
void mount_usage_read_requests(FILE *table, struct mount_usage *usage, size_t count)
{
	enum { SERVER_READ = 5, SERVER_WRITTEN = 6, ROUND_TRIP_MS = 7 };
	struct mount_usage *mount = NULL;

	for (char line[LINE_BYTES]; fgets(line, sizeof(line), table);) {
		const char first = *word_at(line, 0);
		if (strncmp(line, "device ", 7) == 0)
			mount = find_mount(word_at(line, 4), usage, count);
		else if (mount && strncmp(line, "\tbytes:", 7) == 0)
			mount->bytes =
				number_at(line, SERVER_READ) + number_at(line, SERVER_WRITTEN);
		else if (mount && first >= 'A' && first <= 'Z')
			mount->waited_ms += number_at(line, ROUND_TRIP_MS);
	}
}
