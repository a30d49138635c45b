#include "services/node/balancer/header.h"

#include <arpa/inet.h>
#include <string.h>
#include <sys/param.h>

#include "src/base/bytes.h"
#include "src/syntax/values.h"

#define SIGNATURE "\r\n\r\n\0\r\nQUIT\n"

enum { COMMAND_AT = 12, FAMILY_AT, LENGTH_AT, ADDRESSES_AT = 16 };
enum { LOCAL = 0x20, PROXY = 0x21 };
enum { UNSPECIFIED = 0, TCP4 = 0x11, TCP6 = 0x21 };

static const struct in6_addr mapped = {.s6_addr = {[10] = 0xff, [11] = 0xff}};

/* "PROXY TCP4 SOURCE TARGET SOURCE-PORT TARGET-PORT\r\n" */
static size_t parse_line(const char *bytes, size_t size, struct in6_addr *address, uint16_t *port)
{
	const char *end = memmem(bytes, MIN(size, PROXY_LINE_BYTES), "\r\n", 2);
	char line[PROXY_LINE_BYTES] = "", *rest = line, *word[6];
	struct in6_addr source = mapped;
	int64_t number = 0;

	if (!end)
		return 0;
	const size_t length = (size_t)(end - bytes);
	memcpy(line, bytes, length);
	for (size_t i = 0; i < 6; i++)
		word[i] = strsep(&rest, " ");
	if (strcmp(word[0], "PROXY") != 0 || !word[1])
		return 0;
	if (strcmp(word[1], "UNKNOWN") == 0)
		return length + 2;
	const bool ipv4 = strcmp(word[1], "TCP4") == 0;
	if ((!ipv4 && strcmp(word[1], "TCP6") != 0) || !word[5] || rest ||
	    inet_pton(ipv4 ? AF_INET : AF_INET6, word[2], source.s6_addr + (ipv4 ? 12 : 0)) != 1 ||
	    !number_in(word[4], 0, UINT16_MAX, &number))
		return 0;
	*address = source;
	*port = (uint16_t)number;
	return length + 2;
}

/* After the fixed part come both addresses, both ports, and options. */
static size_t parse_binary(const uint8_t *bytes, size_t size, struct in6_addr *address,
			   uint16_t *port)
{
	const size_t length = ADDRESSES_AT + (size_t)get16(bytes + LENGTH_AT);
	const uint8_t command = bytes[COMMAND_AT], family = bytes[FAMILY_AT];
	const size_t each = family == TCP4 ? 4 : 16;

	if (length > size || (command != LOCAL && command != PROXY))
		return 0;
	if (command == LOCAL || family == UNSPECIFIED)
		return length;
	if ((family != TCP4 && family != TCP6) || length < ADDRESSES_AT + 2 * (each + 2))
		return 0;
	*address = mapped;
	memcpy(address->s6_addr + 16 - each, bytes + ADDRESSES_AT, each);
	*port = get16(bytes + ADDRESSES_AT + 2 * each);
	return length;
}

size_t proxy_header_parse(const void *bytes, size_t size, struct in6_addr *address, uint16_t *port)
{
	return size >= ADDRESSES_AT && memcmp(bytes, SIGNATURE, sizeof(SIGNATURE) - 1) == 0
		       ? parse_binary(bytes, size, address, port)
		       : parse_line(bytes, size, address, port);
}
