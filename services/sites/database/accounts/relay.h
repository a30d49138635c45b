/* The service database-relay@: a process for each of a site's connections to `localhost`. */
#ifndef SUPERVISOR_SERVICES_DATABASE_RELAY_H
#define SUPERVISOR_SERVICES_DATABASE_RELAY_H

#include <stddef.h>

#define RELAY_LATIN1 "--latin1"

/* The words: SITE [--latin1] USER… -- PRIVATE-DATABASE…. Returns an exit code if it cannot start. */
int relay_serve(char **word, size_t count);

#endif
