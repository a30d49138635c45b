/* A site with `htaccess = yes` has an Apache before its PHP. README.md shows the path of a request. */
#ifndef SUPERVISOR_SERVICES_APACHE_FEATURE_H
#define SUPERVISOR_SERVICES_APACHE_FEATURE_H

#include "src/feature/feature.h"
#include "src/site/site.h"

#define APACHE_PART "apache" /* of the image: image/roles/php.apache */

extern const struct feature apache_feature;

bool site_has_apache(const struct cluster_share *site);

#endif
