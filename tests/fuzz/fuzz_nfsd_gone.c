/* What the kernel says of a client, with the name that this has given itself among it. */
#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "services/nfs/nfsd/gone.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct gone_client client;
	char *text = malloc(size + 1);

	if (text == NULL)
		return 0;
	memcpy(text, data, size);
	text[size] = '\0';
	if (gone_read(text, &client))
		assert(client.silent_s < 1000000000);
	free(text);
	return 0;
}
