#include "services/sites/database/accounts/credentials.h"

#include <arpa/inet.h>
#include <fnmatch.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#define HASH_BYTES 24 /* 32 letters of base64, without padding */

static_assert(sodium_base64_ENCODED_LEN(HASH_BYTES, sodium_base64_VARIANT_URLSAFE_NO_PADDING) ==
		      DATABASE_PASSWORD_BYTES,
	      "a password has as many letters as its hash");

#define LETTERS	     "abcdefghijklmnopqrstuvwxyz"
#define DIGITS	     "0123456789"
#define SUFFIX_BYTES 9 /* of the hash in a name: too many to find a domain with another's name */

bool database_name_is_reserved(const char *name)
{
	static const char *const reserved[] = {
		"mysql", "sys", "root", "public", "information_schema", "performance_schema",
		"event_scheduler",
		/* A directory in place of these files keeps the server from starting. */
		"ibdata1", "ibtmp1", "ib_logfile[0-9]", "ib_logfile10[01]", "ib_buffer_pool",
		"undo[01][0-9][0-9]", "aria_log_control", "mysql_upgrade_info",
		"mariadb_upgrade_info"};

	for (size_t i = 0; i < sizeof(reserved) / sizeof(reserved[0]); i++)
		if (fnmatch(reserved[i], name, FNM_CASEFOLD) == 0)
			return true;
	return false;
}

bool database_may_have_site_name(const char *site)
{
	return !database_name_is_reserved(site);
}

/* A dot becomes one underscore, a hyphen two. That is reversible unless a dot has one of them
 * beside it. False: it is not, or the name does not fit. */
static bool spell_name(const char *site, char name[DATABASE_NAME_BYTES])
{
	size_t used = 0;

	if (strspn(site, LETTERS) == 0 || site[strspn(site, LETTERS DIGITS ".-")] != '\0' ||
	    strstr(site, "..") || strstr(site, ".-") || strstr(site, "-."))
		return false;
	for (; *site; site++) {
		const size_t length = *site == '-' ? 2 : 1;
		if (used + length >= DATABASE_NAME_BYTES)
			return false;
		memset(name + used, strchr(".-", *site) ? '_' : *site, length);
		used += length;
	}
	name[used] = '\0';
	return !database_name_is_reserved(name);
}

void database_portable_name(const char *site, char name[DATABASE_NAME_BYTES])
{
	uint8_t hash[crypto_generichash_BYTES];
	char prefix[DATABASE_NAME_BYTES - 2 * SUFFIX_BYTES - 3] = "", suffix[2 * SUFFIX_BYTES + 1];
	size_t used = 0;

	if (spell_name(site, name))
		return;
	if (strspn(site, LETTERS) == 0)
		prefix[used++] = 'd';
	for (const char *c = site; *c && used + 1 < sizeof(prefix); c++)
		if (strchr(LETTERS DIGITS, *c))
			prefix[used++] = *c;
	crypto_generichash(hash, sizeof(hash), (const uint8_t *)site, strlen(site), NULL, 0);
	sodium_bin2hex(suffix, sizeof(suffix), hash, SUFFIX_BYTES);
	/* No spelled name has three underscores in a row between letters. */
	snprintf(name, DATABASE_NAME_BYTES, "%s___%s", prefix, suffix);
}

void database_password(const uint8_t key[KEY_BYTES], const char *site,
		       char password[DATABASE_PASSWORD_BYTES])
{
	char text[NAME_BYTES + 32];
	uint8_t hash[HASH_BYTES];
	const int length = snprintf(text, sizeof(text), "database of %s", site);

	crypto_generichash(hash, sizeof(hash), (const uint8_t *)text, (unsigned long long)length,
			   key, KEY_BYTES);
	sodium_bin2base64(password, DATABASE_PASSWORD_BYTES, hash, sizeof(hash),
			  sodium_base64_VARIANT_URLSAFE_NO_PADDING);
	sodium_memzero(hash, sizeof(hash));
}

void database_variables(const struct cluster_address *server, const struct cluster_share *share,
			const uint8_t *key,
			char variable[DATABASE_VARIABLES][DATABASE_VARIABLE_BYTES])
{
	char host[INET_ADDRSTRLEN] = "", password[DATABASE_PASSWORD_BYTES] = "";
	char name[DATABASE_NAME_BYTES];

	if (database_may_have_site_name(share->name))
		snprintf(name, sizeof(name), "%s", share->name);
	else
		database_portable_name(share->name, name);
	inet_ntop(AF_INET, &server->address.address, host, sizeof(host));
	if (key)
		database_password(key, share->name, password);
	snprintf(variable[0], DATABASE_VARIABLE_BYTES, "DB_HOST=%s", host);
	snprintf(variable[1], DATABASE_VARIABLE_BYTES, "DB_NAME=%s", name);
	snprintf(variable[2], DATABASE_VARIABLE_BYTES, "DB_USER=%s", name);
	snprintf(variable[3], DATABASE_VARIABLE_BYTES, "DB_PASSWORD=%s", password);
	sodium_memzero(password, sizeof(password));
}
