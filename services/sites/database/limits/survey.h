/* What the server says about the sites, read into a view. The client's delimiter must be `//`. Each
 * function returns as client_answer(), which gets `stop`. */
#ifndef SUPERVISOR_SERVICES_DATABASE_SURVEY_H
#define SUPERVISOR_SERVICES_DATABASE_SURVEY_H

#include "services/sites/database/client.h"
#include "services/sites/database/limits/limits.h"

#define SURVEY_PATIENCE_MS 20000 /* for each line of an answer */

/* Each site's name, privileges, stored programs and events. */
int survey_accounts(struct client *client, int stop, struct server_view *view);

/* The sessions of the sites, and what all of them together use. */
int survey_sessions(struct client *client, int stop, struct server_view *view);

/* For these the server may need a temporary file. The first adds each session's thread, memory and
 * temporary space, the second each site's open tables. */
int survey_threads(struct client *client, int stop, struct server_view *view);
int survey_tables(struct client *client, int stop, struct server_view *view);

#endif
