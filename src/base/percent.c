#include "src/base/percent.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

char *percent_encode(const char *text, char *word, size_t bytes)
{
	size_t used = 0;

	for (; *text && used + PERCENT_BYTES(1) <= bytes; text++) {
		const unsigned char byte = (unsigned char)*text;
		if (isalnum(byte) || strchr("/._-+,:=@", byte))
			word[used++] = *text;
		else
			used += (size_t)snprintf(word + used, bytes - used, "%%%02X", byte);
	}
	word[used] = '\0';
	return word;
}

bool percent_decode(const char *word, char *text, size_t bytes)
{
	for (size_t used = 0; used < bytes; used++, word++) {
		text[used] = *word;
		if (!*word)
			return true;
		if (*word != '%')
			continue;
		if (!isxdigit((unsigned char)word[1]) || !isxdigit((unsigned char)word[2]))
			return false;
		text[used] = (char)strtol((char[]){word[1], word[2], '\0'}, NULL, 16);
		if (!text[used])
			return false;
		word += 2;
	}
	return false;
}
