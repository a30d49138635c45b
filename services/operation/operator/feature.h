/*
 * Operators' commands over SSH (docs/reference/commands.md). The other end is in client/.
 *
 *   sshd (operator-ssh)   authenticates the key, and has no privileges
 *   login.c               its login shell: passes the session and the key's fingerprint on
 *   serve.c (operator)    checks the key's role (roles.h), logs the command and runs it
 */
#ifndef SUPERVISOR_SERVICES_OPERATOR_FEATURE_H
#define SUPERVISOR_SERVICES_OPERATOR_FEATURE_H

#include "services/operation/operator/roles.h"
#include "src/cli/confirm.h"
#include "src/site/site.h"

extern const struct feature operator_feature;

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
/* Whether this command came with an admin's key, or not by SSH. */
bool operator_is_admin(const struct cluster *cluster);
/* Why the operator who sent this command by SSH could not send it again with that cluster file.
 * NULL: there is no such reason. */
const char *operator_lockout(const struct cluster *cluster);

#define HOST_KEY_TEXT_BYTES 96

/* "ssh-ed25519 BASE64" of the node with that secret key. Returns `text`. */
const char *operator_host_key(const uint8_t secret_key[KEY_BYTES], char text[HOST_KEY_TEXT_BYTES]);

int cmd_config(int argc, char **argv);
int cmd_host_key(int argc, char **argv);
int operator_document_worker(int argc, char **argv);
int operator_host_key_worker(int argc, char **argv);
int operator_login(int argc, char **argv);
int operator_worker(int argc, char **argv);

#endif
