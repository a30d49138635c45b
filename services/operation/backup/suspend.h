/* Changes a site's key `suspended` on all nodes, in a task (task.h). */
#ifndef SUPERVISOR_SERVICES_BACKUP_SUSPEND_H
#define SUPERVISOR_SERVICES_BACKUP_SUSPEND_H

#include "src/site/site.h"

/* Does nothing unless the key is `from`. */
void suspend_change(const char *site, enum site_suspension from, enum site_suspension to);
/* Waits until each live php and web node has ended the site's processes and unmounted it. */
void suspend_await(const char *site);
/* Waits until each serves the site again, or warns. */
void suspend_await_end(const char *site);

#endif
