/*
 * The settings partition: a tar archive of /etc/supervisor, with a checksum, once in each half. The
 * copies are written one after the other, so a power cut leaves the old or the new settings.
 *
 * `disk` is the descriptor of the system disk. Functions that return false have logged why.
 */
#ifndef SUPERVISOR_SERVICES_MACHINE_STORED_H
#define SUPERVISOR_SERVICES_MACHINE_STORED_H

#include "services/operation/machine/disk.h"
#include "src/base/tar.h"

/* As it is on the disk. Only the used part of the archive is written. */
struct stored {
	char magic[24];
	uint8_t checksum[CHECKSUM_BYTES]; /* of the used part */
	uint64_t used; /* little-endian, as are all machines that boot this disk */
	char archive[MIB + MIB / 2];
};

/* An empty archive, for stored_free(). Exits if there is no memory. */
struct stored *stored_new(void);
void stored_free(struct stored *stored);
bool stored_add(struct stored *stored, const struct tar_file *file);
/* A file of /etc/supervisor. */
bool stored_add_file(struct stored *stored, const char *name);

/* A new disk gives an empty archive. False: both copies are damaged. */
bool stored_read(int disk, struct stored *stored);
/* Writes only the copies that differ. */
bool stored_write(int disk, struct stored *stored);
/*
 * Replaces one file on the disk; NULL: removes it. It is newer than the old one whatever the clock
 * says. So a node keeps such a cluster file until the next one is applied.
 */
bool stored_replace(int disk, const char *name, const char *text);

#endif
