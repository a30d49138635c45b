/* What a customer's client sends by SFTP: a message that is looked at is whole, and after its path
 * was replaced it is the same with another one. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "services/sites/ssh/sftp.h"

static uint8_t bytes[SFTP_MESSAGE_BYTES];
static struct sftp_message before, after;

static void replace(size_t length)
{
	static const char path[] = "/srv/a.example/.partial/x.00000000";
	const size_t now = sftp_replace(bytes, length, path, 0x0a);

	if (now == 0)
		return;
	if (now > sizeof(bytes) || sftp_length(bytes, now) != now ||
	    !sftp_read(bytes, now, &after) || after.type != before.type || after.id != before.id ||
	    strcmp(after.text, path) != 0 || (after.type == SFTP_OPEN && after.number != 0x0a))
		abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	for (size_t length; (length = sftp_length(data, size)) > 0 && length <= size;
	     data += length, size -= length) {
		if (length > sizeof(bytes))
			return 0;
		memcpy(bytes, data, length);
		if (!sftp_read(bytes, length, &before))
			continue;
		if (before.length >= sizeof(before.text) || before.text[before.length] != '\0')
			abort();
		if (before.type != SFTP_STATUS)
			replace(length);
	}
	return 0;
}
