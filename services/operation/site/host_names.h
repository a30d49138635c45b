/*
 * A host name has one owner. The parser refuses a name that is written twice. These functions find
 * the other clashes: a site has the www. name of another site, or a name under its wildcard. They
 * are no errors of the file, because a node must boot with the file that it has.
 */
#ifndef SUPERVISOR_SERVICES_SITE_HOST_NAMES_H
#define SUPERVISOR_SERVICES_SITE_HOST_NAMES_H

#include "src/site/site.h"

void host_names_warn(const struct cluster *cluster, struct config_report *warnings);
/* A clash that `old` does not have, or NULL. `old` may be NULL. */
const char *host_names_new_clash(const struct cluster *old, const struct cluster *new);
/* Logs the new names that are subdomains of another site. */
void host_names_warn_of_change(const struct cluster *old, const struct cluster *new);

#endif
