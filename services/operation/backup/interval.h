/*
 * When a site with `backup-every` is saved between the nights. Pure.
 *
 * Such a job (jobs.h) has a record of its own, so its failures never change the night's order. Its
 * snapshots are ordinary ones, so each release restores and prunes them. The record's `known` is 0
 * while no such backups are expected. `nightly` is the record of the site's other backups.
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_INTERVAL_H
#define SUPERVISOR_SERVICES_BACKUP_INTERVAL_H

#include "services/operation/backup/queue.h"

/* The start of the site's last good backup of either kind; 0: none. */
time_t interval_last_good(const struct record *record, const struct record *nightly);
/* The note of the last try, or "" if another backup has succeeded since. */
const char *interval_note(const struct record *record, const struct record *nightly);
/* The one that has been due longest. NULL: none. */
struct queue_entry *interval_next(const struct queue *queue, time_t now);
/* Whether it need not wait any longer for one of another site that has run for `run_s`. */
bool interval_may_pass(const struct queue_entry *entry, time_t run_s);
void interval_add_alarms(const struct queue *queue, time_t now);

#endif
