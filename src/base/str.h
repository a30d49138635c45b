/* What <string.h> lacks. Nothing here allocates. */
#ifndef SUPERVISOR_BASE_STR_H
#define SUPERVISOR_BASE_STR_H

#include <stddef.h>
#include <stdint.h>

/* Whether an array of strings has this one. */
#define STR_IS_IN(text, array) str_is_among((text), (array), sizeof(array) / sizeof(*(array)))
[[nodiscard]] bool str_is_among(const char *text, const char *const *list, size_t count);
/* What follows `key` in the first line that begins with it. NULL: there is none. */
[[nodiscard]] const char *str_line_after(const char *text, const char *key);
/* The decimal number there, as in a file of /proc or of a cgroup. 0: there is none. */
[[nodiscard]] uint64_t str_number_after(const char *text, const char *key);
/* Prints behind the string in `text`, as much as fits. */
[[gnu::format(printf, 3, 4)]] void str_append(char *text, size_t bytes, const char *format, ...);

#endif
