#include "services/sites/ssh/sftp.h"

#include <string.h>

#include "src/base/bytes.h"

#define TEXT_AT 9 /* behind length, type and id */
#define FAILURE 4

/* A string as SFTP has it: its length, and no NUL. Where it ends. */
static uint8_t *put_string(uint8_t *at, const char *text, size_t length)
{
	put32(at, (uint32_t)length);
	memcpy(at + 4, text, length);
	return at + 4 + length;
}

size_t sftp_length(const uint8_t *bytes, size_t there)
{
	if (there < 4)
		return 0;
	const uint32_t length = get32(bytes);
	if (length < 1 || length > SFTP_MESSAGE_BYTES - 4)
		return SFTP_MESSAGE_BYTES + 1;
	return there < length + 4 ? 0 : length + 4;
}

bool sftp_read(const uint8_t *bytes, size_t length, struct sftp_message *message)
{
	if (length < TEXT_AT + 4)
		return false;
	message->type = bytes[4];
	message->id = get32(bytes + 5);
	message->text[0] = '\0';
	message->length = message->number = 0;
	if (message->type == SFTP_STATUS) {
		message->number = get32(bytes + TEXT_AT);
		return true;
	}
	static const uint8_t known[] = {SFTP_OPEN,   SFTP_CLOSE, SFTP_WRITE, SFTP_LSTAT,
					SFTP_REMOVE, SFTP_STAT,	 SFTP_HANDLE};
	if (!memchr(known, message->type, sizeof(known)))
		return false;
	const uint32_t text = get32(bytes + TEXT_AT);
	if (text >= sizeof(message->text) || text > length - TEXT_AT - 4)
		return false;
	memcpy(message->text, bytes + TEXT_AT + 4, text);
	message->text[text] = '\0';
	message->length = text;
	if (message->type != SFTP_OPEN)
		return true;
	if (length - TEXT_AT - 4 - text < 4)
		return false;
	message->number = get32(bytes + TEXT_AT + 4 + text);
	return true;
}

size_t sftp_replace(uint8_t *bytes, size_t length, const char *path, uint32_t flags)
{
	const size_t before = get32(bytes + TEXT_AT), now = strlen(path);
	const size_t rest = length - TEXT_AT - 4 - before;

	if (TEXT_AT + 4 + now + rest > SFTP_MESSAGE_BYTES)
		return 0;
	memmove(bytes + TEXT_AT + 4 + now, bytes + TEXT_AT + 4 + before, rest);
	uint8_t *behind = put_string(bytes + TEXT_AT, path, now);
	if (bytes[4] == SFTP_OPEN)
		put32(behind, flags);
	put32(bytes, (uint32_t)(TEXT_AT + now + rest));
	return TEXT_AT + 4 + now + rest;
}

size_t sftp_write_failure(uint8_t *bytes, uint32_t id, const char *why)
{
	bytes[4] = SFTP_STATUS;
	put32(bytes + 5, id);
	put32(bytes + TEXT_AT, FAILURE);
	const uint8_t *end = put_string(put_string(bytes + TEXT_AT + 4, why, strlen(why)), "", 0);
	put32(bytes, (uint32_t)(end - bytes - 4));
	return (size_t)(end - bytes);
}
