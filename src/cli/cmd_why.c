/* supervisor why [SERVICE] [--json] */
#include <stdio.h>
#include <string.h>

#include "src/base/json.h"
#include "src/cli/client.h"
#include "src/cli/commands.h"

struct printer {
	bool json, first;
};

static void each(void *owner, const struct control_record *record)
{
	struct printer *p = owner;
	const struct control_line *line = &record->line;
	const char *text = record->alarm[0] ? record->alarm : line->text;
	bool service = strcmp(line->about, "service") == 0;

	if (record->type != CONTROL_LINE_RECORD)
		return;
	if (!p->json) {
		printf("%*s%s%s%s%s%s\n", (int)(2 * line->depth), "", service ? "" : line->about,
		       service || !line->name[0] ? "" : " ", line->name, ": ", text);
		return;
	}
	json_open(&p->first, NULL, '{');
	json_number(&p->first, "depth", line->depth);
	json_string(&p->first, "about", line->about);
	json_string(&p->first, "name", line->name);
	json_string(&p->first, "text", text);
	json_close(&p->first, '}');
}

int cmd_why(int argc, char **argv)
{
	struct client_options options;
	struct control_request request = {.verb = CONTROL_WHY};
	struct printer printer = {.first = true};
	char said[CONTROL_TEXT_BYTES];

	if (client_options(argc, argv, 0, 1, &options) < 0)
		return EXIT_USAGE;
	if (options.arguments && client_name(&request, options.argument[0]) < 0)
		return EXIT_NO;
	printer.json = options.json;
	int code =
		client_list(&options, &request, each, &printer, &printer.first, said, sizeof(said));
	if (!printer.json && code == EXIT_FINE && said[0])
		puts(said);
	return code;
}
