#include "src/syntax/mail.h"

#include <string.h>

bool mail_address_is_good(const char *text)
{
	const char *at = strchr(text, '@');

	if (!at || at == text || !at[1] || strchr(at + 1, '@') || *text == '-' ||
	    strlen(text) >= MAIL_ADDRESS_BYTES)
		return false;
	for (; *text; text++)
		if (*text <= ' ' || *text > '~' || strchr("\"\\<>()[],:;", *text))
			return false;
	return true;
}
