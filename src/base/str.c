#include "src/base/str.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/affix.h"

bool str_is_among(const char *text, const char *const *list, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (strcmp(text, list[i]) == 0)
			return true;
	return false;
}

const char *str_line_after(const char *text, const char *key)
{
	while (text && !starts_with(text, key))
		if ((text = strchr(text, '\n')))
			text++;
	return text ? text + strlen(key) : nullptr;
}

uint64_t str_number_after(const char *text, const char *key)
{
	const char *number = str_line_after(text, key);

	return number ? strtoull(number, nullptr, 10) : 0;
}

void str_append(char *text, size_t bytes, const char *format, ...)
{
	const size_t used = strlen(text);
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(text + used, bytes - used, format, arguments);
	va_end(arguments);
}
