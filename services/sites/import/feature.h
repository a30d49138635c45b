/* Translates systemd units: `supervisor import`. */
#ifndef SUPERVISOR_SERVICES_IMPORT_FEATURE_H
#define SUPERVISOR_SERVICES_IMPORT_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature import_feature;

int cmd_import(int argc, char **argv);

#endif
