/*
 *   supervisor worker updates PACKAGES URL
 *
 * PACKAGES.unfit exists if the image has an older kernel, because the patches did not fit the newest.
 * It has the version of that one.
 *
 * The lists' signatures are not checked: nothing is installed from them. A forged list can raise this
 * alarm, or hide it until the image is old.
 */
#include <signal.h>
#include <string.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "services/operation/updates/feature.h"
#include "services/operation/updates/packages.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/subprocess.h"
#include "src/worker/text.h"
#include "src/worker/worker.h"

#define DAY_S	     86400
#define RETRY_S	     3600
#define OLD_DAYS     90 /* Debian's point releases have security fixes too, and come every 60 */
#define FAILURES_MAX (3 * DAY_S / RETRY_S)
#define KERNEL	     "linux-image-amd64"
#define REMEDY	     "Run `supervisor cluster upgrade`"

static bool compare_release(struct packages *packages, const char *archive, const char *release)
{
	char url[1024];
	char *const curl[] = {
		"/usr/bin/curl", "--disable",  "--fail",  "--silent",	 "--show-error",
		"--globoff",	 "--location", "--proto", "=http,https", "--max-time",
		"600",		 "--url",      url,	  NULL};
	char *const xz[] = {"/usr/bin/xz", "--decompress", "--memlimit=32MiB", NULL};
	pid_t fetcher = -1, unpacker = -1;

	snprintf(url, sizeof(url), "%s/dists/%.64s-security/main/binary-amd64/Packages.xz", archive,
		 release);
	const int packed = subprocess_open(&(struct subprocess){.argv = curl}, &fetcher);
	const int plain =
		subprocess_open(&(struct subprocess){.argv = xz, .input = packed}, &unpacker);
	FILE *list = plain < 0 ? NULL : fdopen(plain, "r");
	if (packed < 0 || !list)
		fatal("start curl and xz");
	close(packed);
	bool good = packages_compare(packages, release, list);
	fclose(list);
	good &= subprocess_wait(unpacker) == 0;
	if (!good)
		kill(fetcher, SIGKILL);
	good &= subprocess_wait(fetcher) == 0;
	if (!good)
		log_warnx("%s: expected a package list", url);
	return good;
}

/* The packages are sorted by release. */
static bool compare(struct packages *packages, const char *archive)
{
	const char *release = "";
	bool good = true;

	for (size_t i = 0; i < packages->count; i++) {
		if (strcmp(release, packages->package[i].release) == 0)
			continue;
		release = packages->package[i].release;
		good &= compare_release(packages, archive, release);
	}
	return good;
}

static void report(const struct packages *packages, const char *unfit, int failures)
{
	const long long days = time(NULL) / DAY_S - packages->chosen_day;
	char problem[256] = "", kernel[256] = "", alarm[sizeof(problem) + sizeof(kernel) + 16] = "";
	const char *example = NULL;
	size_t outdated = 0;

	for (size_t i = 0; i < packages->count; i++) {
		const struct package *one = &packages->package[i];
		if (!one->outdated)
			continue;
		log_info("%s %s has a security update", one->name, one->version);
		if (*unfit && strcmp(one->name, KERNEL) == 0)
			continue;
		example = one->name;
		outdated++;
	}
	if (outdated)
		text_format(problem, sizeof(problem),
			    "%zu of its image's packages have security updates, such as "
			    "%s. " REMEDY,
			    outdated, example);
	else if (days > OLD_DAYS)
		text_format(problem, sizeof(problem), "its image is %lld days old. " REMEDY, days);
	else if (failures > FAILURES_MAX)
		text_format(problem, sizeof(problem),
			    "cannot look for security updates. See `supervisor log updates`");
	if (*unfit)
		text_format(kernel, sizeof(kernel),
			    "it keeps an older kernel, because the patches do not fit Debian's %s. "
			    "Install a newer release of supervisor, and upgrade again",
			    unfit);
	if (*problem || *kernel)
		text_format(alarm, sizeof(alarm), "updates: %s%s%s", problem,
			    *problem && *kernel ? "; " : "", kernel);
	worker_alarm(alarm, false);
	worker_status(failures ? "cannot read the archive" : "has compared %zu packages",
		      packages->count);
}

int updates_worker(int argc, char **argv)
{
	static struct packages packages;
	char unfit[64];

	if (argc != 3)
		return worker_usage("usage: updates PACKAGES URL");
	if (access(argv[1], F_OK) < 0)
		return EX_UNAVAILABLE;
	FILE *file = fopen(argv[1], "re");
	if (!file || !packages_read(&packages, file))
		fatalx("%s: expected the list of an image's packages", argv[1]);
	fclose(file);
	small_file_readf(unfit, sizeof(unfit), "%s.unfit", argv[1]);
	for (int failures = 0;; sleep(failures ? RETRY_S : DAY_S)) {
		failures = compare(&packages, argv[2]) ? 0 : failures + 1;
		report(&packages, unfit, failures);
	}
}
