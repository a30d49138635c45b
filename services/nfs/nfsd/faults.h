/*
 * The crashes and hangs of both data nodes, and which sites they convict. Pure; faults_disk.h
 * stores them. Times are seconds since 1970.
 *
 * 1. Only a fault of the kernel is recorded. A power cut, a reboot and a lost vote are not.
 * 2. A site is convicted by two faults within FAULTS_KEPT_S, on whichever nodes.
 * 3. A conviction ends when the site's suspension is recorded. The faults before it do not count
 *    again. From then on the cluster file decides whether the site is served.
 * 4. Each node writes only its own page, which keeps the latest FAULTS_MAX records.
 */
#ifndef SUPERVISOR_SERVICES_NFSD_FAULTS_H
#define SUPERVISOR_SERVICES_NFSD_FAULTS_H

#include <stdint.h>

#define FAULTS_NODES	2
#define FAULTS_MAX	31
#define FAULTS_KEPT_S	86400
#define FAULTS_RECENT_S 3600
#define FAULTS_REPEATED 2

enum fault_kind { FAULT_CRASH = 1, FAULT_HANG, FAULT_SUSPENDED, FAULT_RESUMED };

/* These two are as on the disk, where both nodes are little-endian. */
struct fault {
	int64_t time;
	uint32_t kind;	 /* 0: unused. A kind that is not known is ignored */
	uint32_t export; /* exports_share_id() of the site; 0: it is not known */
};

/* One sector, so that a power cut leaves the old page or the new one. */
struct faults_page {
	char magic[16];
	struct fault fault[FAULTS_MAX]; /* the latest first */
};

struct faults {
	struct faults_page page[FAULTS_NODES];
};

/* Empties a page that has other content, such as that of a new disk. */
void faults_check(struct faults_page *page);
void faults_add(struct faults_page *page, struct fault fault);
/* Whether the page has the crash that the kernel has dumped at that time, or a later fault. */
bool faults_has_dump(const struct faults_page *page, int64_t time);

bool faults_convict(const struct faults *faults, uint32_t export, int64_t now);
/* The site's latest record if it is FAULT_SUSPENDED, not counting its faults. Else NULL. */
const struct fault *faults_suspension(const struct faults *faults, uint32_t export, int64_t now);
/* A record of that kind. It is later than all others of the site, whatever the clocks say. */
struct fault faults_next(const struct faults *faults, enum fault_kind kind, uint32_t export,
			 int64_t now);
/* How many faults of the last FAULTS_RECENT_S have convicted no site, since the last suspension. */
unsigned faults_unexplained(const struct faults *faults, int64_t now);

#endif
