/* Each site's database and user in the server. Nothing of a site is ever removed. */
#ifndef SUPERVISOR_SERVICES_DATABASE_ACCOUNTS_H
#define SUPERVISOR_SERVICES_DATABASE_ACCOUNTS_H

#include <stddef.h>
#include <stdio.h>

#include "services/sites/database/accounts/credentials.h"
#include "services/sites/database/client.h"

/* With the user's name: the role by which a load creates events that must not run (limits.h). */
#define LOAD_ROLE "_load_"

struct site_accounts {
	const char *const *site;
	size_t count;  /* at most CLUSTER_SHARES_MAX */
	bool portable; /* new ones get portable names (name.h) */
	char name[CLUSTER_SHARES_MAX][DATABASE_NAME_BYTES];
	bool is_new[CLUSTER_SHARES_MAX];   /* it had no database */
	bool is_taken[CLUSTER_SHARES_MAX]; /* NAME_TAKEN: it gets nothing */
};

/* Fills in the arrays. `all`: whether each site has its database. Returns as client_answer(). */
int accounts_find(struct client *client, struct site_accounts *accounts, int stop, bool *all);
/* Creates what is missing, and sets each password (credentials.h). Returns likewise. */
int accounts_create(struct client *client, const struct site_accounts *accounts, int stop);

/* A routine or event whose definer is the role of a load runs under that name. */
const char *accounts_without_role(const char *user);
/* The site's main account, for any user under which it can run a statement. Cuts `user`. */
const char *accounts_main_of(char *user);

struct account_scope {
	char text[2 * 64 + 5]; /* for the server's longest name */
};

/* `NAME`.* for GRANT and REVOKE, where a plain `_` would match any character. */
struct account_scope accounts_scope(const char *name);
void accounts_random_password(char password[DATABASE_PASSWORD_BYTES]);

#endif
