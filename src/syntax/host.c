#include "src/syntax/host.h"

#include <ctype.h>
#include <idn2.h>
#include <stdio.h>
#include <string.h>

#define LABEL_MAX 63

static bool is_ascii(const char *text)
{
	while (*text && isascii(*text))
		text++;
	return !*text;
}

/* Returns how many there were. */
static size_t replace_all(char *text, char from, char to)
{
	size_t count = 0;

	for (; (text = strchr(text, from)); count++)
		*text = to;
	return count;
}

/*
 * UTS 46, as browsers apply it. Stored cluster files may break two rules of libidn2:
 *
 * - Where a hyphen may be ("ab--ü"). So libidn2 sees underscores instead, which Punycode copies.
 * - Which letters may share a label with right-to-left ones. The transitional form has no such
 *   rule, and differs only in "ß" and "ς".
 *
 * "ẞ" is refused: libidn2's table makes it "ss", and newer ones "ß". That could be another site.
 */
static bool encode(char *label, char *out, size_t bytes)
{
	const size_t hyphens = replace_all(label, '-', '_');
	uint8_t *ascii = nullptr;
	int result = idn2_lookup_u8((uint8_t *)label, &ascii, IDN2_NONTRANSITIONAL);

	if (result == IDN2_BIDI && !strstr(label, "ß") && !strstr(label, "ς"))
		result = idn2_lookup_u8((uint8_t *)label, &ascii, IDN2_TRANSITIONAL);
	const bool fits = result == IDN2_OK && !strstr(label, "ẞ") &&
			  (size_t)snprintf(out, bytes, "%s", ascii) < bytes;
	idn2_free(ascii);
	return fits && replace_all(out, '_', '-') == hyphens;
}

/* In small letters, and without a final dot. An ASCII label never goes through libidn2. */
static bool host_to_ascii(const char *text, char out[HOST_BYTES])
{
	char label[4 * HOST_BYTES], ascii[HOST_BYTES];

	for (size_t used = 0;; text++) {
		const size_t size = strcspn(text, ".");

		if (size >= sizeof(label))
			return false;
		for (size_t i = 0; i < size; i++)
			label[i] = (char)tolower((unsigned char)text[i]);
		label[size] = '\0';
		text += size;
		const bool is_plain = is_ascii(label), is_last = !text[0] || !text[1];
		if (!is_plain && !encode(label, ascii, sizeof(ascii)))
			return false;
		used += (size_t)snprintf(out + used, HOST_BYTES - used, "%s%s",
					 is_plain ? label : ascii, is_last ? "" : ".");
		if (used >= HOST_BYTES || is_last)
			return used < HOST_BYTES;
	}
}

/* Labels of letters, digits and inner hyphens. */
static bool is_host(const char *text)
{
	size_t label = 0;

	for (size_t i = 0;; i++) {
		char c = text[i];

		if (c == '.' || c == 0) {
			if (label == 0 || label > LABEL_MAX || text[i - 1] == '-')
				return false;
			if (c == 0)
				return i < HOST_BYTES;
			label = 0;
			continue;
		}
		if (!(c >= 'a' && c <= 'z') && !(c >= '0' && c <= '9') && (c != '-' || label == 0))
			return false;
		label++;
	}
}

bool host_normalize(const char *text, char out[HOST_BYTES])
{
	return host_to_ascii(text, out) && is_host(out);
}

bool value_host(const struct place *place, const char *text, char out[HOST_BYTES])
{
	if (host_normalize(text, out))
		return true;
	return place_expected(place, text,
			      "a host name: at most 253 letters, digits, hyphens and dots%s",
			      is_ascii(text) ? "" : "; write this one in its ASCII form, xn--…");
}
