#include "services/web/certificates/order.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/web/certificates/pair.h"
#include "services/web/certificates/uacme.h"
#include "src/base/crc32.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/site/served.h"

#define REQUEST	  UACME_WORK "/site.csr"
#define ISSUED	  UACME_WORK "/site-cert.pem" /* uacme names it after the request */
#define ADVICE	  ORDER_PLACE "/advice"
#define VERBOSE	  "-vvv" /* see response.h */
#define ORDER_MS  (5 * 60 * 1000ULL)
#define ADVICE_MS (60 * 1000ULL)

static bool run(const struct order *order, const char *const argument[],
		struct uacme_result *result)
{
	const bool good = uacme_run(order, argument, ORDER_MS, result);

	if (!good)
		fputs(result->response.text, stderr);
	return good;
}

static bool is_busy(const struct uacme_result *result)
{
	return result->response.status == 429 || result->response.status == 503;
}

/* STORE/account/private/key.pem, which the first order makes. NULL: the log says why. */
static const char *account_key(struct arena *arena, const char *store)
{
	char path[PAIR_PATH_BYTES];
	char *key = arena_alloc(arena, PAIR_BYTES_MAX);

	snprintf(path, sizeof(path), "%s/account", store);
	mkdir(path, 0700);
	snprintf(path, sizeof(path), "%s/account/private", store);
	mkdir(path, 0700);
	snprintf(path, sizeof(path), "%s/account/private/key.pem", store);
	if (key && small_file_read(AT_FDCWD, path, key, PAIR_BYTES_MAX) >= 0)
		return key;
	if (errno != ENOENT) {
		log_warn("read %s", path);
		return NULL;
	}
	key = pair_make_account_key(arena);
	return key && pair_write(path, key, strlen(key), 0) == 0 ? key : NULL;
}

/* Each order says again whom the authority is to write to. One that does not know the key gets a new
 * account. */
static bool have_account(const struct order *order, struct uacme_result *result)
{
	const char *const update[] = {VERBOSE, "update", order->contact, NULL};
	const char *const bound[] = {"-e", order->binding, VERBOSE, "new", order->contact, NULL};

	if (run(order, update, result))
		return true;
	if (!result->abandoned && !is_busy(result) &&
	    run(order, order->binding ? bound : bound + 2, result))
		return true;
	if (strstr(result->response.text, "requires external credentials"))
		log_warnx("found no acme-eab in node.conf, expected KEYID:KEY as the authority has "
			  "given them");
	return false;
}

/* Puts the key and what uacme has got for it into `path`, if that is what was ordered. */
static bool collect(struct arena *arena, const char *key, const struct words *names,
		    const char *path)
{
	char draft[PAIR_PATH_BYTES], why[PAIR_WHY_BYTES] = "it lacks a name";
	char *text = arena_alloc(arena, PAIR_BYTES_MAX);
	struct pair pair;

	if (!text)
		return false;
	size_t used = (size_t)snprintf(text, PAIR_BYTES_MAX, "%s", key);
	used += served_read(AT_FDCWD, ISSUED, text + used, PAIR_BYTES_MAX - 1 - used);
	snprintf(draft, sizeof(draft), "%s.issued", path);
	if (pair_write(draft, text, used, 0) < 0)
		return false;
	bool good = pair_read(arena, draft, &pair, why);
	for (size_t i = 0; good && i < names->count; i++)
		good = pair_covers(&pair, names->word[i]);
	if (good && rename(draft, path) == 0)
		return true;
	log_warnx("the authority's certificate is not taken: %s", good ? strerror(errno) : why);
	unlink(draft);
	return false;
}

static struct refusal refusal_of(const struct uacme_result *result, const struct words *names)
{
	if (!result->host[0] || is_busy(result))
		return response_refusal(&result->response, names, time(NULL));
	for (size_t i = 0; i < names->count; i++)
		if (strcasecmp(result->host, names->word[i]) == 0)
			return (struct refusal){.scope = REFUSAL_NAME, .name = names->word[i]};
	return (struct refusal){.scope = REFUSAL_ORDER};
}

enum order_end order_get(const struct order *order, const struct words *names, const char *path,
			 struct refusal *refusal)
{
	static const char *const issue[] = {VERBOSE, "issue", (REQUEST), NULL};
	struct uacme_result result = {0};
	struct arena arena = {0};
	const char *account = account_key(&arena, order->store), *key, *request;
	bool done = false;

	*refusal = (struct refusal){.scope = REFUSAL_ORDER};
	unlink(ISSUED);
	unlink(ISSUED ".tmp");
	if (!account || !uacme_prepare(UACME_WORK, 01770, account) || !have_account(order, &result))
		*refusal = (struct refusal){.scope = REFUSAL_ALL,
					    .retry = refusal_of(&result, names).retry};
	else if (!pair_make_request(&arena, names, &key, &request) || !uacme_give(REQUEST, request))
		log_warnx("no certificate request for %s", names->word[0]);
	else if (!run(order, issue, &result))
		*refusal = refusal_of(&result, names);
	else
		done = collect(&arena, key, names, path);
	arena_free(&arena);
	return done ? ORDER_DONE : result.abandoned ? ORDER_ABANDONED : ORDER_REFUSED;
}

/* The first certificate of the file, without its key. NULL: there is none. */
static const char *read_certificate(struct arena *arena, const char *path)
{
	static const char last[] = "-----END CERTIFICATE-----";
	char *text = arena_alloc(arena, PAIR_BYTES_MAX);

	if (!text || small_file_read(AT_FDCWD, path, text, PAIR_BYTES_MAX) < 0)
		return NULL;
	const char *begin = strstr(text, "-----BEGIN CERTIFICATE-----");
	const char *end = begin ? strstr(begin, last) : NULL;
	return end ? arena_printf(arena, "%.*s%s\n", (int)(end - begin), begin, last) : NULL;
}

/*
 * uacme asks only on its way to an order. So it gets a key that has no account. Without --no-ocsp
 * it would also ask whatever server an imported certificate names.
 */
bool order_advice(const struct order *order, char *name, const char *path, time_t *advised)
{
	static const char *const ask[] = {"-v",	    "--no-ocsp", "--days=1",	       "-c",
					  (ADVICE), "issue",	 (ADVICE "/site.csr"), NULL};
	const struct words names = {.word = &name, .count = 1};
	struct uacme_result result = {0};
	struct arena arena = {0};
	const char *certificate = read_certificate(&arena, path), *key, *request;
	time_t start, end;

	*advised = 0;
	if (certificate && pair_make_request(&arena, &names, &key, &request) &&
	    uacme_prepare(ADVICE, 0750, key) && uacme_give(ADVICE "/site.csr", request) &&
	    uacme_give(ADVICE "/site-cert.pem", certificate))
		uacme_run(order, ask, ADVICE_MS, &result);
	/* Certificates spread over the window, and each keeps its place. */
	if (certificate && response_window(&result.response, &start, &end))
		*advised = start + crc32(0, (const uint8_t *)certificate, strlen(certificate)) %
					   (end - start);
	arena_free(&arena);
	return !certificate || strstr(result.response.text, "checking existence");
}
