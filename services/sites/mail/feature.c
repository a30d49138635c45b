#include "services/sites/mail/feature.h"

#include <string.h>

#include "services/sites/mail/relay.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"
#include "src/syntax/values.h"

#define MAIL_LIMIT_MAX 1000000

static bool set_relay(struct parser *parser, const struct place *place, const char *value)
{
	struct mail_relay *relay = mail_relay(parser->cluster);

	relay->declined = strcasecmp(value, "none") == 0;
	return relay->declined || value_mail_relay(parser->arena, place, value, relay);
}

static bool set_relay_key(struct parser *parser, const struct place *place, const char *value)
{
	return value_mail_relay_key(parser->arena, place, value, mail_relay(parser->cluster));
}

static bool set_password(const struct place *place, const char *value, void *field)
{
	return value_secret(place, value, field, MAIL_PASSWORD_BYTES);
}

static const struct key top_keys[] = {
	{"mail-relay", "none",
	 "SMTP server for the sites' mail, with an optional user name: `smtp.example.org:587 "
	 "USER`; `none` declines mail",
	 .set = set_relay},
	{"mail-relay-key", "none",
	 "SHA-256 of the relay's public key, in base64; for a self-signed certificate",
	 .set = set_relay_key},
	{0},
};

#define AT(member) offsetof(struct mail_site, member)
static const struct key site_keys[] = {
	{"mail", "`200`",
	 "limit of messages that the site may send in an hour; `none` turns its mail off", 0,
	 KIND_NUMBER, .at = AT(limit), .least = 1, .most = MAIL_LIMIT_MAX, .none = "none",
	 .words = "messages an hour"},
	{"mail-from", "`www@NAME`",
	 "envelope sender of the site's mail; if set, it gets the cluster's bounces", 0, KIND_MAIL,
	 .at = AT(from)},
	{0},
};
#undef AT

static const struct mail_site site_defaults = {.limit = 200};

#define AT(member) offsetof(struct mail_secrets, member)
static const struct key node_keys[] = {
	{"mail-password", "none", "password of the user in `mail-relay`; on data nodes only",
	 .at = AT(password), .secret = set_password},
	{0},
};
#undef AT

static void resolve(struct parser *parser)
{
	for (size_t i = 0; i < parser->cluster->share_count; i++) {
		const struct cluster_share *site = &parser->cluster->share[i];
		struct mail_site *mail = mail_site(site);
		mail->gets_bounces = mail->from != NULL;
		if (!mail->from)
			mail->from = arena_printf(parser->arena, "www@%s", site->host);
		if (!mail->from)
			config_report_add(parser->report, parser->file, 0, "out of memory");
	}
}

static bool check_node(const struct cluster *cluster, const struct cluster_node *self,
		       const struct key_values *secrets, const char *directory,
		       struct config_report *report)
{
	if (strcmp(self->role, "data") != 0 || !mail_relay(cluster)->user ||
	    mail_secrets(secrets)->password[0])
		return true;
	config_report_add(report, directory, 0,
			  "node.conf: found no key \"mail-password\", expected that of the user in "
			  "\"mail-relay\", on all data nodes");
	return false;
}

static bool read_service(struct expansion *e)
{
	return !mail_relay(e->cluster)->url || variable_add(e, "mail");
}

/* For the environment of the service, which may not read node.conf. */
static bool read_password(struct expansion *e)
{
	return !e->secrets ||
	       variable_add_assignment(e, "MAIL_PASSWORD", mail_secrets(e->secrets)->password);
}

/* For the environment of the site's pages. Without it, mail() sends nothing. */
static bool read_sender(struct expansion *e)
{
	const struct mail_site *mail = mail_site(e->site);

	return !mail_relay(e->cluster)->url || mail->limit == 0 ||
	       variable_add_assignment(e, "MAIL_FROM", mail->from);
}

static const struct variable variables[] = {
	{"mail", OF_CLUSTER, FORM_LIST, .read = read_service},
	{"mail.password", OF_CLUSTER, FORM_LIST, .read = read_password},
	{"share.mail", OF_SITE, FORM_LIST, .read = read_sender},
	{0},
};

static const struct verb verbs[] = {
	{"mail", cmd_mail, "list [SITE]", "show the queues and the relay's responses",
	 .role = VERB_READ, .node = "data", .service = "share-dirs"},
	{"mail", cmd_mail, "log SITE [--since=TIME] [--grep=PATTERN] [--lines=N]",
	 "show each message's result and script", .role = VERB_READ, .node = "data",
	 .service = "share-dirs"},
	{"mail", cmd_mail, "queue SITE [--since=TIME] [--grep=PATTERN] [--lines=N]",
	 "list the messages that are not sent", .role = VERB_OPERATE, .node = "data",
	 .service = "share-dirs"},
	{"mail", cmd_mail, "resend SITE [ID...] [--since=TIME] [--grep=PATTERN]",
	 "try them again, and release held ones", .role = VERB_OPERATE, .node = "data",
	 .service = "mail", .spread = VERB_ONCE},
	{"mail", cmd_mail, "delete SITE [ID...] [--since=TIME] [--grep=PATTERN] [--yes]",
	 "delete messages that are not sent", .role = VERB_ADMIN, .node = "data",
	 .service = "mail"},
	{0},
};

static const struct worker workers[] = {
	{"mail", mail_worker},
	{0},
};

static const char *lacks(const struct cluster *cluster)
{
	const struct mail_relay *relay = mail_relay(cluster);

	return relay->url || relay->declined ? NULL : "a mail relay (key mail-relay)";
}

const struct feature mail_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct mail_relay)},
	.keys[KEYS_SITE] = {site_keys, sizeof(struct mail_site), &site_defaults},
	.keys[KEYS_NODE] = {node_keys, sizeof(struct mail_secrets)},
	.resolve = resolve,
	.check_node = check_node,
	.lacks = lacks,
	.warn_of_change = mail_warn_of_resume,
	.variables = variables,
	.verbs = verbs,
	.workers = workers,
};
