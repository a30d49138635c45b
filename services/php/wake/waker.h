/* The state of the worker `@wake`. wake.c has its loop and its clients, sites.c the sites. */
#ifndef SUPERVISOR_SERVICES_WAKE_WAKER_H
#define SUPERVISOR_SERVICES_WAKE_WAKER_H

#include <time.h>

#include "services/php/wake/plan.h"
#include "services/php/wake/steer.h"
#include "src/worker/worker.h"

#define PROBES_MAX 16

struct probe {
	pid_t pid; /* 0: the place is free */
	uint16_t port;
	uint64_t used_ms; /* the site's, at the start; a later use voids the result */
	enum verdict verdict;
};

struct waker {
	struct worker_context context;
	struct steer_port *port;
	const struct cluster_share *site_at[STEER_PORTS]; /* that can rest, and is not suspended */
	struct sleeper sleeper[CLUSTER_SHARES_MAX];
	struct probe probe[PROBES_MAX];
	size_t first_to_probe; /* sites take turns: those that never respond would hold all places */
	struct room room;
	int cgroups;
	time_t tasks_until; /* the last minute whose tasks were noted */
	bool untold; /* the supervising process does not know yet which sites have services */
	char alarm[400];
	uint64_t alarm_until_ms;
};

struct sleeper *sites_sleeper(struct waker *w, const struct cluster_share *site);
struct sockaddr_in sites_address(const struct waker *w, const struct cluster_share *site);
/* After the cluster file was read. `before`: NULL the first time. */
void sites_load(struct waker *w, const struct cluster *before);
void sites_note_use(struct waker *w, const struct cluster_share *site);
/* Wakes and stops sites. The caller has set `wanted_ms` and `busy` by its clients. Returns the time until the next call. */
int sites_step(struct waker *w);
/* With a site, the text is not copied. */
void sites_alarm(struct waker *w, const struct cluster_share *site, const char *text);

#endif
