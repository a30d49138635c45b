#include "src/syntax/values.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#define DAY_MS (24u * 60 * 60 * 1000)

static bool digit(char c)
{
	return c >= '0' && c <= '9';
}

/* Reads digits at the start of text; the number of bytes read, 0 if there are none, leading zeros
 * or too many. */
static size_t digits(const char *text, uint64_t *out)
{
	size_t length = 0;
	uint64_t value = 0;
	while (digit(text[length])) {
		uint64_t next = (uint64_t)(text[length] - '0');
		if (value > (UINT64_MAX - next) / 10)
			return 0;
		value = value * 10 + next;
		length++;
	}
	if (length > 1 && text[0] == '0')
		return 0;
	*out = value;
	return length;
}

bool value_duration(const struct place *place, const char *text, uint32_t *ms)
{
	static const struct {
		const char *name;
		uint32_t ms;
	} unit[] = {{"ms", 1}, {"s", 1000}, {"m", 60 * 1000}, {"h", 60 * 60 * 1000}};

	if (strcmp(text, "none") == 0) {
		*ms = 0;
		return true;
	}
	uint64_t count = 0;
	size_t length = digits(text, &count);
	for (size_t i = 0; length > 0 && i < sizeof(unit) / sizeof(unit[0]); i++) {
		if (strcmp(text + length, unit[i].name) != 0)
			continue;
		if (count == 0)
			return place_expected(place, text, "a duration above 0, or none");
		if (count > DAY_MS / unit[i].ms)
			return place_expected(place, text, "a duration of at most 24h");
		*ms = (uint32_t)count * unit[i].ms;
		return true;
	}
	return place_expected(place, text, "a duration such as 500ms, 5s, 2m, 1h, or none");
}

/* "K", "kB", "KiB" and so on: by how many bits it shifts. -1: no unit of size. */
static int size_shift(const char *unit)
{
	static const char prefixes[] = "KMGT";
	const char *prefix = *unit ? strchr(prefixes, toupper((unsigned char)*unit)) : NULL;

	unit += prefix != NULL;
	if (*unit && strcasecmp(unit, "B") != 0 && !(prefix && strcasecmp(unit, "iB") == 0))
		return -1;
	return prefix ? 10 * (int)(prefix - prefixes + 1) : 0;
}

/* Two decimals at most: 1.500M is 1500M to half of the world. */
bool value_size(const struct place *place, const char *text, uint64_t *bytes)
{
	uint64_t count = 0, hundredths = 0;
	const size_t length = digits(text, &count);
	const char *unit = text + length;
	const bool fraction = unit[0] == '.' && digit(unit[1]);

	if (fraction) {
		hundredths = 10 * (uint64_t)(unit[1] - '0');
		unit += 2;
		hundredths += digit(*unit) ? (uint64_t)(*unit++ - '0') : 0;
	}
	const int shift = size_shift(unit + strspn(unit, " \t"));
	if (length == 0 || shift < 0 || (fraction && shift == 0) || count > UINT64_MAX >> shift)
		return place_expected(place, text, "a size such as 64K, 1M, 2G%s",
				      length > 0 && strpbrk(text, ".,") ? ", 1.5G, 1.25G" : "");
	*bytes = (count << shift) + (hundredths << shift) / 100;
	return true;
}

bool number_in(const char *text, int64_t least, int64_t most, int64_t *out)
{
	bool minus = least < 0 && text[0] == '-';
	uint64_t count = 0;
	size_t length = digits(text + minus, &count);
	if (length == 0 || text[length + minus] || count > INT64_MAX)
		return false;
	int64_t value = minus ? -(int64_t)count : (int64_t)count;
	if (value < least || value > most)
		return false;
	*out = value;
	return true;
}

bool value_number(const struct place *place, const char *text, int64_t least, int64_t most,
		  int64_t *out)
{
	return number_in(text, least, most, out) ||
	       place_expected(place, text, "a number from %lld to %lld", (long long)least,
			      (long long)most);
}

bool word_is_no(const char *text)
{
	return strcasecmp(text, "no") == 0 || strcasecmp(text, "false") == 0 ||
	       strcasecmp(text, "off") == 0;
}

bool value_bool(const struct place *place, const char *text, bool *out)
{
	const bool yes = strcasecmp(text, "yes") == 0 || strcasecmp(text, "true") == 0 ||
			 strcasecmp(text, "on") == 0;
	if (!yes && !word_is_no(text))
		return place_expected(place, text, "yes or no");
	*out = yes;
	return true;
}

bool value_octal(const struct place *place, const char *text, mode_t *out)
{
	mode_t value = 0;
	size_t length = 0;
	for (; text[length] >= '0' && text[length] <= '7' && length < 5; length++)
		value = value * 8 + (mode_t)(text[length] - '0');
	if (text[0] != '0' || text[length] || length < 3 || length > 4)
		return place_expected(place, text, "octal digits such as 022");
	*out = value;
	return true;
}

