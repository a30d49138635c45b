#include "services/operation/machine/secrets.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/operation/machine/feature.h"
#include "services/operation/machine/seed.h"
#include "services/node/network/feature.h"
#include "services/operation/operator/feature.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/base/small_file.h"
#include "src/base/x25519.h"
#include "src/worker/worker.h"

#define NODE_FILE     MACHINE_CONFIG "/node.conf"
#define SECRETS_BYTES 8192

const char *secrets_node_file(struct arena *arena, const struct cluster *cluster, const char *name,
			      const char *secrets, size_t bytes)
{
	static struct config_report report;
	const struct cluster_node *self = cluster_find_node(cluster, name);
	struct node_identity identity;
	char own[IDENTITY_TEXT_BYTES];
	uint8_t public_key[KEY_BYTES];

	worker_load_identity(&identity);
	x25519_public(public_key, identity.secret_key);
	if (!self || !cluster_has_key(self, public_key) ||
	    !network_node(cluster, self)->cards.count || !operator_settings(cluster)->keys) {
		log_warnx("cluster.conf: expected an operator-key, and [node %s] with this node's "
			  "key and a card",
			  name);
		return NULL;
	}
	if (operator_lockout(cluster)) {
		log_warnx("cluster.conf: %s", operator_lockout(cluster));
		return NULL;
	}
	identity_text(name, identity.secret_key, own);
	/* The secrets come first, so that messages have their line numbers. */
	const char *text = allocated(arena_printf(arena, "%.*s\n%s", (int)bytes, secrets, own));
	const bool parsed = node_identity_parse(&identity, "secrets", text, strlen(text), &report);
	for (const struct feature *const *feature = features; parsed && *feature; feature++)
		if ((*feature)->check_node)
			(*feature)->check_node(cluster, self, &identity.secrets, MACHINE_CONFIG,
					       &report);
	config_report_log(&report);
	return report.count == 0 ? text : NULL;
}

bool secrets_print(void)
{
	char text[SECRETS_BYTES + IDENTITY_TEXT_BYTES + 1], own[IDENTITY_TEXT_BYTES];
	struct node_identity identity;

	worker_load_identity(&identity);
	identity_text(identity.name, identity.secret_key, own);
	small_file_read(AT_FDCWD, NODE_FILE, text, sizeof(text));
	const char *end = strstr(text, own);
	if (end)
		printf("%.*s", end > text ? (int)(end - text - 1) : 0, text);
	else
		log_warnx("node.conf was not written by `machine join`");
	return end;
}

bool secrets_replace(void)
{
	static struct arena arena;
	struct worker_context context;
	char secrets[SECRETS_BYTES];
	const ssize_t bytes = small_file_fill(STDIN_FILENO, secrets, sizeof(secrets));

	if (bytes < 0 || bytes == sizeof(secrets) || memchr(secrets, 0, (size_t)bytes))
		fatalx("expected less than %d bytes of text as input", SECRETS_BYTES);
	worker_load(&context);
	const char *text = secrets_node_file(&arena, context.cluster, context.self->name, secrets,
					     (size_t)bytes);
	/* save.c copies it to the disk. */
	if (text && replace_file(AT_FDCWD, NODE_FILE, text, strlen(text),
				 &(struct replace_options){.mode = 0600}) < 0)
		fatal("write node.conf");
	return text;
}
