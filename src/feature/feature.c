#include "src/feature/feature.h"

#include <stdint.h>
#include <string.h>

#include "src/base/log.h"

size_t feature_offset(const struct feature *feature, enum key_scope scope)
{
	const size_t align = alignof(max_align_t);
	size_t offset = 0;

	for (const struct feature *const *before = features; *before != feature; before++)
		offset += ((*before)->keys[scope].bytes + align - 1) / align * align;
	if (offset + feature->keys[scope].bytes >
	    (scope == KEYS_SITE ? sizeof(struct site_values) : sizeof(struct key_values)))
		fatalx("the features' settings do not fit: enlarge their struct");
	return offset;
}

void *feature_settings(const struct feature *feature, enum key_scope scope, const void *settings)
{
	/* Loops over all sites ask for the same one each time. */
	static const struct feature_keys *last;
	static size_t offset;

	if (last != &feature->keys[scope]) {
		last = &feature->keys[scope];
		offset = feature_offset(feature, scope);
	}
	return (char *)(uintptr_t)settings + offset;
}

void feature_set_defaults(enum key_scope scope, void *settings)
{
	for (const struct feature *const *feature = features; *feature; feature++) {
		const struct feature_keys *keys = &(*feature)->keys[scope];
		if (keys->defaults)
			memcpy(feature_settings(*feature, scope, settings), keys->defaults,
			       keys->bytes);
	}
}

static const struct worker *find(const char *name, bool hook)
{
	for (const struct feature *const *feature = features; *feature; feature++)
		for (const struct worker *row = hook ? (*feature)->hooks : (*feature)->workers;
		     row && row->name; row++)
			if (strcmp(row->name, name) == 0)
				return row;
	return NULL;
}

const struct worker *feature_worker(const char *name)
{
	return find(name, false);
}

const struct worker *feature_hook(const char *name)
{
	return find(name, true);
}

bool worker_known(const char *name)
{
	return feature_worker(name);
}
