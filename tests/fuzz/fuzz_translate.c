/* A client's packets to the database relay: each stays within its room, and names its new size. */
#include <stdlib.h>
#include <string.h>

#include "services/sites/database/accounts/translate.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *names[] = {"a", "shop"};
	struct translation t = {.site = "a.example",
				.main_user = "a_example",
				.main_password = "secret",
				.latin1 = true,
				.users = {names, 2},
				.private_databases = {names, 2}};

	for (size_t bytes = 0;
	     size >= PACKET_HEADER && (bytes = translate_packet_bytes(data)) <= size;
	     data += bytes, size -= bytes) {
		uint8_t *packet = malloc(bytes + TRANSLATE_GROWTH);
		if (!packet)
			abort();
		memcpy(packet, data, bytes);
		const size_t now = translate_packet(&t, packet);
		if (now < bytes || now != translate_packet_bytes(packet) ||
		    (now == bytes && memcmp(packet, data, bytes) != 0))
			abort();
		translate_greeting(&t, packet);
		free(packet);
	}
	return 0;
}
