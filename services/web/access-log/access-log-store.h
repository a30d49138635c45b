/*
 * The data node that serves a site adds the web nodes' lines to the operator's copy (archive.h),
 * and to the owner's copy in the site's directory.
 *
 * Over TCP: the site's name in NAME_BYTES, the length in four bytes of network order, the lines.
 * The response is one byte. Nodes of the neighbouring releases depend on this format.
 */
#ifndef SUPERVISOR_SERVICES_ACCESS_LOG_ACCESS_LOG_STORE_H
#define SUPERVISOR_SERVICES_ACCESS_LOG_ACCESS_LOG_STORE_H

#include <netinet/in.h>

#define STORE_BYTES_MAX (256 * 1024)

enum store_result {
	STORE_DONE = 'y',      /* one copy or both, on both disks */
	STORE_FAILED = 'n',    /* or no response */
	STORE_ELSEWHERE = '-', /* no node that responds serves the site now */
	STORE_ABSENT,	       /* likewise, and one has no such service, or there is none */
};

/* For a web node. It tries each data node. */
enum store_result access_log_store(const struct in_addr *node, size_t nodes, const char *site,
				   const char *lines, size_t bytes);

#endif
