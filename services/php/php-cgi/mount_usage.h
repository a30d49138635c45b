/* What each site does with its mount below /srv, from the tables in /proc. Pure. */
#ifndef SUPERVISOR_SERVICES_PHP_CGI_MOUNT_USAGE_H
#define SUPERVISOR_SERVICES_PHP_CGI_MOUNT_USAGE_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

struct mount_usage {
	const char *site;   /* given by the caller; the rest starts at 0 */
	uint64_t locks_max; /* likewise; 0: none */
	dev_t device;	    /* 0: the site has no NFS mount */
	uint64_t locks;	    /* that are held on this node */
	uint64_t bytes;	    /* a total: read from the file server and written to it */
	uint64_t waited_ms; /* a total: from sending each request until its response */
};

/* /proc/self/mountinfo. Each site's export is a device of its own. */
void mount_usage_read_devices(FILE *table, struct mount_usage *usage, size_t count);
/* /proc/locks, after the devices. It stops at a site with too many: the table takes quadratic time. */
void mount_usage_read_locks(FILE *table, struct mount_usage *usage, size_t count);
/* /proc/self/mountstats */
void mount_usage_read_requests(FILE *table, struct mount_usage *usage, size_t count);

#endif
