/*
 * Replaces the names of extra users and databases (extra.h) in what a client sends to MariaDB. Pure.
 *
 * The proof of a password does not depend on the user's name, so the server still checks it. Names
 * are found in the login, COM_CHANGE_USER, COM_INIT_DB and a plain USE. Anything else is passed on,
 * and the server refuses a name that was missed.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_TRANSLATE_H
#define SUPERVISOR_SERVICES_DATABASE_TRANSLATE_H

#include <stdint.h>

#include "services/sites/database/accounts/extra.h"

#define PACKET_HEADER	 4
#define PACKET_ERROR	 0xff /* the first byte after the header */
#define TRANSLATE_GROWTH (2 * sizeof(struct extra_name))

struct translation {
	const char *site, *main_user, *main_password;
	struct words users, private_databases;
	bool latin1;

	/* Zero for a new connection. */
	struct extra_name user; /* the last translated one */
	bool logged_in;
	bool compressed; /* the client has asked for that: no later packet can be read */
};

/* The whole size of the packet with this header. */
size_t translate_packet_bytes(const uint8_t header[PACKET_HEADER]);
/* Changes a whole packet in place, and returns its new size. It may grow by TRANSLATE_GROWTH. */
size_t translate_packet(struct translation *t, uint8_t *packet);
/* Changes the server's whole first packet. PHP takes its character set, unless the page sets one. */
void translate_greeting(const struct translation *t, uint8_t *packet);
/* Hides the secret, if these bytes of the server are an error: pages show and log such messages. */
void translate_error(const struct translation *t, uint8_t *bytes, size_t count);

#endif
