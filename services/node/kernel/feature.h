/* Keeps the kernel's log, and turns its faults into events (docs/troubleshoot/symptoms.md). */
#ifndef SUPERVISOR_SERVICES_KERNEL_FEATURE_H
#define SUPERVISOR_SERVICES_KERNEL_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature kernel_feature;

int kernel_worker(int argc, char **argv);

#endif
