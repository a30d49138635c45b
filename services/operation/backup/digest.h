/* Tells the service when the settings need a new backup. */
#ifndef SUPERVISOR_SERVICES_BACKUP_DIGEST_H
#define SUPERVISOR_SERVICES_BACKUP_DIGEST_H

#include <stdint.h>

/* Of what save_settings() saves, except for the certificates that a new cluster can get again. */
uint64_t digest_of_settings(void);

#endif
