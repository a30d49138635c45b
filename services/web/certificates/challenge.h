/*
 * The authority looks for a response at http://HOST/.well-known/acme-challenge/TOKEN, which every web
 * node serves from STORE/challenge/TOKEN. uacme may not write there. It starts this program as its
 * hook, which asks the service over a socket.
 */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_CHALLENGE_H
#define SUPERVISOR_SERVICES_CERTIFICATES_CHALLENGE_H

#include "services/web/certificates/pair.h"

#define CHALLENGE_FOLDER      "challenge"
#define CHALLENGE_SOCKET      3 /* the hook's end, SOCK_SEQPACKET */
#define CHALLENGE_TEXT_BYTES  256
#define CHALLENGE_TOKEN_BYTES 33

/* The hook's arguments. Not trusted. */
struct challenge_request {
	char method[CHALLENGE_TEXT_BYTES]; /* begin, done or failed */
	char host[CHALLENGE_TEXT_BYTES], token[CHALLENGE_TEXT_BYTES],
		response[CHALLENGE_TEXT_BYTES];
};

/* uacme has one challenge at a time. */
struct challenge {
	const char *store;
	char path[PAIR_PATH_BYTES];	 /* of the response; "": none is published */
	char host[CHALLENGE_TEXT_BYTES]; /* whose challenge was begun and not passed; or "" */
	size_t passed;
};

/* False: the request is refused. */
bool challenge_handle(struct challenge *challenge, struct challenge_request *request);
/* Removes the published response, if there is one. */
void challenge_withdraw(struct challenge *challenge);
/* Handles one request of the hook and replies. False: the other end is closed. */
bool challenge_serve(struct challenge *challenge, int hook);

/* Reads the random text that the web nodes serve under that name. The first call publishes it. */
void challenge_keep_token(const char *store, const char *name, char token[CHALLENGE_TOKEN_BYTES]);

#endif
