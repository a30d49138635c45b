#include "src/syntax/host.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "src/base/utf8.h"
#include "src/syntax/values.h"

#define LABEL_MAX 63

/* RFC 3492, section 5. */
#define BASE	     36u
#define T_MIN	     1u
#define T_MAX	     26u
#define SKEW	     38u
#define DAMP	     700u
#define INITIAL_BIAS 72u
#define INITIAL_N    128u

struct output {
	char *text;
	size_t used; /* past HOST_BYTES: it did not fit */
};

static void put(struct output *out, char c)
{
	if (out->used < HOST_BYTES)
		out->text[out->used] = c;
	out->used++;
}

static char lower(char c)
{
	return c >= 'A' && c <= 'Z' ? (char)(c + ('a' - 'A')) : c;
}

static uint32_t adapt(uint32_t delta, uint32_t points, bool first)
{
	uint32_t k = 0;

	delta = first ? delta / DAMP : delta / 2;
	delta += delta / points;
	for (; delta > (BASE - T_MIN) * T_MAX / 2; k += BASE)
		delta /= BASE - T_MIN;
	return k + (BASE - T_MIN + 1) * delta / (delta + SKEW);
}

/* A delta as a number of variable length. */
static void put_delta(struct output *out, uint32_t delta, uint32_t bias)
{
	for (uint32_t k = BASE;; k += BASE) {
		uint32_t t = k <= bias ? T_MIN : k >= bias + T_MAX ? T_MAX : k - bias;
		uint32_t digit = delta < t ? delta : t + (delta - t) % (BASE - t);

		put(out, (char)(digit < 26 ? 'a' + digit : '0' + digit - 26));
		if (delta < t)
			return;
		delta = (delta - t) / (BASE - t);
	}
}

/*
 * The letters that browsers send as they are, or as the small letter `to_small` further on (UTS 46).
 * With PAIRS capital and small letters take turns. Other characters would need Unicode's tables.
 */
#define PAIRS 1
static const struct {
	uint32_t first, last;
	int to_small;
} letters[] = {
	{0x0001, 0x007f, 0}, /* ASCII, which is_host() judges */
	{0x00c0, 0x00d6, 32},	 {0x00d8, 0x00de, 32},	  {0x00df, 0x00f6, 0},
	{0x00f8, 0x00ff, 0},	 {0x0100, 0x012f, PAIRS}, {0x0131, 0x0131, 0},
	{0x0134, 0x0137, PAIRS}, {0x0139, 0x013e, PAIRS}, {0x0141, 0x0148, PAIRS},
	{0x014a, 0x0177, PAIRS}, {0x0179, 0x017e, PAIRS}, {0x01a0, 0x01a1, PAIRS},
	{0x01af, 0x01b0, PAIRS}, {0x0218, 0x021b, PAIRS}, {0x1ea0, 0x1ef9, PAIRS}, /* Latin */
	{0x0391, 0x03a1, 32},	 {0x03a3, 0x03a9, 32},	  {0x03ac, 0x03ce, 0},	   /* Greek */
	{0x0400, 0x040f, 80},	 {0x0410, 0x042f, 32},	  {0x0430, 0x045f, 0},
	{0x0490, 0x04bf, PAIRS},					       /* Cyrillic */
	{0x05d0, 0x05ea, 0},						       /* Hebrew */
	{0x0621, 0x063a, 0},	 {0x0641, 0x064a, 0},			       /* Arabic */
	{0x3041, 0x3096, 0},	 {0x30a1, 0x30fa, 0},	  {0x30fc, 0x30fc, 0}, /* kana */
	{0x4e00, 0x9fa5, 0},						       /* Han */
	{0xac00, 0xd7a3, 0},						       /* Hangul */
};

/* 0: it is none of those. */
static uint32_t small_letter(uint32_t point)
{
	for (size_t i = 0; i < sizeof(letters) / sizeof(letters[0]); i++) {
		if (point < letters[i].first || point > letters[i].last)
			continue;
		if (letters[i].to_small == PAIRS)
			return letters[i].first + ((point - letters[i].first) | 1);
		return point + (uint32_t)letters[i].to_small;
	}
	return 0;
}

/* The label's characters, small; false if there are too many, or one that is no known letter. */
static bool decode(const char *label, size_t size, uint32_t point[LABEL_MAX], size_t *count)
{
	*count = 0;
	for (size_t at = 0, length; at < size; at += length) {
		const unsigned char *b = (const unsigned char *)label + at;

		length = utf8_length(label + at);
		if (length == 0 || *count == LABEL_MAX)
			return false;
		uint32_t value = length == 1 ? b[0] : b[0] & (0x7Fu >> length);
		for (size_t i = 1; i < length; i++)
			value = value << 6 | (b[i] & 0x3Fu);
		point[*count] = small_letter(value);
		if (point[(*count)++] == 0)
			return false;
	}
	return true;
}

static bool put_label(struct output *out, const char *label, size_t size)
{
	uint32_t point[LABEL_MAX], n = INITIAL_N, delta = 0, bias = INITIAL_BIAS;
	size_t count, basic = 0;

	if (!decode(label, size, point, &count))
		return false;
	for (size_t i = 0; i < count; i++)
		basic += point[i] < INITIAL_N;
	for (size_t i = 0; basic < count && i < 4; i++)
		put(out, "xn--"[i]);
	for (size_t i = 0; i < count; i++)
		if (point[i] < INITIAL_N)
			put(out, lower((char)point[i]));
	if (basic == count)
		return true;
	if (basic > 0)
		put(out, '-');
	for (size_t done = basic; done < count; delta++, n++) {
		uint32_t next = UINT32_MAX;

		for (size_t i = 0; i < count; i++)
			if (point[i] >= n && point[i] < next)
				next = point[i];
		/* 63 characters below 2^21: no sum outgrows 32 bits. */
		delta += (next - n) * (uint32_t)(done + 1);
		n = next;
		for (size_t i = 0; i < count; i++) {
			delta += point[i] < n;
			if (point[i] != n)
				continue;
			put_delta(out, delta, bias);
			bias = adapt(delta, (uint32_t)done + 1, done == basic);
			delta = 0;
			done++;
		}
	}
	return true;
}

/* The ASCII form of a name in UTF-8 (RFC 3492) without its final dot; false if there is none. */
static bool host_to_ascii(const char *text, char out[HOST_BYTES])
{
	struct output output = {out, 0};

	for (;; text++) {
		size_t size = strcspn(text, ".");

		if (!put_label(&output, text, size))
			return false;
		text += size;
		if (!text[0] || !text[1])
			break;
		put(&output, '.');
	}
	put(&output, 0);
	return output.used <= HOST_BYTES;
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
	size_t plain = 0;

	if (host_normalize(text, out))
		return true;
	while (text[plain] && (unsigned char)text[plain] < 0x80)
		plain++;
	return place_expected(place, text,
			      "a host name: at most 253 letters, digits, hyphens and dots%s",
			      text[plain] ? "; write this one in its ASCII form, xn--…" : "");
}
