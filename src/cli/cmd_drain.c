/* supervisor drain [NODE] [--force] [--no-wait], undrain [NODE] [--no-wait] */
#include <string.h>

#include "src/cli/client.h"
#include "src/cli/commands.h"

int cmd_drain(int argc, char **argv)
{
	struct client_options options;
	struct control_request request = {.verb = strcmp(argv[0], "drain") == 0 ? CONTROL_DRAIN
										: CONTROL_UNDRAIN};

	if (client_options(argc, argv, 0, 1, &options) < 0)
		return EXIT_USAGE;
	if (options.arguments && client_node(&request, options.argument[0]) < 0)
		return EXIT_NO;
	return client_follow(&options, &request);
}
