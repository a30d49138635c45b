#include "src/worker/metrics.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>

#include "src/base/buffer.h"
#include "src/base/dirname.h"
#include "src/base/replace.h"

#define VARIABLE "METRICS_FILE"

static struct buffer file;

FILE *metrics_begin(void)
{
	return buffer_begin(&file);
}

void metrics_put(const char *name, uint64_t value)
{
	fprintf(file.stream, "supervisor_%s %" PRIu64 "\n", name, value);
}

void metrics_put_site(const char *name, const char *site, uint64_t value)
{
	fprintf(file.stream, "supervisor_site_%s{site=\"%s\"} %" PRIu64 "\n", name, site, value);
}

void metrics_publish(void)
{
	const char *path = getenv(VARIABLE);
	char draft[PATH_MAX];
	const struct replace_options options = {.draft = draft, .mode = 0644, .ignore_umask = true};

	if (!buffer_end(&file) || !path)
		return;
	snprintf(draft, sizeof(draft), "%s~", path); /* a site's name may end in ".new" */
	replace_or_warn(path, file.text, file.size, &options);
}

const char *metrics_directory(void)
{
	static char copy[PATH_MAX];
	const char *path = getenv(VARIABLE);

	if (!path)
		return NULL;
	snprintf(copy, sizeof(copy), "%s", path);
	return dirname(copy);
}
