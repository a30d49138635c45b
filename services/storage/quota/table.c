#include "services/storage/quota/table.h"

#include <inttypes.h>
#include <string.h>

void table_put(FILE *to, const char *site, const struct usage *usage)
{
	fprintf(to, "%s %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", site, usage->bytes,
		usage->bytes_limit, usage->files, usage->files_limit);
}

bool table_get(FILE *from, char site[NAME_BYTES], struct usage *usage)
{
	static_assert(NAME_BYTES == 32, "the width below");

	return fscanf(from, "%31s %" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu64, site,
		      &usage->bytes, &usage->bytes_limit, &usage->files, &usage->files_limit) == 5;
}

bool table_find(const char *site, struct usage *usage)
{
	FILE *table = fopen(TABLE_FILE, "re");
	char name[NAME_BYTES];
	bool found = false;

	if (!table)
		return false;
	while (!found && table_get(table, name, usage))
		found = strcmp(name, site) == 0;
	fclose(table);
	return found;
}
