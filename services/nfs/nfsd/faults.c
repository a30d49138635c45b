#include "services/nfs/nfsd/faults.h"

#include <string.h>

#define MAGIC	"nfsd faults 1\n\0"
#define RECORDS (FAULTS_NODES * FAULTS_MAX)
/* More threads can crash between the watchdog's record and its reset. */
#define SAME_CRASH_S 10

static_assert(sizeof(struct faults_page) == 512, "a page is a sector");

void faults_check(struct faults_page *page)
{
	if (memcmp(page->magic, MAGIC, sizeof(page->magic)) != 0)
		*page = (struct faults_page){.magic = MAGIC};
}

void faults_add(struct faults_page *page, struct fault fault)
{
	memmove(page->fault + 1, page->fault, sizeof(page->fault) - sizeof(fault));
	page->fault[0] = fault;
}

/* One from the far future was made by a wrong clock, and counts as unused. */
static const struct fault *record(const struct faults *faults, int i, int64_t now)
{
	static const struct fault unused;
	const struct fault *r = &faults->page[i / FAULTS_MAX].fault[i % FAULTS_MAX];

	return r->time < now + FAULTS_KEPT_S ? r : &unused;
}

static bool is_fault(const struct fault *fault)
{
	return fault->kind == FAULT_CRASH || fault->kind == FAULT_HANG;
}

bool faults_has_dump(const struct faults_page *page, int64_t time)
{
	for (int i = 0; i < FAULTS_MAX; i++) {
		const struct fault *r = &page->fault[i];
		if (is_fault(r) && r->time >= time - SAME_CRASH_S && r->time < time + FAULTS_KEPT_S)
			return true;
	}
	return false;
}

const struct fault *faults_suspension(const struct faults *faults, uint32_t export, int64_t now)
{
	const struct fault *latest = NULL;

	for (int i = 0; i < RECORDS; i++) {
		const struct fault *r = record(faults, i, now);
		if ((r->kind == FAULT_SUSPENDED || r->kind == FAULT_RESUMED) &&
		    r->export == export && (!latest || r->time > latest->time))
			latest = r;
	}
	return latest && latest->kind == FAULT_SUSPENDED ? latest : NULL;
}

/* Of the site, or of any for 0. */
static int64_t last_suspended(const struct faults *faults, uint32_t export, int64_t now)
{
	int64_t time = 0;

	for (int i = 0; i < RECORDS; i++) {
		const struct fault *r = record(faults, i, now);
		if (r->kind == FAULT_SUSPENDED && (!export || r->export == export) &&
		    r->time > time)
			time = r->time;
	}
	return time;
}

bool faults_convict(const struct faults *faults, uint32_t export, int64_t now)
{
	const int64_t since = last_suspended(faults, export, now);
	unsigned count = 0;

	for (int i = 0; i < RECORDS; i++) {
		const struct fault *r = record(faults, i, now);
		count += is_fault(r) && r->export == export && r->time > since &&
			 r->time > now - FAULTS_KEPT_S;
	}
	return export != 0 && count >= FAULTS_REPEATED;
}

struct fault faults_next(const struct faults *faults, enum fault_kind kind, uint32_t export,
			 int64_t now)
{
	struct fault next = {.time = now, .kind = kind, .export = export};

	for (int i = 0; i < RECORDS; i++) {
		const struct fault *r = record(faults, i, now);
		if (r->export == export && r->time >= next.time)
			next.time = r->time + 1;
	}
	return next;
}

unsigned faults_unexplained(const struct faults *faults, int64_t now)
{
	const int64_t since = last_suspended(faults, 0, now);
	unsigned count = 0;

	for (int i = 0; i < RECORDS; i++) {
		const struct fault *r = record(faults, i, now);
		count += is_fault(r) && r->time > since && r->time > now - FAULTS_RECENT_S &&
			 !faults_convict(faults, r->export, now);
	}
	return count;
}
