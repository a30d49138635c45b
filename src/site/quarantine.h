/*
 * Which sites the services of a data node must leave alone. A file that has crashed the NFS server
 * can crash a local reader as well (services/operation/quarantine).
 *
 * The file RUN/cluster/quarantined@SITE says so. It is there before the service `quarantine` is
 * ready.
 */
#ifndef SUPERVISOR_SITE_QUARANTINE_H
#define SUPERVISOR_SITE_QUARANTINE_H

/* `site` is the name of its directory. A failure is logged. */
void quarantine_mark(const char *site, bool quarantined);
bool quarantine_has(const char *site);

#endif
