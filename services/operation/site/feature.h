/* `supervisor site`: lists the sites, and edits their sections of the cluster file. */
#ifndef SUPERVISOR_SERVICES_SITE_FEATURE_H
#define SUPERVISOR_SERVICES_SITE_FEATURE_H

#include "src/feature/feature.h"

extern const struct feature site_feature;

int cmd_site(int argc, char **argv);

#endif
