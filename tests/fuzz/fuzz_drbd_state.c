/* Lines of drbdsetup's events2: text from a program of this machine. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "services/storage/drbd/state.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct drbd_state state = {0};
	const char *text = (const char *)data;

	while (size > 0) {
		const char *newline = memchr(text, '\n', size);
		size_t length = newline ? (size_t)(newline - text) : size;
		drbd_state_line(&state, text, length);
		if (strlen(state.disk) >= DRBD_WORD_BYTES || strlen(state.role) >= DRBD_WORD_BYTES)
			abort();
		length += newline != NULL;
		text += length;
		size -= length;
	}
	return 0;
}
