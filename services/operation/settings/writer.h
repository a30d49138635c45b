/*
 * A command's turn at the service settings-store, which serves one command at a time: read the
 * present settings, make new ones from them, show the differences, ask, and apply.
 */
#ifndef SUPERVISOR_SERVICES_SETTINGS_WRITER_H
#define SUPERVISOR_SERVICES_SETTINGS_WRITER_H

#include "services/operation/settings/bundle.h"
#include "services/operation/settings/store.h"
#include "src/base/arena.h"
#include "src/cli/options.h"

struct version {
	int64_t number;			 /* 0: there is none, or nobody has applied any yet */
	char author[STORE_AUTHOR_BYTES]; /* "": not known */
	struct bundle bundle;
};

struct writer {
	const struct client_options *options;
	const char *author;
	/* Fills the empty bundle. Runs again if another command goes first. False after a message. */
	bool (*make)(struct writer *writer, struct bundle *new);
	const void *owner;
	/* For make(): */
	const struct version *present;
	struct arena arena;
	/* Private: */
	struct channel channel;
	bool overtaken;
};

/* Reads the newest version below that number. False after a message, or if the turn is lost. */
bool writer_read(struct writer *writer, int64_t before, struct version *version);
/* Returns an exit code, and sets answer_result(). */
int writer_run(struct writer *writer);

#endif