bool is_name(const char *text)
{
	const size_t length = strspn(text, SMALL_ALPHANUMERIC ".-");

	return length > 0 && length < NAME_BYTES && !text[length] && !strchr(".-", text[0]);
}

bool value_name(const struct place *place, const char *text, char out[NAME_BYTES])
{
	if (!is_name(text))
		return place_expected(
			place, text,
			"a name of at most %d of a-z 0-9 . -, the first a letter or digit",
			NAME_BYTES - 1);
	memset(out, 0, NAME_BYTES); /* to its end: it travels whole */
	memcpy(out, text, strlen(text) + 1);
	return true;
}

/* An address that a host can have: not the unspecified one, not multicast or reserved. */
static bool ipv4(const char *text, struct in_addr *out)
{
	struct in_addr address;
	if (inet_pton(AF_INET, text, &address) != 1)
		return false;
	uint32_t host = ntohl(address.s_addr);
	if (host == 0 || host >= 0xe0000000u)
		return false;
	*out = address;
	return true;
}

bool value_ipv4(const struct place *place, const char *text, struct in_addr *out)
{
	return ipv4(text, out) || place_expected(place, text, "an IPv4 address of a host");
}

/* Parts ADDRESS/LENGTH. */
static bool part_prefix(const char *text, char *address, size_t bytes, uint8_t most,
			uint8_t *prefix_length)
{
	const char *slash = strchr(text, '/');
	uint64_t length = 0;

	if (!slash || (size_t)(slash - text) >= bytes)
		return false;
	memcpy(address, text, (size_t)(slash - text));
	address[slash - text] = 0;
	size_t used = digits(slash + 1, &length);
	if (used == 0 || slash[1 + used] != 0 || length < 1 || length > most)
		return false;
	*prefix_length = (uint8_t)length;
	return true;
}

bool value_prefix(const struct place *place, const char *text, struct ipv4_prefix *out)
{
	char address[INET_ADDRSTRLEN];
	struct ipv4_prefix prefix;

	if (!part_prefix(text, address, sizeof(address), 32, &prefix.length) ||
	    !ipv4(address, &prefix.address))
		return place_expected(place, text,
				      "an IPv4 address with its prefix length such as 10.0.0.1/24");
	*out = prefix;
	return true;
}

bool value_prefix6(const struct place *place, const char *text, struct ipv6_prefix *out)
{
	char address[INET6_ADDRSTRLEN];
	struct ipv6_prefix prefix;

	if (!part_prefix(text, address, sizeof(address), 128, &prefix.length) ||
	    inet_pton(AF_INET6, address, &prefix.address) != 1 ||
	    IN6_IS_ADDR_UNSPECIFIED(&prefix.address) || IN6_IS_ADDR_MULTICAST(&prefix.address) ||
	    IN6_IS_ADDR_LOOPBACK(&prefix.address) || IN6_IS_ADDR_LINKLOCAL(&prefix.address) ||
	    IN6_IS_ADDR_V4MAPPED(&prefix.address))
		return place_expected(
			place, text,
			"an IPv6 address with its prefix length such as 2001:db8::1/64");
	*out = prefix;
	return true;
}

bool value_network(const struct place *place, const char *text)
{
	static const struct {
		int family;
		uint8_t most;
	} kinds[] = {{AF_INET, 32}, {AF_INET6, 128}};
	char address[INET6_ADDRSTRLEN];
	struct in6_addr binary; /* room for either */
	uint8_t length;

	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
		const bool parted =
			part_prefix(text, address, sizeof(address), kinds[i].most, &length);
		if (inet_pton(kinds[i].family, parted ? address : text, &binary) == 1)
			return true;
	}
	return place_expected(place, text, "addresses or networks such as 192.0.2.0/24");
}

bool value_network4(const struct place *place, const char *text)
{
	return strchr(text, ':') ? place_expected(place, text, "an IPv4 address or network")
				 : value_network(place, text);
}

bool value_key(const struct place *place, const char *text, uint8_t out[KEY_BYTES])
{
	uint8_t key[KEY_BYTES];
	size_t length = 0;
	bool good = sodium_base642bin(key, sizeof(key), text, strlen(text), NULL, &length, NULL,
				      sodium_base64_VARIANT_ORIGINAL) == 0 &&
		    length == sizeof(key) && !sodium_is_zero(key, sizeof(key));
	if (good)
		memcpy(out, key, sizeof(key));
	sodium_memzero(key, sizeof(key));
	/* What was found is not shown: it may be most of a secret. */
	return good ||
	       place_wrong(place,
			   "found no such key, expected %d bytes in base64 (supervisor keygen)",
			   KEY_BYTES);
}

