#include "services/web/certificates/feature.h"

#include <sodium.h>
#include <string.h>

#include "services/web/certificates/order.h"
#include "services/web/certificates/renewal.h"
#include "services/web/lighttpd/site.h"
#include "services/node/names/feature.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"

#define ROOT_BYTES_MAX 4096

static bool set_acme(struct parser *parser, const struct place *place, const char *value)
{
	static const char scheme[] = "https://";

	if (strncmp(value, scheme, strlen(scheme)) != 0 || !value[strlen(scheme)] ||
	    strpbrk(value, " \t\"\\"))
		return place_expected(place, value,
				      "the address of an ACME server's directory, https://…");
	acme_settings(parser->cluster)->directory = value;
	return true;
}

/* It begins as each certificate does: SEQUENCE, with two bytes for its length. */
static bool set_acme_root(struct parser *parser, const struct place *place, const char *value)
{
	uint8_t bytes[ROOT_BYTES_MAX];
	size_t length = 0;

	if (sodium_base642bin(bytes, sizeof(bytes), value, strlen(value), NULL, &length, NULL,
			      sodium_base64_VARIANT_ORIGINAL) != 0 ||
	    length < 4 || bytes[0] != 0x30 || bytes[1] != 0x82 ||
	    (size_t)(bytes[2] << 8 | bytes[3]) + 4 != length)
		return place_wrong(place,
				   "found no certificate, expected the lines of one in PEM as a "
				   "single word, without BEGIN and END");
	acme_settings(parser->cluster)->root = value;
	return true;
}

/* The value is a secret: no message repeats it. */
static bool set_acme_eab(const struct place *place, const char *value, void *field)
{
	const size_t id = strcspn(value, ": \t\"'");
	const char *key = value[id] == ':' ? value + id + 1 : "";
	const size_t length = strspn(key, ALPHANUMERIC "-_");

	if (id == 0 || length == 0 || key[length + strspn(key + length, "=")] ||
	    id + 1 + length >= ACME_EAB_BYTES)
		return place_wrong(
			place,
			"found something else, expected KEYID:KEY with the key in base64url");
	memcpy(field, value, id + 1 + length); /* without padding, which uacme refuses */
	return true;
}

#define AT(member) offsetof(struct acme_settings, member)
static const struct key top_keys[] = {
	{"acme", "none",
	 "https URL of the directory of the ACME server that issues the sites' certificates",
	 .set = set_acme},
	{"acme-contact", "none", "e-mail address for the ACME account; Let's Encrypt ignores it", 0,
	 KIND_MAIL, .at = AT(contact)},
	{"acme-root", "none",
	 "root certificate of a private ACME server: the base64 lines of its PEM file, joined into "
	 "one word",
	 .set = set_acme_root},
	{0},
};
#undef AT

static const struct acme_settings defaults = {.directory = ""};

#define AT(member) offsetof(struct acme_secrets, member)
static const struct key node_keys[] = {
	{"acme-eab", "none",
	 "external account binding as KEYID:KEY, if the ACME server requires one; on data nodes "
	 "only",
	 .at = AT(eab), .secret = set_acme_eab},
	{0},
};
#undef AT

static void warn_of_names(const struct cluster_share *site, struct config_report *warnings)
{
	char what[sizeof("site ") + NAME_BYTES];
	struct arena arena = {0};
	struct words names = {0};

	snprintf(what, sizeof(what), "site %s", site->name);
	if (site_names(&arena, site, &names) && names.count > RENEWAL_NAMES_MAX)
		config_report_add(warnings, what, 0,
				  "it has %zu host names, and the authority's certificate holds %d",
				  names.count, RENEWAL_NAMES_MAX);
	arena_free(&arena);
}

static void warn(const struct cluster *cluster, struct config_report *warnings)
{
	const char *directory = acme_settings(cluster)->directory;
	const char *host = directory[0] ? directory + strlen("https://") : "127.0.0.1";

	if (names_settings(cluster)->nameservers.count == 0 && host[0] != '[' &&
	    host[strspn(host, "0123456789.:/")])
		config_report_add(warnings, "acme", 0,
				  "the data nodes ask for certificates there, and know no names "
				  "without a nameserver");
	for (size_t i = 0; directory[0] && i < cluster->share_count; i++)
		warn_of_names(&cluster->share[i], warnings);
}

static bool read_acme(struct expansion *e)
{
	const struct acme_settings *acme = acme_settings(e->cluster);

	return !acme->directory[0] || (variable_add(e, acme->directory) &&
				       (!acme->contact || variable_add(e, acme->contact)));
}

static bool read_root(struct expansion *e)
{
	const char *root = acme_settings(e->cluster)->root;

	return !root || variable_add(e, root);
}

/* For the environment of the service, which may not read node.conf. */
static bool read_eab(struct expansion *e)
{
	return !e->secrets || variable_add_assignment(e, "ACME_EAB", acme_secrets(e->secrets)->eab);
}

static const struct variable variables[] = {
	{"acme", OF_CLUSTER, FORM_LIST, .read = read_acme},
	{"acme-root", OF_CLUSTER, FORM_LIST, .read = read_root},
	{"acme.eab", OF_CLUSTER, FORM_LIST, .read = read_eab},
	{0},
};

static const struct verb verbs[] = {
	{"certificate", cmd_certificate, "", "list the certificates and their expiry",
	 .role = VERB_READ, .node = "data", .service = "certificates"},
	{"certificate", cmd_certificate, "show SITE", "show a site's names and next step",
	 .role = VERB_READ, .node = "data", .service = "certificates"},
	{"certificate", cmd_certificate, "put SITE [FILE...] [--interim]",
	 "install your own key and certificate chain", .role = VERB_ADMIN, .node = "data",
	 .service = "certificates", .spread = VERB_ONCE},
	{"certificate", cmd_certificate, "get SITE", "print a site's private key and chain",
	 .role = VERB_ADMIN, .node = "data", .service = "certificates", .spread = VERB_ONCE},
	{"certificate", cmd_certificate, "remove SITE", "remove your own certificate",
	 .role = VERB_ADMIN, .node = "data", .service = "certificates", .spread = VERB_ONCE},
	{"certificate", cmd_certificate, "renew SITE", "get a new key and certificate now",
	 .role = VERB_ADMIN, .node = "data", .service = "certificates", .spread = VERB_ONCE},
	{0},
};

static const struct worker workers[] = {
	{"certificates", certificates_worker},
	{0},
};

static const struct worker hooks[] = {
	{ORDER_HOOK_NAME, order_hook},
	{0},
};

const struct feature certificates_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct acme_settings), &defaults},
	.keys[KEYS_NODE] = {node_keys, sizeof(struct acme_secrets)},
	.warn = warn,
	.variables = variables,
	.verbs = verbs,
	.workers = workers,
	.hooks = hooks,
};
