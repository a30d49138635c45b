/* Suspends a site whose requests crash or hang the data nodes. */
#ifndef SUPERVISOR_SERVICES_QUARANTINE_FEATURE_H
#define SUPERVISOR_SERVICES_QUARANTINE_FEATURE_H

#include "src/cli/options.h"
#include "src/feature/feature.h"

extern const struct feature quarantine_feature;

int quarantine_worker(int argc, char **argv);
int cmd_suspend(int argc, char **argv);
int cmd_resume(int argc, char **argv);
/* Applies `suspended = yes` to the site options->argument[0]. Returns an exit code. */
int quarantine_suspend(const struct client_options *options);

#endif
