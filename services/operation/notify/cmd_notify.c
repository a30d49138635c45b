/* supervisor notify test */
#include <signal.h>
#include <string.h>

#include "services/sites/mail/feature.h"
#include "services/operation/notify/feature.h"
#include "services/operation/notify/message.h"
#include "src/base/log.h"
#include "src/cli/client.h"

int cmd_notify(int argc, char **argv)
{
	static struct ledger ledger;
	struct client_options options;
	struct worker_context context;
	struct node_identity identity;
	bool good = true;

	if (client_options(argc, argv, 1, 1, &options) < 0)
		return EXIT_USAGE;
	if (strcmp(options.argument[0], "test") != 0)
		return usage_error(argv[0], "found %s, expected test", options.argument[0]);
	worker_load(&context);
	const size_t count = notify_settings(context.cluster)->targets.count;
	if (count == 0) {
		log_warnx("found no key \"notify\" in the cluster file, expected one");
		return EXIT_NO;
	}
	worker_load_identity(&identity);
	signal(SIGPIPE, SIG_IGN);
	ledger_note(&ledger,
		    &(struct problem){.title = "this is a test", .text = "Nothing is wrong."});
	for (size_t i = 0; i < count; i++)
		good &= message_send(&context, &ledger, i,
				     mail_secrets(&identity.secrets)->password);
	explicit_bzero(&identity, sizeof(identity));
	return good ? EXIT_FINE : EXIT_NO;
}
