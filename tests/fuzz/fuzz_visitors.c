/* Any bytes as a packet of a visitor and as a list of another web node: what is read of them stays
 * inside, and can be sent on. */
#include <assert.h>

#include "services/node/address/visitor.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct visitor_message message;
	uint8_t bytes[VISITOR_MESSAGE_BYTES];
	struct visitor visitor;

	if (visitor_read_packet(data, size, &visitor))
		assert(visitor_write_probe(&visitor, bytes) <= VISITOR_PROBE_BYTES);
	if (!visitor_read_message(data, size, &message))
		return 0;
	assert(message.count <= VISITOR_LIST_MAX);
	assert(visitor_write_message(&message, bytes) == size);
	for (size_t i = 0; i < message.count; i++)
		assert(visitor_write_probe(&message.visitor[i], bytes) <= VISITOR_PROBE_BYTES);
	return 0;
}
