#include "services/sites/database/accounts/extra.h"

#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "services/sites/database/accounts/zone.h"
#include "services/sites/database/feature.h"
#include "src/base/log.h"

#define AWAIT_S 120

/* A site may ask this too. */
#define LIST                                                                                      \
	"SELECT name, name IN (SELECT BINARY SCHEMA_NAME FROM information_schema.SCHEMATA) FROM " \
	"(SELECT DISTINCT BINARY REPLACE(TABLE_SCHEMA, '\\\\', '') AS name FROM "                 \
	"information_schema.SCHEMA_PRIVILEGES WHERE LOCATE(CONCAT(QUOTE('%s'), '@'), GRANTEE) = " \
	"1) AS granted "                                                                          \
	"WHERE name <> '%s' ORDER BY name;\nSELECT '';\n"

static struct extra_name hashed(const char *text, const char *key)
{
	uint8_t hash[crypto_generichash_BYTES_MIN];
	struct extra_name hex;

	crypto_generichash(hash, sizeof(hash), (const uint8_t *)text, strlen(text),
			   (const uint8_t *)key, strnlen(key, crypto_generichash_KEYBYTES_MAX));
	sodium_bin2hex(hex.text, sizeof(hex.text), hash, sizeof(hash));
	return hex;
}

struct extra_name extra_database_name(const char *site, const char *name, bool is_private)
{
	struct extra_name result;

	snprintf(result.text, sizeof(result.text), "%.50s%s%.12s", name, is_private ? "$" : "",
		 is_private ? hashed(site, "").text : "");
	return result;
}

struct extra_name extra_user_name(const char *main_user, const char *main_password,
				  const char *name)
{
	struct extra_name result;

	snprintf(result.text, sizeof(result.text), "%.32s:%.50s:%.*s", main_user, name,
		 EXTRA_SECRET_LENGTH, hashed(name, main_password).text);
	return result;
}

int extra_ask(struct extra_list *list, const struct database *own)
{
	const size_t most = sizeof(list->all) / sizeof(list->all[0]);
	struct client client;
	char line[256];
	int answered = 0;

	list->count = 0;
	if (client_open_for(&client, own) < 0)
		return -1;
	fprintf(client.to, LIST, database_user(own), database_user(own));
	while ((answered = client_answer(&client, line, sizeof(line), -1, -1)) > 0 && *line &&
	       list->count < most) {
		struct extra_database *one = &list->all[list->count++];
		snprintf(one->name, sizeof(one->name), "%.*s", (int)strcspn(line, "$\t"), line);
		snprintf(one->in_server, sizeof(one->in_server), "%.*s", (int)strcspn(line, "\t"),
			 line);
		one->exists = line[strlen(line) - 1] == '1';
	}
	client_close(&client);
	if (answered > 0 && !*line)
		return 0;
	log_warnx("the server has not listed the extra databases of %s, or more than %zu",
		  database_user(own), most);
	return -1;
}

const struct extra_database *extra_find(const struct extra_list *list, const char *name)
{
	for (size_t i = 0; i < list->count; i++)
		if (strcmp(list->all[i].name, name) == 0)
			return &list->all[i];
	return NULL;
}

int extra_select(struct database *database, const char *name)
{
	static struct extra_list list;

	if (extra_ask(&list, database) < 0)
		return -1;
	const struct extra_database *found = extra_find(&list, name);
	if (!found) {
		log_warnx("found no database %s, expected one of the site's `databases`", name);
		return -1;
	}
	database->user = database->name;
	database->name = found->in_server;
	return 0;
}

void extra_await(const struct cluster_share *site, const struct database *own)
{
	const struct words *wanted = &database_site(site)->extra;
	static struct extra_list list;

	zone_await(site, own->socket, own->name);
	for (size_t found = 0, waited_s = 0; found < wanted->count && waited_s < AWAIT_S;) {
		if (extra_find(&list, wanted->word[found])) {
			found++;
			continue;
		}
		sleep(waited_s++ > 0);
		if (extra_ask(&list, own) < 0)
			return;
	}
}
