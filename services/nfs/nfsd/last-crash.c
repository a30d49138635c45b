/*
 * Records a crash that has left `nfsd-watchdog` no time: a panic, or an oops that held a spinlock.
 *
 *   supervisor worker last-crash
 *
 * The kernel dumps the end of its log into reserved memory (Linux:
 * Documentation/admin-guide/ramoops.rst). That memory survives a reset on most machines, and never
 * a power cut. The dump is also printed, for a bug report.
 */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <time.h>

#include "services/nfs/nfsd/culprit.h"
#include "services/nfs/nfsd/faults_disk.h"
#include "services/nfs/nfsd/feature.h"
#include "src/base/log.h"
#include "src/base/small_file.h"

#define PSTORE "/sys/fs/pstore"
#define DUMP   PSTORE "/dmesg-ramoops-0" /* the memory has room for one */

/* Its lines are "<PRIORITY>[SECONDS] TEXT". */
static uint32_t print_and_examine(char *dump)
{
	struct crash_report report = {0};

	for (const char *line = NULL; (line = strsep(&dump, "\n"));) {
		const char *text = strstr(line, "] ");
		if (!text)
			continue;
		puts(line);
		culprit_read_crash(&report, text + 2);
	}
	fflush(stdout);
	return culprit_of_crash(&report);
}

int last_crash_worker(int argc, char **argv)
{
	static char dump[128 << 10];
	struct worker_context context;
	struct faults faults;
	struct stat status;

	(void)argc;
	(void)argv;
	worker_load_only(&context, NULL);
	if (unshare(CLONE_NEWNS) < 0 || mount("none", "/", NULL, MS_REC | MS_SLAVE, NULL) < 0 ||
	    mount("pstore", PSTORE, "pstore", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) < 0)
		fatal("mount " PSTORE);
	if (small_file_read(AT_FDCWD, DUMP, dump, sizeof(dump)) < 0 || stat(DUMP, &status) < 0) {
		if (errno != ENOENT)
			fatal("read " DUMP);
		log_info("the memory holds no report of a crash");
		return 0;
	}
	log_info("the kernel's log until its crash, %lld s ago:",
		 (long long)(time(NULL) - status.st_mtime));
	const struct fault crash = {
		.time = status.st_mtime, .kind = FAULT_CRASH, .export = print_and_examine(dump)};
	const int page = faults_own_page(&context);
	if (crash.time <= time(NULL) - FAULTS_KEPT_S)
		return 0;
	if (!faults_read(&faults))
		return 1;
	return faults_has_dump(&faults.page[page], crash.time) || faults_record(page, crash) ? 0
											     : 1;
}
