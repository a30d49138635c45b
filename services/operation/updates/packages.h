/* The packages of an image, and which of them a package list of Debian has in a later version. */
#ifndef SUPERVISOR_SERVICES_UPDATES_PACKAGES_H
#define SUPERVISOR_SERVICES_UPDATES_PACKAGES_H

#include <stdint.h>
#include <stdio.h>

#define PACKAGES_MAX 1024

struct package {
	char release[32], name[128], version[128];
	bool outdated;
};

struct packages {
	int64_t chosen_day; /* since 1970 */
	size_t count;
	struct package package[PACKAGES_MAX];
};

/* The day, then lines of RELEASE NAME VERSION (image/baking/sbom.py). False: it has another form. */
bool packages_read(struct packages *packages, FILE *file);
/* Marks those of one release. The list may be hostile. False: it is endless, or names no package. */
bool packages_compare(struct packages *packages, const char *release, FILE *list);

#endif
