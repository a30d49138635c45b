/*
 * Worker `@one-address FILE`: raises the alarm while FILE names an address. served.lua writes the
 * file, because lighttpd cannot raise an alarm.
 */
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "services/web/lighttpd/feature.h"
#include "src/base/small_file.h"
#include "src/service/notify_message.h"
#include "src/worker/worker.h"

#define LOOK_MS 5000

int one_address_worker(int argc, char **argv)
{
	char raised[ALARM_BYTES] = "";

	if (argc != 2)
		return worker_usage("expected FILE");
	worker_ready();
	for (;;) {
		char address[INET6_ADDRSTRLEN] = "", text[ALARM_BYTES] = "";

		small_file_read(AT_FDCWD, argv[1], address, sizeof(address));
		const int length = (int)strspn(address, "0123456789abcdefABCDEF.:");
		if (length > 0)
			snprintf(text, sizeof(text),
				 "one-address: nearly all clients come from %.*s, and share its "
				 "limits; name that balancer in proxy-protocol-from or "
				 "trusted-proxy",
				 length, address);
		if (strcmp(text, raised) != 0)
			worker_alarm(text, false);
		memcpy(raised, text, sizeof(raised));
		poll(NULL, 0, LOOK_MS);
	}
}
