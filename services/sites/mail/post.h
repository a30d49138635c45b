/* One message to the relay, by curl: RFC 5321, with TLS and a password where there is one. */
#ifndef SUPERVISOR_SERVICES_MAIL_POST_H
#define SUPERVISOR_SERVICES_MAIL_POST_H

#include <stdio.h>

#include "services/sites/mail/feature.h"
#include "src/config/cluster.h"

/* Names a file with the authorities that curl trusts, if the service file sets it. */
#define POST_CA_VARIABLE    "CURL_CA_BUNDLE"
#define POST_RESPONSE_BYTES 240

enum posted {
	POSTED,
	POST_REFUSED, /* for good: this recipient, this sender, this message */
	POST_LATER,   /* the relay has no time for it now, or broke off at its text */
	POST_NO_RELAY /* it is away, refuses our login, or broke off before the text */
};

struct post {
	const struct mail_relay *relay;
	const char *password; /* "": none */
	const char *site;     /* whose message, for the relay's log */
	const char *from, *to;
	const char *start; /* of the text, already clean; may be NULL */
};

/* What curl is told, besides what lies open to everybody in the list of processes.
 * `logins`: the SASL mechanisms that it may use, as its option login-options has them. */
void post_settings(const struct post *post, const char *logins, FILE *to);
/* What became of it, by curl's exit code and the relay's last response. */
enum posted post_result(int exit_code, int response, bool text_sent);
/*
 * The same from all that curl has printed, which is overwritten. `response` becomes the relay's last
 * response, or else curl's error, as one line of printable ASCII.
 */
enum posted post_parse(int exit_code, char *output, char response[POST_RESPONSE_BYTES]);
/* Whether the response blames the recipient or the message's size, by its code of RFC 3463. Such a
 * failure says nothing about the next message. */
bool post_is_about_message(const char *response);
/*
 * Turns CR and CR LF into LF and drops NUL, in place; returns the new length. Some relays take a
 * dot between those for the end of the text, and would run what follows as commands of our session.
 * *after_cr is false at the start of a message.
 */
size_t post_clean(char *text, size_t length, bool *after_cr);
/* Sends post->start, then `length` bytes from the offset of the file `message`. SIGPIPE must be ignored.
 * Exits if no process can be made. */
enum posted post_send(const struct post *post, int message, size_t length,
		      char response[POST_RESPONSE_BYTES]);

#endif
