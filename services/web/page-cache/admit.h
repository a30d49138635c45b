/*
 * Which responses may be stored. Pure. nginx.conf.in has already kept away other methods than GET
 * and HEAD, and requests with a session cookie or a password.
 *
 * A head is a string: the first line and the header lines, each with its CR LF.
 */
#ifndef SUPERVISOR_SERVICES_PAGE_CACHE_ADMIT_H
#define SUPERVISOR_SERVICES_PAGE_CACHE_ADMIT_H

#include <stddef.h>
#include <stdint.h>

#define ADMIT_BODY_BYTES (1 << 20)
#define ADMIT_FILE_S	 3

/* The line after this one; "" after the last. */
const char *head_next(const char *line);
/* The value in that line, up to its CR. NULL: it has another name. A name may end with a star. */
const char *head_line_value(const char *line, const char *name);
/* The value in the first such line; "" if there is none. */
const char *head_value(const char *head, const char *name);
int head_status(const char *response);

/* In ascending order of danger. */
enum header_kind {
	HEADER_USUAL,
	HEADER_PERSONAL, /* a public page can do without it, and is never stored with it */
	HEADER_UNKNOWN,	 /* it might identify the client, or change the page */
};

enum header_kind admit_header(const char *line, const char *request);
/* The most dangerous kind among its headers. */
enum header_kind admit_request(const char *request);
/* NULL, or the reason against it. Lowers *life_s to what the response allows. */
const char *admit_response(const char *response, uint32_t *life_s);
/* Decodes a chunked body in place. False, and nothing is changed: it is cut off or malformed. */
bool body_unchunk(char *body, size_t *bytes);
/* Whether PHP's output ends early. `token`: see fetch.h. */
bool body_is_broken(const char *response, const char *body, size_t bytes, const char *token);

#endif
