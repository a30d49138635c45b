#include "services/web/certificates/pair.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/clock.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/base/subprocess.h"
#include "src/syntax/lines.h"

#define OPENSSL		"/usr/bin/openssl"
#define COMMON_NAME_MAX 64     /* RFC 5280 */
#define VALID_FOR	"3650" /* days: nobody trusts it anyway */

const char *const pair_kinds[PAIR_KINDS] = {"own", "acme", "self-signed"};

void pair_renewal_path(char path[PAIR_PATH_BYTES], const char *store, const char *site)
{
	snprintf(path, PAIR_PATH_BYTES, "%s/%s/%s.renew", store, pair_kinds[PAIR_ACME], site);
}

void pair_path(char path[PAIR_PATH_BYTES], const char *store, const char *site, enum pair_kind kind)
{
	snprintf(path, PAIR_PATH_BYTES, "%s/%s/%s.pem", store, pair_kinds[kind], site);
}

/* What OpenSSL writes; NULL: it ended with an error. */
static char *ask(struct arena *arena, const char *const argument[])
{
	char *text = arena_alloc(arena, PAIR_BYTES_MAX);

	return text && subprocess_capture_quietly((char *const *)(uintptr_t)argument, text,
						  PAIR_BYTES_MAX) == 0
		       ? text
		       : NULL;
}

/* The line that begins so, behind that; "" if there is none. */
static const char *line_of(const char *text, const char *name, size_t *length)
{
	const char *line = strstr(text, name);

	line = line ? line + strlen(name) : "";
	*length = strcspn(line, "\n");
	return line;
}

static time_t time_of(const char *text, const char *name)
{
	struct tm tm = {0};
	size_t length;

	strptime(line_of(text, name, &length), "%Y-%m-%d %H:%M:%S", &tm);
	return timegm(&tm);
}

/* "    DNS:a.example, DNS:*.b.example, IP Address:…" */
static bool read_names(struct arena *arena, const char *text, struct words *names)
{
	static const char kind[] = "DNS:";

	for (const char *at = text; (at = strstr(at, kind)); at += strcspn(at, ",\n")) {
		at += sizeof(kind) - 1;
		if (!words_add(arena, names, arena_strndup(arena, at, strcspn(at, ", \n"))))
			return false;
	}
	return true;
}

static bool wrong(char why[PAIR_WHY_BYTES], const char *what)
{
	snprintf(why, PAIR_WHY_BYTES, "%s", what);
	return false;
}

/* Returns what OpenSSL says of it, with the public key at the end; NULL: there is none. */
static const char *read_certificate(struct arena *arena, const char *path, struct pair *pair)
{
	const char *const certificate[] = {OPENSSL,    "x509",	   "-in",	 path,
					   "-noout",   "-issuer",  "-startdate", "-enddate",
					   "-dateopt", "iso_8601", "-ext",	 "subjectAltName",
					   "-pubkey",  NULL};
	const char *text = ask(arena, certificate);
	size_t length;

	*pair = (struct pair){0};
	if (!text)
		return NULL;
	const char *issuer = line_of(text, "issuer=", &length);
	snprintf(pair->issuer, sizeof(pair->issuer), "%.*s", (int)length, issuer);
	pair->from = time_of(text, "notBefore=");
	pair->until = time_of(text, "notAfter=");
	return read_names(arena, text, &pair->names) ? text : NULL;
}

bool pair_read_certificate(struct arena *arena, const char *path, struct pair *pair)
{
	return read_certificate(arena, path, pair);
}

bool pair_read(struct arena *arena, const char *path, struct pair *pair, char why[PAIR_WHY_BYTES])
{
	static const char begin[] = "-----BEGIN PUBLIC KEY-----";
	const char *const key[] = {OPENSSL, "pkey",    "-in",	    path, "-passin",
				   "pass:", "-pubout", "-text_pub", NULL};
	const char *text = read_certificate(arena, path, pair);
	size_t length;

	if (!text)
		return wrong(why, "found no certificate in PEM, expected one");
	const char *its_key = ask(arena, key);
	if (!its_key)
		return wrong(why, "found no private key in PEM without a password, expected one");
	const char *public = strstr(text, begin);
	if (!public || strncmp(public, its_key, strlen(public)) != 0)
		return wrong(why, "the first certificate is not that of the private key: expected "
				  "the site's own first, then those of its authorities");
	/* lighttpd starts with such a key, but completes no handshake. */
	const long bits = strtol(line_of(its_key, "Public-Key: (", &length), NULL, 10);
	if (length > 0 && bits < (strstr(its_key, "\nModulus:") ? 2048 : 256))
		return wrong(
			why,
			"found a key that is too small, expected RSA of 2048 bits or EC of 256");
	return true;
}

bool pair_covers(const struct pair *pair, const char *host)
{
	const char *dot = strchr(host, '.');

	for (size_t i = 0; i < pair->names.count; i++) {
		const char *name = pair->names.word[i];
		if (strcasecmp(name, host) == 0 ||
		    (name[0] == '*' && host[0] != '*' && dot && strcasecmp(name + 1, dot) == 0))
			return true;
	}
	return false;
}

int pair_write(const char *path, const char *text, size_t length, gid_t group)
{
	const struct replace_options options = {.mode = group ? 0640 : 0600,
						.ignore_umask = group != 0,
						.group = group,
						.sync = true};

	return replace_or_warn(path, text, length, &options) ? 0 : -1;
}

/* A new key, and behind it a request for these names, or a self-signed certificate. NULL: failed. */
static char *make(struct arena *arena, const struct words *names, bool self_signed)
{
	const char *all = "subjectAltName=", *subject = "/";

	for (size_t i = 0; all && i < names->count; i++)
		all = arena_printf(arena, "%s%sDNS:%s", all, i > 0 ? "," : "", names->word[i]);
	if (strlen(names->word[0]) <= COMMON_NAME_MAX)
		subject = arena_printf(arena, "/CN=%s", names->word[0]);
	const char *const argument[] = {
		OPENSSL,   "req",     "-config",  "/dev/null",
		"-newkey", "ec",      "-pkeyopt", "ec_paramgen_curve:prime256v1",
		"-nodes",  "-keyout", "-",	  "-subj",
		subject,   "-addext", all,	  self_signed ? "-x509" : NULL,
		"-days",   VALID_FOR, NULL};
	return subject && all ? ask(arena, argument) : NULL;
}

int pair_make(const char *path, const struct words *names)
{
	struct arena arena = {0};
	const char *text = make(&arena, names, true);
	const int result = text ? pair_write(path, text, strlen(text), 0) : -1;

	if (!text)
		log_warnx("no self-signed certificate for %s", names->word[0]);
	arena_free(&arena);
	return result;
}

bool pair_make_request(struct arena *arena, const struct words *names, const char **key,
		       const char **request)
{
	const char *text = make(arena, names, false);

	*request = text ? strstr(text, "-----BEGIN CERTIFICATE REQUEST-----") : NULL;
	*key = *request ? arena_strndup(arena, text, (size_t)(*request - text)) : NULL;
	return *key;
}

char *pair_make_account_key(struct arena *arena)
{
	const char *const argument[] = {OPENSSL,      "genpkey", "-config", "/dev/null",
					"-algorithm", "RSA",	 NULL};
	char *key = ask(arena, argument);

	if (!key)
		log_warnx("no key for an account");
	return key;
}

const char *pair_day(time_t time, char day[16])
{
	return clock_utc(day, 16, "%F", time);
}
