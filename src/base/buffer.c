#include "src/base/buffer.h"

#include <stdlib.h>
#include <string.h>

#include "src/base/log.h"

FILE *buffer_begin(struct buffer *buffer)
{
	buffer->stream = open_memstream(&buffer->next, &buffer->size);
	if (!buffer->stream)
		fatal("print into memory");
	return buffer->stream;
}

bool buffer_end(struct buffer *buffer)
{
	if (fclose(buffer->stream) != 0)
		fatal("print into memory");
	const bool changed = !buffer->text || strcmp(buffer->text, buffer->next) != 0;
	free(buffer->text);
	buffer->text = buffer->next;
	return changed;
}
