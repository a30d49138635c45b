/* The same bytes as a name server's response, and as uacme's messages. */
#include <stdint.h>
#include <stdlib.h>

#include "services/web/certificates/renewal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *name[] = {(char[]){"a.example"}, (char[]){"www.b.example"}};
	const struct words names = {.word = name, .count = 2};
	struct reach_addresses found = {0};
	struct response response = {0};
	time_t start, end;

	reach_parse(data, size, &found);
	response_add(&response, (const char *)data, size);
	response_window(&response, &start, &end);
	const struct refusal refusal = response_refusal(&response, &names, DAY_S);
	if (found.count > REACH_ADDRESSES_MAX || refusal.retry < 0 || refusal.retry > 9 * DAY_S ||
	    ((refusal.scope == REFUSAL_NAME || refusal.scope == REFUSAL_DOMAIN) && !refusal.name))
		abort();
	return 0;
}
