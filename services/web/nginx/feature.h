/* nginx in front of lighttpd. It does TLS, compression and the page cache, and finds the site. */
#ifndef SUPERVISOR_SERVICES_NGINX_FEATURE_H
#define SUPERVISOR_SERVICES_NGINX_FEATURE_H

#include "src/clusterfile/variables.h"

extern const struct feature nginx_feature;
extern const struct variable nginx_variables[];

#endif
