#include "services/web/https/trial.h"

#include <stdio.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/subprocess.h"

#define LIGHTTPD	 "/usr/sbin/lighttpd"
#define LIGHTTPD_REFUSES 255

void trial_path(char path[PAIR_PATH_BYTES], const char *place, const char *site)
{
	snprintf(path, PAIR_PATH_BYTES, "%s/.trial-%s.pem", place, site);
}

static bool write_configuration(const char *file, const char *place, const char *const site[],
				size_t count)
{
	char path[PAIR_PATH_BYTES];
	FILE *to = fopen(file, "we");

	if (!to)
		return false;
	fprintf(to, "server.document-root = \"/\"\nserver.upload-dirs = ( \"%s\" )\n", place);
	fputs("server.modules = ( \"mod_openssl\" )\n", to);
	for (size_t i = 0; i < count; i++) {
		trial_path(path, place, site[i]);
		fprintf(to, "$HTTP[\"host\"] == \"site%zu\" { ssl.pemfile = \"%s\" }\n", i, path);
	}
	return fclose(to) == 0;
}

enum trial trial_run(const char *place, const char *const site[], size_t count)
{
	char file[PAIR_PATH_BYTES];
	const char *const argument[] = {LIGHTTPD, "-tt", "-f", file, NULL};

	snprintf(file, sizeof(file), "%s/.trial", place);
	if (!write_configuration(file, place, site, count)) {
		log_warn("write %s", file);
		return TRIAL_NOT_RUN;
	}
	const int code = subprocess_run((char *const *)(uintptr_t)argument);
	unlink(file);
	return code == 0 ? TRIAL_PASSED : code == LIGHTTPD_REFUSES ? TRIAL_REFUSED : TRIAL_NOT_RUN;
}
