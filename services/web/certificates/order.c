#include "services/web/certificates/order.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/web/certificates/pair.h"
#include "services/web/certificates/uacme.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/site/served.h"
#include "src/syntax/lines.h"

#define REQUEST UACME_WORK "/site.csr"
#define ISSUED	UACME_WORK "/site-cert.pem" /* uacme names it after the request */

bool order_names(struct arena *arena, const struct words *names, struct words *out)
{
	struct in_addr address;

	*out = (struct words){0};
	for (size_t i = 0; i < names->count; i++)
		if (names->word[i][0] != '*' && inet_pton(AF_INET, names->word[i], &address) != 1 &&
		    !words_add(arena, out, names->word[i]))
			return false;
	return true;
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
	const char *const update[] = {"update", order->contact, NULL};
	const char *const bound[] = {"-e", order->binding, "new", order->contact, NULL};

	if (uacme_run(order, update, result) ||
	    uacme_run(order, order->binding ? bound : bound + 2, result))
		return true;
	if (strstr(result->output, "requires external credentials"))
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

static bool mentions(const char *text, const char *host)
{
	for (const char *at = text; (at = strcasestr(at, host)); at++) {
		const char *end = at + strlen(host);
		if ((at == text || !strchr(ALPHANUMERIC "-./", at[-1])) && *end != '-' &&
		    !isalnum((unsigned char)end[*end == '.']))
			return true;
	}
	return false;
}

const char *order_rejected_name(const char *messages, const struct words *names)
{
	if (!strstr(messages, "error:rejectedIdentifier") && !strstr(messages, "error:caa"))
		return NULL;
	for (size_t i = 0; i < names->count; i++)
		if (mentions(messages, names->word[i]))
			return names->word[i];
	return NULL;
}

static const char *refused_name(const struct uacme_result *result, const struct words *names)
{
	for (size_t i = 0; i < names->count; i++)
		if (strcasecmp(result->host, names->word[i]) == 0)
			return names->word[i];
	return order_rejected_name(result->output, names);
}

enum order_end order_get(const struct order *order, const struct words *names, const char *path,
			 const char **refused)
{
	static const char *const issue[] = {"issue", REQUEST, NULL};
	static struct uacme_result result;
	enum order_end end = ORDER_SILENT;
	struct arena arena = {0};
	const char *account = account_key(&arena, order->store), *key, *request;

	*refused = NULL;
	unlink(ISSUED);
	unlink(ISSUED ".tmp");
	if (account && uacme_prepare(account) && have_account(order, &result)) {
		end = ORDER_REFUSED;
		if (!pair_make_request(&arena, names, &key, &request) ||
		    !uacme_give(REQUEST, request))
			log_warnx("no certificate request for %s", names->word[0]);
		else if (!uacme_run(order, issue, &result))
			*refused = refused_name(&result, names);
		else if (collect(&arena, key, names, path))
			end = ORDER_DONE;
	}
	arena_free(&arena);
	return end;
}
