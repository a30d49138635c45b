/* The record has lines of the form "NAME TIME". NAME is the server's. */
#include "services/operation/backup/lost.h"

#include <stdlib.h>
#include <string.h>

#include "services/operation/backup/record.h"
#include "services/operation/backup/site_database.h"
#include "services/operation/backup/task.h"
#include "services/sites/database/accounts/extra.h"
#include "services/sites/database/feature.h"
#include "src/syntax/lines.h"
#include "src/syntax/moment.h"

#define EMPTY_ALARM_S ((time_t)7 * 86400) /* a site may empty a database on purpose */
#define HAS_TABLES                                                                            \
	"SELECT EXISTS (SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA " \
	"= '%s')//\n"

struct search {
	struct lost lost;
	const char *recorded; /* it begins with a newline */
	bool was_saved;
};

static bool has_tables(const char *database)
{
	const long found = client_execute(CLIENT_SOCKET, HAS_TABLES, database);

	if (found < 0)
		exit(1);
	return found;
}

static void examine(struct search *s, const char *name, const char *in_server, bool exists)
{
	struct lost *lost = &s->lost;
	const char *start = task_text("\n%s ", in_server), *line = strstr(s->recorded, start);
	const time_t last = line ? strtoll(line + strlen(start), NULL, 10) : 0;
	char text[MOMENT_BYTES];

	if (exists && has_tables(in_server)) {
		lost->filled = task_text("%s%s\n", lost->filled, in_server);
		return;
	}
	/* The first backup of a site can meet a database that is just being created. */
	if (!last && (exists || !s->was_saved))
		return;
	lost->tags = task_text("%s,lacking:%s", lost->tags ? lost->tags : ",lacking", in_server);
	if (last)
		lost->earlier = task_text("%s%s %ld\n", lost->earlier, in_server, last);
	if (exists && time(NULL) - last > EMPTY_ALARM_S)
		return;
	lost->warning = task_text(
		"%s%sthe database %s was %s%s", lost->warning ? lost->warning : "",
		lost->warning ? "; " : "", name, exists ? "emptied" : "dropped",
		last ? task_text(", and is in the backup --as-of=%s", moment_text(last, text))
		     : "");
}

struct lost lost_find(const struct cluster *cluster, const struct cluster_share *site)
{
	static struct extra_list list;
	const struct database own = {.name = site_database_name(site->name),
				     .socket = CLIENT_SOCKET};
	char recorded[RECORD_DATABASES_BYTES];
	struct record saved;

	record_read(cluster, site->name, &saved);
	record_read_databases(cluster, site->name, recorded);
	struct search s = {.lost = {.filled = "", .earlier = ""},
			   .recorded = task_text("\n%s", recorded),
			   .was_saved = saved.good != 0};
	if (extra_ask(&list, &own) < 0)
		exit(1);
	examine(&s, own.name, own.name, true);
	for (const struct extra_database *one = list.all; one < list.all + list.count; one++)
		if (words_have(&database_site(site)->extra, one->name))
			examine(&s, one->name, one->in_server, one->exists);
	return s.lost;
}

void lost_record(const struct cluster *cluster, const char *site, const struct lost *lost)
{
	const char *text = lost->earlier ? lost->earlier : "", *name = NULL;

	for (char *list = task_text("%s", lost->filled ? lost->filled : "");
	     (name = strtok_r(list, "\n", &list));)
		text = task_text("%s%s %ld\n", text, name, time(NULL));
	record_write_databases(cluster, site, text);
}
