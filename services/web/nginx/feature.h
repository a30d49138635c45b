/* nginx in front of lighttpd. It does TLS, compression and the page cache, and finds the site. */
#ifndef SUPERVISOR_SERVICES_NGINX_FEATURE_H
#define SUPERVISOR_SERVICES_NGINX_FEATURE_H

#include "src/clusterfile/variables.h"

/* With `client-connections`, the module stream has ports 80 and 443, and passes each connection to
 * one of these. Their sockets take no connection from the network. */
#define NGINX_INNER_HTTP  82
#define NGINX_INNER_HTTPS 83

extern const struct feature nginx_feature;
extern const struct variable nginx_variables[];

#endif
