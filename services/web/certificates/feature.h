/* The sites' certificates: from an ACME server, the operator's own, or self-signed. */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_FEATURE_H
#define SUPERVISOR_SERVICES_CERTIFICATES_FEATURE_H

#include "src/site/site.h"

extern const struct feature certificates_feature;

#define ACME_EAB_BYTES 512

struct acme_settings {
	const char *directory; /* of the ACME server, https://…; "": none */
	const char *contact;   /* e-mail address for its notices; NULL: none */
	const char *root;      /* the CA of its own certificate, in base64; NULL: a public one */
};

static inline struct acme_settings *acme_settings(const struct cluster *cluster)
{
	return feature_settings(&certificates_feature, KEYS_TOP, cluster->settings);
}

struct acme_secrets {
	char eab[ACME_EAB_BYTES]; /* external account binding, KEYID:KEY; "": none */
};

static inline struct acme_secrets *acme_secrets(const struct key_values *secrets)
{
	return feature_settings(&certificates_feature, KEYS_NODE, secrets);
}

int certificates_worker(int argc, char **argv);
int cmd_certificate(int argc, char **argv);

#endif
