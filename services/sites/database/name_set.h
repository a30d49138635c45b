/* The lines of one answer of the server, as a set. It saves a query for each of many sites. */
#ifndef SUPERVISOR_SERVICES_DATABASE_NAME_SET_H
#define SUPERVISOR_SERVICES_DATABASE_NAME_SET_H

#include "services/sites/database/client.h"

/* All zero at first. */
struct name_set {
	void *tree;
};

/* Sends `query`, or the rest of one, and adds its lines. None may be empty. Returns as client_answer(). */
int name_set_ask(struct name_set *set, struct client *client, const char *query, int stop);
void name_set_add(struct name_set *set, const char *name);
bool name_set_has(const struct name_set *set, const char *name);
void name_set_free(struct name_set *set);

#endif
