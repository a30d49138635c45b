#include "services/php/limits/mount_usage.h"

#include <stdlib.h>
#include <string.h>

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

/*
 * "device SOURCE mounted on PATH …", then "bytes: …", and after "per-op statistics" a line
 * "NAME: …" for each kind of request (fs/nfs/super.c, net/sunrpc/stats.c).
 */
void mount_usage_read(FILE *table, struct mount_usage *usage, size_t count)
{
	enum { SERVER_READ = 5, SERVER_WRITTEN = 6, ROUND_TRIP_MS = 7 };
	struct mount_usage *mount = NULL;

	for (char line[LINE_BYTES]; fgets(line, sizeof(line), table);) {
		const char first = *word_at(line, 0);
		if (strncmp(line, "device ", 7) == 0) {
			mount = find_mount(word_at(line, 4), usage, count);
		} else if (mount && strncmp(line, "\tbytes:", 7) == 0) {
			mount->found = true;
			mount->bytes =
				number_at(line, SERVER_READ) + number_at(line, SERVER_WRITTEN);
		} else if (mount && first >= 'A' && first <= 'Z') {
			mount->waited_ms += number_at(line, ROUND_TRIP_MS);
		}
	}
}