bool value_path(const struct place *place, const char *text)
{
	bool good = text[0] == '/';
	for (const char *part = text; good && *part;) {
		const char *end = strchr(part + 1, '/');
		size_t length = end ? (size_t)(end - part - 1) : strlen(part + 1);
		bool dots = (length == 1 && part[1] == '.') ||
			    (length == 2 && part[1] == '.' && part[2] == '.');
		bool only_root = text[1] == 0;
		good = (length > 0 || only_root) && !dots;
		part += 1 + length;
	}
	return good || place_expected(place, text, "an absolute path without //, . and ..");
}

bool paths_cover(const struct words *paths, const char *path)
{
	for (size_t i = 0; i < paths->count; i++) {
		const size_t length = strlen(paths->word[i]);
		if (length > 0 && strncmp(path, paths->word[i], length) == 0 &&
		    (!path[length] || path[length] == '/' || path[length - 1] == '/'))
			return true;
	}
	return false;
}

bool path_is_local(const char *path)
{
	static const char *const below[] = {"/dev/", "/etc/", "/proc/", "/run/",
					    "/sys/", "/tmp/", "/var/"};
	for (size_t i = 0; i < sizeof(below) / sizeof(below[0]); i++)
		if (strncmp(path, below[i], strlen(below[i])) == 0)
			return true;
	return false;
}

bool value_local_path(const struct place *place, const char *text)
{
	return value_path(place, text) &&
	       (path_is_local(text) ||
		place_expected(place, text,
			       "a path below /dev, /etc, /proc, /run, /sys, /tmp or /var"));
}

bool value_disk(const struct place *place, const char *text)
{
	if (strncmp(text, "serial:", 7) == 0) {
		size_t length = strspn(text + 7, ALPHANUMERIC "._-");
		/* 20 bytes: what virtio-blk holds (virtio 1.2, 5.2.6.1 VIRTIO_BLK_ID_BYTES). */
		if (length > 0 && length <= 20 && text[7 + length] == 0)
			return true;
	} else if (strncmp(text, "partition:", 10) == 0) {
		size_t length = strspn(text + 10, ALPHANUMERIC "._-");
		if (length > 0 && length <= 36 && text[10 + length] == 0) /* a name in a GPT */
			return true;
	} else if (strncmp(text, "/dev/", 5) == 0 && !strpbrk(text, " \t\"")) {
		return value_path(place, text);
	}
	return place_expected(place, text, "/dev/PATH, serial:NAME or partition:NAME");
}

static size_t least_of(size_t a, size_t b, size_t c)
{
	size_t least = a < b ? a : b;
	return least < c ? least : c;
}

#define NEAREST_BYTES 64

/* How many letters are missing, too many, others, or changed places with the next. */
static size_t distance(const char *a, const char *b)
{
	size_t rows[3][NEAREST_BYTES + 1], columns = strlen(b);
	size_t *before = rows[0], *above = rows[1], *row = rows[2];
	for (size_t j = 0; j <= columns; j++)
		row[j] = j;
	for (size_t i = 1; a[i - 1]; i++) {
		size_t *free_row = before;
		before = above;
		above = row;
		row = free_row;
		row[0] = i;
		for (size_t j = 1; j <= columns; j++) {
			row[j] = least_of(above[j] + 1, row[j - 1] + 1,
					  above[j - 1] + (a[i - 1] != b[j - 1]));
			if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
				row[j] = least_of(row[j], before[j - 2] + 1, row[j]);
		}
	}
	return row[columns];
}

const char *nearest(const char *text, const char *(*candidate)(size_t index, const void *context),
		    const void *context)
{
	const char *best = NULL, *name;
	size_t best_distance = 4;
	if (strlen(text) > NEAREST_BYTES)
		return NULL;
	for (size_t i = 0; (name = candidate(i, context)); i++) {
		if (strlen(name) > NEAREST_BYTES)
			continue;
		size_t d = distance(text, name);
		if (d < best_distance && d * 2 < strlen(text)) {
			best = name;
			best_distance = d;
		}
	}
	return best;
}

bool value_site_path(const struct place *place, const char *text)
{
	return value_path(place, text) &&
	       (!strpbrk(text, "\"\\") || place_expected(place, text, "no \" and no \\ in it"));
}

const char *refused_name_instead(const struct refused_name *table, const char *name, size_t length)
{
	while (table->name &&
	       (strlen(table->name) != length || strncasecmp(table->name, name, length) != 0))
		table++;
	return table->instead;
}

bool value_secret(const struct place *place, const char *value, char *out, size_t bytes)
{
	const size_t length = strlen(value);
	const bool quoted = length > 2 && strchr("\"'", *value) && value[length - 1] == *value;
	size_t used = 0;

	if (length >= bytes)
		return place_wrong(place, "found more than %zu bytes", bytes - 1);
	for (size_t i = quoted; i < length - quoted; i++) {
		if (quoted && *value == '"' && value[i] == '\\' && i + 2 < length)
			i++;
		out[used++] = value[i];
	}
	out[used] = '\0';
	return true;
}
