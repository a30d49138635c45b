/*
 * Whether a data node's disk and filesystem are well, told to whoever can do something about it.
 *
 *   supervisor worker data-health DIRECTORY
 *
 * None of this is an event that the kernel tells of, so it is looked at every LOOK_MS. What cannot
 * wait is looked at first: the last question, for free space, waits as long as the filesystem does.
 */
#include <poll.h>
#include <stdio.h>
#include <sys/statvfs.h>

#include "services/storage/drbd/data_judge.h"
#include "services/storage/drbd/drbd.h"
#include "services/storage/drbd/feature.h"
#include "services/storage/drbd/partition.h"
#include "src/base/each.h"
#include "src/worker/worker.h"

#define LOOK_MS	   2000
#define SIZE_LOOKS 30 /* between two looks at the size of the disk */

struct patient {
	const char *directory, *peer;
	struct data_view view;
	enum data_trouble trouble;
};

static void read_disks(struct data_view *view)
{
	view->disk[0] = view->peer_disk[0] = '\0';
	FOR_EACH_LINE (line, fopen("/proc/drbd", "re"))
		if (data_health_read_drbd(line.text, view))
			break;
	if (drbd_is_put_away()) /* it is only slow, which service fence tells */
		view->disk[0] = '\0';
}

/* False: it is not mounted. */
static bool read_mount(struct data_view *view, const char *directory)
{
	view->read_only = false;
	FOR_EACH_LINE (line, fopen("/proc/self/mounts", "re"))
		if (data_health_read_mount(line.text, directory, view))
			return true;
	return false;
}

static void read_space(struct data_view *view, const char *directory)
{
	struct statvfs space;

	view->free_bytes = view->all_bytes = 0;
	if (statvfs(directory, &space) < 0)
		return;
	view->free_bytes = (uint64_t)space.f_bavail * space.f_frsize;
	view->all_bytes = (uint64_t)space.f_blocks * space.f_frsize;
}

static void tell(struct patient *patient)
{
	char text[DATA_HEALTH_TEXT_BYTES];
	const enum data_trouble trouble = data_health_judge(&patient->view, patient->trouble);

	if (trouble == patient->trouble)
		return;
	patient->trouble = trouble;
	worker_alarm(
		data_health_text(trouble, &patient->view, patient->directory, patient->peer, text),
		data_health_is_better_elsewhere(trouble));
}

int data_health_worker(int argc, char **argv)
{
	struct worker_context context;
	struct patient patient = {.trouble = DATA_WELL};

	if (argc != 2)
		return worker_usage("usage: data-health DIRECTORY");
	worker_load_only(&context, NULL);
	patient.directory = argv[1];
	patient.peer = context.peer ? context.peer->name : "no other node";
	for (unsigned looks = 0;; looks++) {
		if (looks % SIZE_LOOKS == 0)
			patient.view.can_grow = data_partition_can_grow(context.self->disk);
		read_disks(&patient.view);
		const bool mounted = read_mount(&patient.view, patient.directory);
		tell(&patient);
		if (mounted)
			read_space(&patient.view, patient.directory);
		tell(&patient);
		poll(NULL, 0, LOOK_MS);
	}
}
