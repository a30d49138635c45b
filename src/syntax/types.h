/* What the values of configuration files are read into (values.h). */
#ifndef SUPERVISOR_SYNTAX_TYPES_H
#define SUPERVISOR_SYNTAX_TYPES_H

#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/resource.h>
#include <sys/socket.h>

#define NAME_BYTES 32 /* a name with its NUL */
#define KEY_BYTES  32 /* X25519 public and secret keys (libsodium crypto_box) */

/* NULL-terminated vector of strings, as execve(2) wants it. Empty: word may be NULL. */
struct words {
	char **word;
	size_t count;
};

struct ipv4_prefix {
	struct in_addr address;
	uint8_t length; /* prefix length, 0..32 */
};

struct ipv6_prefix {
	struct in6_addr address;
	uint8_t length; /* 1..128; 0: there is none */
};

struct listen_def {
	const char *text; /* "tcp 0.0.0.0:80", after expansion; equal texts share one socket */
	int socket_type;  /* SOCK_STREAM or SOCK_DGRAM */
	struct sockaddr_storage address;
	socklen_t address_length;
};

struct limit_def {
	int resource; /* RLIMIT_… */
	struct rlimit value;
	const char *name; /* "nofile" */
	bool optional;	  /* where it is refused: as near as it can be */
};

#endif
