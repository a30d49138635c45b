/* The kernel's distributed lock manager, which OCFS2 needs. */
#ifndef SUPERVISOR_SERVICES_DLM_FEATURE_H
#define SUPERVISOR_SERVICES_DLM_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature dlm_feature;

int dlm_worker(int argc, char **argv);
int dlm_watchdog_worker(int argc, char **argv);

#endif
