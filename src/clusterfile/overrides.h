/*
 * An operator's copy of a service file or template may be older than a key, and would then ignore
 * it. A feature lists what each such key needs of which file, and a file that lacks it is reported.
 */
#ifndef SUPERVISOR_CLUSTERFILE_OVERRIDES_H
#define SUPERVISOR_CLUSTERFILE_OVERRIDES_H

#include "src/compile/load.h"

#define OVERRIDE_CHOICES 4

struct override_rule {
	/* Of the top or of a site, with spaces between them. The default value needs nothing. */
	const char *keys;
	/*
	 * "FEATURE/FILE:TEXT". If the first file is overridden, it must have that text outside its
	 * comments, or an override must have one of the other texts: older ways that still work.
	 * Choose a text that only a file which enforces the key has, and keep it in the built-in file.
	 */
	const char *needs[OVERRIDE_CHOICES];
	bool (*only_if)(const struct cluster *cluster); /* may be NULL */
};

/* Call it when loader->services is filled. */
void overrides_check(struct loader *loader);

#endif
