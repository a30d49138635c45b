/* Sends the sites' mail through a relay. */
#ifndef SUPERVISOR_SERVICES_MAIL_FEATURE_H
#define SUPERVISOR_SERVICES_MAIL_FEATURE_H

#include "src/site/site.h"

extern const struct feature mail_feature;

#define MAIL_PASSWORD_BYTES 256

struct mail_relay {
	const char *url;  /* "smtp://HOST:PORT", "smtps://…"; NULL: sites send no mail */
	const char *user; /* NULL: it needs no login */
	bool declined;	  /* `mail-relay = none` */
	const char *key; /* "sha256//BASE64" of its public key; NULL: an authority vouches for it */
};

static inline struct mail_relay *mail_relay(const struct cluster *cluster)
{
	return feature_settings(&mail_feature, KEYS_TOP, cluster->settings);
}

struct mail_site {
	uint32_t limit;	   /* messages in an hour; 0: it sends none */
	const char *from;  /* the envelope sender */
	bool gets_bounces; /* an operator has set `from`. Few sites have the default's mailbox */
};

static inline struct mail_site *mail_site(const struct cluster_share *site)
{
	return feature_settings(&mail_feature, KEYS_SITE, &site->settings);
}

struct mail_secrets {
	char password[MAIL_PASSWORD_BYTES]; /* "": none */
};

static inline struct mail_secrets *mail_secrets(const struct key_values *secrets)
{
	return feature_settings(&mail_feature, KEYS_NODE, secrets);
}

int mail_worker(int argc, char **argv);
int cmd_mail(int argc, char **argv);
/* Tells of the messages that a suspended site will send when it is resumed. */
void mail_warn_of_resume(const struct cluster *before, const struct cluster *after);

#endif
