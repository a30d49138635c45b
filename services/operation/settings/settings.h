/*
 * Worker `@settings [STORE]`: the cluster's settings (cluster.conf, with services and profiles if
 * somebody applies those) are the same on all nodes.
 *
 * They lie in STORE, on the replicated filesystem (store.h), of which the nodes of role data that
 * may command others (`operators`) are asked by all nodes: serve.c there, follow.c here. Nobody
 * else is ever believed. So a node that was off has them before it serves anybody, and a fallen php
 * machine changes nothing. `supervisor apply` hands new ones to such a node: apply.c.
 *
 * The messages between them, over channel.h on the TCP port of the gossip's number:
 */
#ifndef SERVICES_SETTINGS_SETTINGS_H
#define SERVICES_SETTINGS_SETTINGS_H

#include <poll.h>

#include "services/operation/settings/channel.h"
#include "src/worker/worker.h"

enum settings_message {
	/* A node to one that has the store. */
	SETTINGS_HAVE = 1, /* number: of those that it has */
	SETTINGS_CHECKED,  /* good: it would take them; data: a text, lines of what is wrong */
	SETTINGS_TOOK,	   /* likewise; number */
	/* The answers. */
	SETTINGS_NEWEST, /* there are none that are newer */
	SETTINGS_CHECK,	 /* data: an archive */
	SETTINGS_TAKE,	 /* likewise; number */
	/* `supervisor apply` and its node's process. It asks with HAVE for the newest below a
	 * number, which AUTHOR and TAKE bring; NEWEST: there is none. */
	SETTINGS_PROPOSE, /* data: an archive; if good, number: the settings that it replaces */
	SETTINGS_GO,	  /* data: the author */
	SETTINGS_LINE,	  /* data: a text, to be shown */
	SETTINGS_ASK,	  /* all nodes would take it: GO or hang up */
	SETTINGS_END,	  /* good; data: a text; number: 1 if the settings were stored */
	SETTINGS_PLAN,	  /* data: a text, what a node would start and stop */
	SETTINGS_AUTHOR,  /* number; data: a text */
	SETTINGS_AGAIN,	  /* another command went first, and nothing was changed */
};

#define SETTINGS_SOCKET	     "settings" /* below the supervising process's run directory */
#define SETTINGS_SERVERS_MAX 4		/* there are two data nodes */
#define SETTINGS_POLL_MAX    (CLUSTER_NODES_MAX + SETTINGS_SERVERS_MAX + 8)

/* The node at the other end. */
struct settings_peer {
	struct channel channel;
	char name[NAME_BYTES];
	bool connecting;
	uint64_t again_ms; /* when it is asked again, or given up */
	int64_t has;	   /* the number of its settings */
	bool asked;	   /* something of SETTINGS_CHECK or TAKE is to be answered */
};

enum settings_step { STEP_IDLE, STEP_MEET, STEP_CHECK, STEP_ASK, STEP_TAKE };

/* What `supervisor apply` is at. */
struct settings_apply {
	struct channel caller; /* its connection */
	uint64_t turn_ms;      /* since then the caller's next message is awaited */
	enum settings_step step;
	bool refused;
	int64_t base; /* the newest when it began: whoever was faster is not undone */
	char *archive;
	size_t bytes;
	uint64_t until_ms; /* nodes, or their answers, are waited for */
};

struct settings {
	struct worker_context context;
	uint8_t secret_key[KEY_BYTES], public_key[KEY_BYTES];
	const char *directory; /* of the configuration */
	const char *store;     /* NULL: this node does not have it */
	bool ready;
	uint64_t ready_by_ms; /* nobody is waited for any longer than that */
	int listen_fd, socket_fd;
	int64_t newest; /* in the store */
	uint64_t look_ms;
	struct settings_peer server[SETTINGS_SERVERS_MAX], client[CLUSTER_NODES_MAX];
	struct settings_apply apply;
};

/* Each part adds what it waits for, and looks at all it has after each poll. */
struct settings_wait {
	struct pollfd fd[SETTINGS_POLL_MAX];
	size_t count;
	uint64_t until_ms;
};

void settings_wait_for(struct settings_wait *wait, const struct channel *channel);
void settings_wait_until(struct settings_wait *wait, uint64_t ms);
/* A text as a message's data. */
bool settings_tell(struct channel *channel, enum settings_message type, bool good, int64_t number,
		   const char *text);
/* Flushes what waits for the peer, and takes all that has come from it. False: the connection is to
 * be forgotten, because it has ended, or one of the two has refused. */
bool settings_hear(struct settings *settings, struct settings_peer *peer,
		   bool (*greet)(struct settings *settings, struct settings_peer *peer),
		   bool (*take)(struct settings *settings, struct settings_peer *peer,
				const struct channel_message *message));
/* What this node does with newer ones. False: it goes on with its own; `text` says why. */
bool settings_take(struct settings *settings, int64_t number, const char *archive, size_t bytes,
		   char *text);

/* follow.c: asks the nodes that have the store. */
void follow_wait(struct settings *settings, struct settings_wait *wait);
void follow_step(struct settings *settings);
/* cluster.conf may say something else. */
void follow_renew(struct settings *settings);

/* serve.c: answers. Nothing is done where there is no store. -1: said. */
int serve_open(struct settings *settings);
void serve_wait(struct settings *settings, struct settings_wait *wait);
void serve_step(struct settings *settings);
void serve_renew(struct settings *settings);
/* What is new in the store is for this node, and for all others. False: this one refuses it;
 * `text` (PLACE_TEXT_BYTES) as settings_take() has it. */
bool serve_newest(struct settings *settings, char *text);

/* apply.c: what an operator asks for. */
void apply_wait(struct settings *settings, struct settings_wait *wait);
void apply_step(struct settings *settings);
/* A node has answered, or its connection has ended (`text` NULL). */
void apply_answered(struct settings *settings, struct settings_peer *peer, bool good,
		    const char *text);

#endif
