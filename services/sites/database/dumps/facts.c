#include "services/sites/database/dumps/facts.h"

#include <stdlib.h>
#include <string.h>

#include "src/base/dirname.h"
#include "src/base/log.h"

/* A site may ask this too. */
#define ASK                                                                            \
	"SELECT @@max_allowed_packet, SUM(PRIVILEGE_TYPE = 'CREATE'), "                \
	"SUM(PRIVILEGE_TYPE = 'EVENT'), COALESCE((SELECT DEFAULT_COLLATION_NAME FROM " \
	"information_schema.SCHEMATA WHERE SCHEMA_NAME = '%s'), ''), @@datadir "       \
	"FROM information_schema.SCHEMA_PRIVILEGES WHERE LOCATE('''%s''@', GRANTEE) = 1;\n"

int facts_ask(struct database_facts *facts, const struct database *database)
{
	enum { LIMIT, CREATE, EVENT, COLLATION, DATADIR, FIELDS };
	char line[sizeof(facts->data)] = "", *rest = line, *field[FIELDS];
	struct client client;

	if (client_open_for(&client, database) < 0)
		return -1;
	fprintf(client.to, ASK, database->name, database_user(database));
	const int answered = client_answer(&client, line, sizeof(line), -1, -1);
	client_close(&client);
	for (size_t i = 0; i < FIELDS; i++)
		field[i] = strsep(&rest, "\t");
	if (answered <= 0 || !field[DATADIR]) {
		log_warnx("the server has not described the database %s", database->name);
		return -1;
	}
	facts->statement_limit = strtoul(field[LIMIT], NULL, 10);
	facts->over_limit = *field[CREATE] == '0';
	facts->suspended = *field[EVENT] == '0' && !facts->over_limit;
	snprintf(facts->collation, sizeof(facts->collation), "%s", field[COLLATION]);
	/* From /data/.database/files/ to /data. */
	snprintf(facts->data, sizeof(facts->data), "%s", dirname(dirname(field[DATADIR])));
	return 0;
}
