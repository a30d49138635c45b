/* supervisor site name HOST. The client encodes no host name itself: it asks this verb. */
#include "services/operation/site/feature.h"
#include "src/base/log.h"
#include "src/cli/answer.h"
#include "src/cli/client.h"
#include "src/syntax/host.h"

int cmd_site_name(int argc, char **argv)
{
	struct client_options options;
	char host[HOST_BYTES];

	if (client_options(argc, argv, 2, 2, &options) < 0)
		return EXIT_USAGE;
	if (!host_normalize(options.argument[1], host)) {
		log_warnx("found \"%s\", expected a host name", options.argument[1]);
		return EXIT_NO;
	}
	answer_line(host);
	return EXIT_FINE;
}
