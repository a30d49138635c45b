#include "services/sites/ssh/connections.h"

#include <arpa/inet.h>
#include <string.h>
#include <sys/wait.h>

#include "src/base/log.h"

const char *connection_source(const struct connection *connection, char text[INET6_ADDRSTRLEN])
{
	const bool ipv4 = IN6_IS_ADDR_V4MAPPED(&connection->source);

	return inet_ntop(ipv4 ? AF_INET : AF_INET6, connection->source.s6_addr + (ipv4 ? 12 : 0),
			 text, INET6_ADDRSTRLEN);
}

struct connection *connections_admit(struct connections *all, const struct in6_addr *source)
{
	const size_t bytes = IN6_IS_ADDR_V4MAPPED(source) ? sizeof(*source) : sizeof(*source) / 2;
	struct connection *place = NULL;
	size_t same = 0;

	for (size_t i = 0; i < all->most; i++) {
		const struct in6_addr *other = &all->place[i].source;
		if (all->place[i].pid == 0)
			place = &all->place[i];
		else if (IN6_IS_ADDR_V4MAPPED(other) == IN6_IS_ADDR_V4MAPPED(source))
			same += memcmp(other, source, bytes) == 0;
	}
	if (place && same < all->most_of_a_source)
		return place;
	all->refused++;
	if ((all->refused & (all->refused - 1)) == 0)
		log_warnx("%lu connections refused: %zu at once are the most, %zu of one source",
			  all->refused, all->most, all->most_of_a_source);
	return NULL;
}

void connections_reap(struct connections *all)
{
	for (pid_t pid = 0; (pid = waitpid(-1, NULL, WNOHANG)) > 0;)
		for (size_t i = 0; i < all->most; i++)
			if (all->place[i].pid == pid)
				all->place[i].pid = 0;
}
