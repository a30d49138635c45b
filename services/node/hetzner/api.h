/*
 * Four requests of the Hetzner Cloud API. curl sends them.
 * A function that returns false has put the reason into `error`.
 */
#ifndef SUPERVISOR_SERVICES_HETZNER_API_H
#define SUPERVISOR_SERVICES_HETZNER_API_H

#include <netinet/in.h>
#include <stddef.h>

struct hetzner_api {
	const char *url, *token;
	char error[160];
};

struct hetzner_resource {
	struct in_addr address;
	long long id;	  /* 0: the project has none with this address */
	long long server; /* of a Floating IP; 0: not assigned */
};

struct hetzner_action {
	long long id;
	bool running;
};

/* Both fill in what belongs to each address. */
bool hetzner_find_floating_ip(struct hetzner_api *api, struct hetzner_resource *ip);
bool hetzner_find_servers(struct hetzner_api *api, struct hetzner_resource *server, size_t count);
/* Both also return false for an action that has failed. */
bool hetzner_assign(struct hetzner_api *api, long long ip, long long server,
		    struct hetzner_action *action);
bool hetzner_poll(struct hetzner_api *api, struct hetzner_action *action);
/* Sets `error`, and returns false. */
bool hetzner_fail(struct hetzner_api *api, const char *format, ...)
	__attribute__((format(printf, 2, 3)));

#endif
