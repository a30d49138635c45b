#include "src/base/option.h"

#include <string.h>

bool option_value(char **argv, int *at, const char *name, const char **value)
{
	const size_t length = strlen(name);
	const char *word = argv[*at], *next = argv[*at + 1];

	if (strncmp(word, name, length) != 0 || (word[length] && word[length] != '='))
		return false;
	if (!word[length] && (!next || strncmp(next, "--", 2) == 0))
		return false;
	*value = word[length] ? word + length + 1 : next;
	*at += !word[length];
	return true;
}
