/*
 * A node that has not joined runs as a cluster of one, with only its cards and the operator's port.
 * Its seed names those cards and the operators' keys. Failures are logged.
 */
#ifndef SUPERVISOR_SERVICES_MACHINE_SEED_H
#define SUPERVISOR_SERVICES_MACHINE_SEED_H

#include "src/clusterfile/parse.h"

#define IDENTITY_TEXT_BYTES 128

/* The two required lines of node.conf. */
void identity_text(const char *name, const uint8_t secret_key[KEY_BYTES],
		   char text[IDENTITY_TEXT_BYTES]);
/* The cluster file that a seed stands for. NULL: see `report`, which has the seed's line numbers. */
const char *seed_cluster_file(struct arena *arena, const char *seed, size_t bytes,
			      const uint8_t public_key[KEY_BYTES], struct config_report *report);
/* At boot: makes the secret key if there is none, finds the seed, and fills /etc/supervisor. */
bool seed_configure(int disk);
/* The profile UNJOINED, which a held node runs too. */
bool seed_put_profile(void);

#endif
