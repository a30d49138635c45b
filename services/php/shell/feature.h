/* What a site had on an ordinary server: a shell with the usual tools, and its old path. */
#ifndef SUPERVISOR_SERVICES_SHELL_FEATURE_H
#define SUPERVISOR_SERVICES_SHELL_FEATURE_H

#include "src/feature/feature.h"
#include "src/site/site.h"

#define SHELL_PART     "shell"	    /* of the image: image/roles/php.shell */
#define SHELL_VARIABLE "SITE_SHELL" /* set for the workers of such a site */

extern const struct feature shell_feature;

bool site_has_shell(const struct cluster_share *site);

#endif
