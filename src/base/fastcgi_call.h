/* One request to a FastCGI server and its answer, over a connected, blocking socket. */
#ifndef SUPERVISOR_BASE_FASTCGI_CALL_H
#define SUPERVISOR_BASE_FASTCGI_CALL_H

#include <stddef.h>
#include <stdio.h>

struct fastcgi_call {
	const char *script; /* absolute path */
	const char *query;  /* "": none */
	const char *root;   /* DOCUMENT_ROOT; NULL: not said */
	const char *body;   /* is sent by POST; NULL: GET */
	size_t body_bytes;
	/* As if a visitor of that site had asked for that path; the script is below `root` then. NULL: not. */
	const char *host, *page;
};

/* False with errno; E2BIG: the parameters are too long. */
bool fastcgi_ask(int fd, const struct fastcgi_call *call);
/*
 * What the script sends goes to `out`, its CGI header first, and what it complains of to
 * `complaints`; NULL: nowhere. Returns the status that it gives, 200 if it gives none; 0 when the
 * answer was not complete, which has been logged: `target` names the server there.
 */
int fastcgi_answer(int fd, const char *target, FILE *out, FILE *complaints);

#endif
