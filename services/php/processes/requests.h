/*
 * Which processes of a site's pages work for a request now. One does if it is a PHP worker, or a
 * worker's descendant, and that worker has a connection that the web server has not closed.
 */
#ifndef SUPERVISOR_SERVICES_PROCESSES_REQUESTS_H
#define SUPERVISOR_SERVICES_PROCESSES_REQUESTS_H

#include "services/php/processes/process.h"
#include "src/site/site.h"

/* The open connections to all sites of this node. All zero at first; read when first needed. */
struct requests {
	struct arena *arena;
	bool is_read;
	size_t count;
	struct connection {
		unsigned long inode;
		unsigned long port; /* 0: it comes from the site's Apache */
	} *all;
};

/* The inode of that connection, or 0. `pages`: all processes of the site's service php-cgi@. */
unsigned long requests_find(struct requests *requests, const struct cluster_share *site,
			    const struct processes *pages, const struct process *process);

#endif
