/* The PHP versions of the php image. Each is a file of image/php, which is compiled in. */
#ifndef SUPERVISOR_SERVICES_VERSIONS_VERSION_H
#define SUPERVISOR_SERVICES_VERSIONS_VERSION_H

#include <stddef.h>

#include "src/syntax/values.h"

struct php_version {
	const char *number;	  /* the file's name */
	const char *support_ends; /* upstream, as YYYY-MM-DD */
	bool is_default;	  /* for a cluster file that names no version */
	struct words optional;	  /* extensions for `php-extensions` */
	struct words settings;	  /* the names that php.ini may have */
};

/* NULL after the last one. */
const struct php_version *php_version_at(size_t index);
const struct php_version *php_version_default(void);

#endif
