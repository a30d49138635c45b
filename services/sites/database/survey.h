/* What the server says about the sites, read into a view. The client's delimiter must be `//`. Each
 * function returns as client_answer(), which gets `stop`. */
#ifndef SUPERVISOR_SERVICES_DATABASE_SURVEY_H
#define SUPERVISOR_SERVICES_DATABASE_SURVEY_H

#include "services/sites/database/client.h"
#include "services/sites/database/limits.h"

#define SURVEY_PATIENCE_MS 20000 /* for each line of an answer */

/* Each site's name, privileges, stored programs and events. */
int survey_accounts(struct client *client, int stop, struct server_view *view);

/* The sessions of the sites, and the server's undo records and memory. */
int survey_sessions(struct client *client, int stop, struct server_view *view);

/* Adds each session's thread and memory. Only for this the server needs a temporary file. */
int survey_threads(struct client *client, int stop, struct server_view *view);

#endif
