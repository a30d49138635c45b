/* Reads the request that lighttpd's mod_proxy sends: a head, and a body in chunks. */
#ifndef SUPERVISOR_SERVICES_LIGHTTPD_REQUEST_H
#define SUPERVISOR_SERVICES_LIGHTTPD_REQUEST_H

#include <stdio.h>
#include <sys/types.h>

#include "src/config/cluster.h"

#define REQUEST_HEAD_BYTES 65536 /* twice server.max-request-field-size: lighttpd encodes the URL */

struct request {
	FILE *in;
	/* The head without its last, empty line, and without the headers about the body's length. */
	char head[REQUEST_HEAD_BYTES];
	size_t head_bytes;
	char site[NAME_BYTES];	    /* from the header Site-Spool, which served.lua sets */
	char store[2 * NAME_BYTES]; /* the mount that has the site; "": its own */
	uint16_t port;		    /* of the site's PHP workers, likewise */
	bool chunked, ended;
	uint64_t left; /* of the present chunk, or of a body with a length */
};

/* False: it is no such request. */
bool request_read_head(struct request *request, FILE *in);
/* Fills `buffer` unless the body ends first. -1: the body was cut off, or is malformed. */
ssize_t request_read_body(struct request *request, char *buffer, size_t bytes);

#endif
