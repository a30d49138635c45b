/*
 * The program that the kernel starts when DRBD asks for a decision. It runs outside of every
 * service, with no open descriptor. Everything but fence-peer is a notice, answered with 0: any
 * other answer to before-resync-target would drop the connection. The same question as a verb, for
 * whoever sets DRBD up otherwise (drbd.conf's `handlers { fence-peer … }`) or asks by hand.
 */
#include "services/storage/drbd/drbd.h"

#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "services/storage/drbd/feature.h"
#include "services/storage/drbd/fence_local.h"
#include "src/base/clock.h"
#include "src/base/log.h"
#include "src/cli/client.h"
#include "src/kernel/kernel_file.h"

#define EXIT_UNDECIDED	 1 /* none of the codes with a meaning: I/O stays as it is */
#define EXIT_PEER_FENCED 7 /* it was reset, or its disk is behind for good: I/O goes on */

#define PROMOTION_MS 2000
/* Mostly it is decided before the kernel asks: then there is no need to see how the link stands. */
#define ANSWER_MS 200

static void open_standard_descriptors(void)
{
	int fd = open("/dev/null", O_RDWR);

	while (fd >= 0 && fd < STDERR_FILENO)
		fd = dup(fd);
	int log_fd = open("/dev/kmsg", O_WRONLY | O_CLOEXEC);
	if (log_fd >= 0)
		dup2(log_fd, STDERR_FILENO);
}

/* A resource that has been taken away, or connected again: DRBD has resumed by itself, and ignores
 * what a helper of the lost connection answers. */
static bool is_over(const struct drbd_state *state)
{
	return drbd_is_connected(state) || (state->complete && !state->exists);
}

/*
 * A promotion without the peer asks, too, and the kernel takes no other command for the link until
 * it is answered: not the cut, which a decision may need. It fails then, and is tried again.
 */
static bool is_promotion(const struct drbd_state *state)
{
	return state->complete && !drbd_is_primary(state) && !state->suspended;
}

/*
 * Waits for the decision (src/cluster/fence.h). No answer is no leave: I/O stays frozen for as long
 * as the fence worker is silent, or away.
 */
static int fence_peer(void)
{
	struct fence_client fence;
	struct drbd_watch watch = {.fd = -1, .pid = -1};
	const uint64_t begin_ms = clock_now_ms(CLOCK_MONOTONIC);
	bool watches = false;

	/* Nobody asks again if this process is killed, and nobody writes until it has answered. */
	kernel_file_write("/proc/self/oom_score_adj", "-1000");
	setpriority(PRIO_PROCESS, 0, -20);
	log_warnx("lost the peer: writes wait until it is decided who goes on");
	fence_client_init(&fence, FENCE_CLIENT_PEER);
	while (!is_over(&watch.state)) {
		fence_client_step(&fence, clock_now_ms(CLOCK_MONOTONIC));
		if (fence.known && fence.word.resume) {
			log_warnx("the peer is fenced: writes go on");
			return EXIT_PEER_FENCED;
		}
		if (!watches && clock_now_ms(CLOCK_MONOTONIC) >= begin_ms + ANSWER_MS) {
			watches = true;
			if (drbd_watch_open(&watch) < 0)
				log_warn("run " DRBD_SETUP " events2");
		}
		if (is_promotion(&watch.state) &&
		    clock_now_ms(CLOCK_MONOTONIC) >= begin_ms + PROMOTION_MS) {
			log_info("nothing is decided about the peer: no promotion now");
			return EXIT_UNDECIDED;
		}
		struct pollfd fds[2] = {{.fd = watch.fd, .events = POLLIN}};
		int timeout_ms = !watches			 ? ANSWER_MS
				 : drbd_is_primary(&watch.state) ? -1
								 : PROMOTION_MS;
		size_t more = fence_client_poll(&fence, &fds[1], clock_now_ms(CLOCK_MONOTONIC),
						&timeout_ms);
		poll(fds, 1 + more, timeout_ms);
		if (fds[0].revents && drbd_watch_next(&watch, 0) < 0) {
			drbd_watch_close(&watch);
			watch.fd = -1;
		}
	}
	log_info("the question is void: connected again, or taken down");
	return EXIT_UNDECIDED;
}

int drbd_helper(int argc, char **argv)
{
	open_standard_descriptors();
	log_init("drbd-helper");
	if (argc < 3)
		return EXIT_UNDECIDED;
	if (strcmp(argv[2], DRBD_RESOURCE) == 0 && strcmp(argv[1], "fence-peer") == 0)
		return fence_peer();
	log_info("notice from the kernel: %s %s", argv[1], argv[2]);
	return 0;
}

int cmd_fence_peer(int argc, char **argv)
{
	struct client_options options;

	if (client_options(argc, argv, 0, 1, &options) < 0)
		return EXIT_USAGE;
	const char *resource = options.arguments ? options.argument[0] : getenv("DRBD_RESOURCE");
	if (resource && strcmp(resource, DRBD_RESOURCE) != 0) {
		log_warnx("found resource %s, expected " DRBD_RESOURCE, resource);
		return EXIT_UNDECIDED;
	}
	setenv("SUPERVISOR_RUN", options.run_dir, 1); /* the fence worker's socket is there */
	return fence_peer();
}
