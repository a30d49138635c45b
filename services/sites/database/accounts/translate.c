#include "services/sites/database/accounts/translate.h"

#include <string.h>
#include <strings.h>

#define LOGIN_USER (PACKET_HEADER + 32) /* after the capabilities, a size and a collation */
#define ARGUMENT   (PACKET_HEADER + 1)

enum { WITH_DATABASE = 0x08, WITH_COMPRESSION = 0x20 }; /* first byte of the capabilities */
enum { COM_INIT_DB = 0x02, COM_QUERY = 0x03, COM_CHANGE_USER = 0x11 };

enum { GREETING = 10, LATIN1_SWEDISH_CI = 8 };

struct cursor {
	uint8_t *packet;
	size_t at, end;
};

size_t translate_packet_bytes(const uint8_t header[PACKET_HEADER])
{
	return PACKET_HEADER + (header[0] | (size_t)header[1] << 8 | (size_t)header[2] << 16);
}

/* Moves to the next NUL or one of `ends`. Returns the one of `known` that it has passed, or NULL. */
static const char *pass_name(struct cursor *c, const char *ends, const struct words *known)
{
	const size_t start = c->at;

	while (c->at < c->end && !strchr(ends, c->packet[c->at]))
		c->at++;
	for (size_t i = 0; c->at > start && i < known->count; i++)
		if (strlen(known->word[i]) == c->at - start &&
		    memcmp(known->word[i], c->packet + start, c->at - start) == 0)
			return known->word[i];
	return NULL;
}

static void replace_passed(struct cursor *c, const char *old, struct extra_name new)
{
	const size_t start = c->at - strlen(old), rest = c->end - c->at, length = strlen(new.text);

	memmove(c->packet + start + length, c->packet + c->at, rest);
	memcpy(c->packet + start, new.text, length);
	c->at = start + length;
	c->end = c->at + rest;
}

static void translate_database(const struct translation *t, struct cursor *c, const char *ends)
{
	const char *name = pass_name(c, ends, &t->private_databases);

	if (name)
		replace_passed(c, name, extra_database_name(t->site, name, true));
}

/* The user, a NUL, the length of the proof, the proof, and perhaps a database. */
static void translate_login(struct translation *t, struct cursor *c, bool has_database)
{
	const char *name = pass_name(c, "", &t->users);

	if (name) {
		t->user = extra_user_name(t->main_user, t->main_password, name);
		replace_passed(c, name, t->user);
	}
	if (!has_database || ++c->at >= c->end)
		return;
	c->at += 1u + c->packet[c->at];
	translate_database(t, c, "");
}

static void translate_query(const struct translation *t, struct cursor *c)
{
	const size_t verb = strlen("USE ");

	if (c->end - c->at <= verb || strncasecmp((char *)c->packet + c->at, "USE ", verb) != 0)
		return;
	c->at += verb + (c->packet[c->at + verb] == '`');
	translate_database(t, c, "`; ");
}

size_t translate_packet(struct translation *t, uint8_t *packet)
{
	struct cursor c = {packet, ARGUMENT, translate_packet_bytes(packet)};
	const bool begins_command = packet[3] == 0;

	if (c.end < ARGUMENT)
		return c.end;
	const uint8_t first = packet[PACKET_HEADER];
	if (!t->logged_in) {
		t->logged_in = true;
		t->compressed = first & WITH_COMPRESSION;
		c.at = LOGIN_USER;
		translate_login(t, &c, first & WITH_DATABASE);
	} else if (begins_command && first == COM_CHANGE_USER) {
		translate_login(t, &c, true);
	} else if (begins_command && first == COM_INIT_DB) {
		translate_database(t, &c, "");
	} else if (begins_command && first == COM_QUERY) {
		translate_query(t, &c);
	}
	for (int i = 0; i < 3; i++)
		packet[i] = (uint8_t)((c.end - PACKET_HEADER) >> 8 * i);
	return c.end;
}

void translate_greeting(const struct translation *t, uint8_t *packet)
{
	struct cursor c = {packet, ARGUMENT, translate_packet_bytes(packet)};

	pass_name(&c, "", &(struct words){0}); /* the server's version */
	c.at += 16; /* its NUL, the connection's number, a challenge and capabilities */
	if (t->latin1 && c.at < c.end && packet[PACKET_HEADER] == GREETING)
		packet[c.at] = LATIN1_SWEDISH_CI;
}

void translate_error(const struct translation *t, uint8_t *bytes, size_t count)
{
	const size_t length = strlen(t->user.text);

	if (!length || count <= PACKET_HEADER || bytes[PACKET_HEADER] != PACKET_ERROR ||
	    translate_packet_bytes(bytes) != count)
		return;
	uint8_t *name = memmem(bytes, count, t->user.text, length);
	if (name)
		memset(name + length - EXTRA_SECRET_LENGTH, '*', EXTRA_SECRET_LENGTH);
}
