/* Prefixes and suffixes of strings. */
#ifndef SUPERVISOR_BASE_AFFIX_H
#define SUPERVISOR_BASE_AFFIX_H

#include <string.h>

[[nodiscard]] static inline bool starts_with(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* The suffix alone does not count: ".service" names no service. */
[[nodiscard]] static inline bool ends_with(const char *text, const char *suffix)
{
	const size_t length = strlen(text), wanted = strlen(suffix);

	return length > wanted && strcmp(text + length - wanted, suffix) == 0;
}

#endif
