/*
 * Operators' commands over SSH (docs/CLIENT.md). The other end is in client/.
 *
 *   sshd (operator-ssh)   authenticates the key, and has no privileges
 *   login.c               its login shell: passes the session and the key's fingerprint on
 *   serve.c (operator)    checks the key's role (roles.h), logs the command and runs it
 */
#ifndef SUPERVISOR_SERVICES_OPERATOR_FEATURE_H
#define SUPERVISOR_SERVICES_OPERATOR_FEATURE_H

#include "services/operator/roles.h"
#include "src/site/site.h"

extern const struct feature operator_feature;

/* In the environment of a command: the fingerprint of the key that has sent it. */
#define OPERATOR_FINGERPRINT "SUPERVISOR_OPERATOR"

struct operator_key {
	const struct operator_key *next;
	enum operator_role role;
	const char *key;	 /* "TYPE BASE64" */
	const char *fingerprint; /* as ssh-keygen -l prints it */
	const char *comment;
};

struct operator_settings {
	uint16_t port;
	const struct operator_key *keys;
};

static inline struct operator_settings *operator_settings(const struct cluster *cluster)
{
	return feature_settings(&operator_feature, KEYS_TOP, cluster->settings);
}

/* NULL: the cluster has no such key. */
const struct operator_key *operator_find(const struct cluster *cluster, const char *fingerprint);

int cmd_host_key(int argc, char **argv);
int operator_host_key_worker(int argc, char **argv);
int operator_login(int argc, char **argv);
int operator_worker(int argc, char **argv);

#endif
