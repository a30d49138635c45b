/* One site's access log, on its way from the web server to a data node. */
#ifndef SUPERVISOR_SERVICES_ACCESS_LOG_ACCESS_LOG_H
#define SUPERVISOR_SERVICES_ACCESS_LOG_ACCESS_LOG_H

#include <netinet/in.h>
#include <sys/types.h>

#include "services/web/access-log/traffic.h"
#include "src/site/site.h"

#define ADDRESSES_MAX 128

struct access_log {
	const char *path, *site, *root, *script;
	struct in_addr store[ADDRESSES_MAX]; /* the data nodes */
	size_t stores;
	int fd;
	uint16_t port;
	struct in_addr address[ADDRESSES_MAX]; /* the php nodes */
	size_t addresses;
	size_t first;	  /* to be asked, modulo their number */
	off_t shown;	  /* our own log has the lines up to here */
	uint64_t lost_ms; /* when lines were last dropped; 0: never */
	struct traffic traffic;
};

/* Whole lines of the file. */
struct portion {
	const char *lines;
	size_t bytes;
	off_t end;
	bool full; /* no more would go with them */
};

/* Keeps both texts. False after a message. */
bool access_log_open(struct access_log *log, const char *path, const char *root);
/* Shows what is new in our own log, and returns the oldest lines that are still to be passed on. */
struct portion access_log_look(struct access_log *log);
/* Until no more are taken. */
void access_log_pass_on_shown(const struct access_log *log);
/* For alarms_raise(). */
void access_log_add_alarms(const struct access_log *log);

#endif
