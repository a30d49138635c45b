/* One certificate that lighttpd cannot load would keep it from starting, for all sites. */
#ifndef SUPERVISOR_SERVICES_HTTPS_TRIAL_H
#define SUPERVISOR_SERVICES_HTTPS_TRIAL_H

#include <stddef.h>

#include "services/web/certificates/pair.h"

enum trial { TRIAL_PASSED, TRIAL_REFUSED, TRIAL_NOT_RUN };

/* Where a site's new certificate waits for its trial, in the directory `place`. */
void trial_path(char path[PAIR_PATH_BYTES], const char *place, const char *site);
/* Has lighttpd load those of all these sites, in one run. Its messages go to the log. */
enum trial trial_run(const char *place, const char *const site[], size_t count);

#endif
