/*
 * What the service knows of each site. A part of it is stored in STORE/state/sites, so a restart or
 * a takeover repeats no order, and `certificate` can show it on both data nodes:
 *
 *   authority URL
 *   limit PAUSE
 *   site NAME DIGEST REQUESTED ORDERED PAUSE
 *   next STEP TIME TEXT
 *   problem TEXT
 *   host NAME LEADS ADDRESSES SINCE PAUSE REASON
 *   arrival NAME ANY-HERE LED-AWAY
 *
 * PAUSE is the five numbers of struct pause. Other lines are ignored. The file may be deleted.
 */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_STATE_H
#define SUPERVISOR_SERVICES_CERTIFICATES_STATE_H

#include "services/web/certificates/pair.h"
#include "services/web/certificates/renewal.h"
#include "src/base/buffer.h"

/* For a person. */
struct outlook {
	char step[16];
	time_t at; /* 0: the step has no time */
	char text[320];
	char problem[640]; /* "": none */
};

struct site_state {
	const struct cluster_share *share;
	struct renewal renewal;
	struct outlook outlook;
	/* The rest is not stored. */
	enum pair_kind kind; /* that visitors see; PAIR_KINDS: the web nodes' default */
	time_t from, until;  /* of that */
	time_t own_until;    /* 0: the operator has put none that can be read */
	char own_problem[PAIR_WHY_BYTES];
	ino_t files;		  /* a digest of their inodes */
	uint64_t look_ms;	  /* when they are read again */
	uint64_t ready_ms;	  /* when the web nodes know its names */
	uint64_t advice_ms;	  /* when the authority is asked for its advice */
	bool checking, was_known; /* before the last state_take() */
};

/* All zero at first, except for `store`. A lack of memory ends the process. */
struct state {
	const char *store;
	const struct cluster *cluster;
	struct site_state *site; /* in the cluster's order */
	struct pause pause;	 /* of the authority as a whole */
	struct buffer saved;
};

/*
 * Takes these sites. An unchanged one keeps its state, and the others get what is stored. A changed
 * one keeps only the pauses that the authority has set. The previous cluster must still be valid.
 */
void state_take(struct state *state, const struct cluster *cluster);
/* Writes the file if it would change. */
void state_save(struct state *state);
void state_free(struct state *state);
/* NULL: there is none. */
struct site_state *state_find_site(const struct state *state, const char *name);
struct host *state_find_host(const struct site_state *site, const char *name);

#endif
