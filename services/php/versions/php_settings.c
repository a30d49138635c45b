#include "services/php/versions/php_settings.h"

#include <string.h>

#include "src/syntax/lines.h"
#include "src/syntax/values.h"

/* The settings of all versions, one version after the other. */
static const char *name_at(size_t index, const void *context)
{
	const struct php_version *version = NULL;

	(void)context;
	for (size_t i = 0; (version = php_version_at(i)); i++) {
		if (index < version->settings.count)
			return version->settings.word[index];
		index -= version->settings.count;
	}
	return NULL;
}

static bool any_begins_with(const char *text, size_t length)
{
	const char *name = NULL;

	for (size_t i = 0; (name = name_at(i, NULL)); i++)
		if (strncmp(name, text, length) == 0)
			return true;
	return false;
}

/* Of an extension that the image has besides: "imagick.progress_monitor". */
static bool is_foreign(const char *name)
{
	const char *dot = strchr(name, '.');

	return dot && !any_begins_with(name, (size_t)(dot - name) + 1);
}

bool php_setting_known(const char *name, const char **hint)
{
	if (any_begins_with(name, strlen(name) + 1))
		return true;
	*hint = nearest(name, name_at, NULL);
	return !*hint && is_foreign(name);
}

bool php_setting_fits(const char *name, const struct php_version *version)
{
	return words_have(&version->settings, name) || is_foreign(name);
}
