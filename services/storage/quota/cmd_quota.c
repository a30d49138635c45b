/*
 * supervisor quota [--json], on a data node: what each site has filled, and how much it may.
 */
#include <stdio.h>

#include "services/storage/quota/feature.h"
#include "services/storage/quota/table.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/answer.h"
#include "src/cli/client.h"

#define MIB (1 << 20)

static void print_site(const char *site, const struct usage *usage)
{
	printf("%-32s %9.1f ", site, (double)usage->bytes / MIB);
	if (usage->bytes_limit > 0)
		printf("%9llu %3.0f %%", (unsigned long long)(usage->bytes_limit / MIB),
		       100.0 * (double)usage->bytes / (double)usage->bytes_limit);
	else
		printf("%9s %5s", "none", "");
	printf(" %9llu\n", (unsigned long long)usage->files);
}

static void tell_site(const char *site, const struct usage *usage, bool *first)
{
	json_open(first, NULL, '{');
	json_string(first, "site", site);
	json_number(first, "bytes", (int64_t)usage->bytes);
	json_number(first, "bytes_limit", (int64_t)usage->bytes_limit);
	json_number(first, "files", (int64_t)usage->files);
	json_number(first, "files_limit", (int64_t)usage->files_limit);
	json_close(first, '}');
}

int cmd_quota(int argc, char **argv)
{
	struct client_options options;
	char site[NAME_BYTES];
	struct usage usage;
	bool first = true;

	if (client_options(argc, argv, 0, 0, &options) < 0)
		return EXIT_USAGE;
	FILE *table = fopen(TABLE_FILE, "re");
	if (!table) {
		log_warnx("nothing is counted here. The data nodes do that, and `supervisor why` "
			  "there says what they lack for it");
		return EXIT_NO;
	}
	if (options.json)
		json_open(&first, NULL, '[');
	else
		printf("%-32s %9s %9s %5s %9s\n", "SITE", "MIB", "QUOTA", "", "FILES");
	while (table_get(table, site, &usage)) {
		if (options.json)
			tell_site(site, &usage, &first);
		else
			print_site(site, &usage);
	}
	fclose(table);
	if (options.json)
		json_close(&first, ']');
	return EXIT_FINE;
}
