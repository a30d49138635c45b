#include "services/operation/operator/record.h"

#include <stdlib.h>
#include <string.h>

#include "services/operation/operator/roles.h"
#include "src/base/buffer.h"
#include "src/clusterfile/key_tables.h"

#define RUN_WORDS 4 /* run SITE php SCRIPT */

/* A misspelt key may be a secret one. `password` expects a file, but may get a password. */
static bool is_public(const char *word, size_t length)
{
	for (const struct key *key = section_keys(SECTION_SHARE); key->name; key++)
		if (strlen(key->name) == length && strncmp(key->name, word, length) == 0)
			return !operator_key_is_secret(key->name) &&
			       strcmp(key->name, "password") != 0;
	return false;
}

void record_print(FILE *to, char *const word[])
{
	const bool script = word[0] && strcmp(word[0], "run") == 0;
	const bool has_keys = word[0] && strcmp(word[0], "site") == 0;

	for (size_t i = 0; word[i]; i++) {
		if (script && i == RUN_WORDS) {
			fputs(" ...", to);
			return;
		}
		const size_t length = strcspn(word[i], "=");
		const bool has_value = word[i][length] && word[i][length + 1];
		const bool own_option = word[i][0] == '-' && !script;
		fputs(i ? " " : "", to);
		if (!has_value || own_option || (has_keys && is_public(word[i], length)))
			fputs(word[i], to);
		else
			fprintf(to, "%.*s=...", (int)length, word[i]);
	}
}

void record_request(struct command_record *record, char *const word[], const char *who)
{
	struct buffer command = {0};

	record_print(buffer_begin(&command), word);
	buffer_end(&command);
	snprintf(record->who, sizeof(record->who), "%s", who);
	snprintf(record->command, sizeof(record->command), "%s", command.text);
	free(command.text);
	event_record(EVENT_COMMAND, 0, "%s asked: %s", record->who, record->command);
}

void record_result(struct command_record *record, int exit_code)
{
	if (!*record->who)
		return;
	if (exit_code == 0)
		event_record(EVENT_COMMAND, 0, "%s succeeded: %s", record->who, record->command);
	else
		event_record(EVENT_COMMAND, 0, "%s failed with exit code %d: %s", record->who,
			     exit_code, record->command);
	*record->who = '\0';
}
