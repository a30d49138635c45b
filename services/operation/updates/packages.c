#include "services/operation/updates/packages.h"

#include <stdlib.h>
#include <string.h>

#include "services/operation/updates/version.h"

#define LINES_MAX 2000000 /* thirty times those of a year's security updates */

bool packages_read(struct packages *packages, FILE *file)
{
	char day[16];

	if (fscanf(file, "%15[0-9]", day) != 1)
		return false;
	packages->chosen_day = strtoll(day, NULL, 10);
	for (packages->count = 0; packages->count < PACKAGES_MAX; packages->count++) {
		struct package *one = &packages->package[packages->count];
		const int fields =
			fscanf(file, "%31s %127s %127s", one->release, one->name, one->version);
		if (fields != 3)
			return fields == EOF && packages->count > 0;
	}
	return false;
}

static void mark(struct packages *packages, const struct package *offer)
{
	for (struct package *one = packages->package; one < packages->package + packages->count;
	     one++)
		if (strcmp(one->name, offer->name) == 0 &&
		    strcmp(one->release, offer->release) == 0)
			one->outdated |= version_is_older(one->version, offer->version);
}

bool packages_compare(struct packages *packages, const char *release, FILE *list)
{
	struct package offer = {0};
	char line[512];
	bool at_start = true;
	size_t lines = 0;

	snprintf(offer.release, sizeof(offer.release), "%s", release);
	for (; lines < LINES_MAX && fgets(line, sizeof(line), list); lines++) {
		if (at_start && sscanf(line, "Package: %127s", offer.name) != 1 &&
		    sscanf(line, "Version: %127s", offer.version) == 1)
			mark(packages, &offer);
		at_start = strchr(line, '\n');
	}
	return lines < LINES_MAX && offer.name[0];
}
