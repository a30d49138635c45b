/*
 * Who makes ibtmp1 grow, the file of all sites' CREATE TEMPORARY TABLE.
 *
 * The server does not tell. But the thread of a statement that lacks room extends the file itself,
 * and fanotify(7) names that thread.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_IBTMP_H
#define SUPERVISOR_SERVICES_DATABASE_IBTMP_H

#include "services/sites/database/limits/limits.h"

#define IBTMP_THREADS_MAX 256

struct ibtmp {
	int events; /* -1: the growth is nobody's */
	size_t count;
	pid_t thread[IBTMP_THREADS_MAX]; /* that have changed the file between the last two looks */
};

/* Needs CAP_SYS_ADMIN, and then drops it. Without it, logs what is not enforced. */
void ibtmp_open(struct ibtmp *ibtmp);
/* Before the sessions are read: sets the view's ibtmp_bytes and ibtmp_growth. */
void ibtmp_measure(struct ibtmp *ibtmp, const char *directory, struct server_view *view);
/* After their threads are read: sets each session's `extends`, and ibtmp_writer_ended. */
void ibtmp_find_sessions(const struct ibtmp *ibtmp, struct server_view *view);

#endif
