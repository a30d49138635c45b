/*
 * Fencing: src/cluster/fence.h, for two data nodes (0 proposes, 1 signs) and one more voter, all
 * three of which vote: two are a majority. What was said may be heard at any time later, any number
 * of times, in any order, or never; a node that does nothing more stands for one that has died. The
 * link is lost and comes back; the third voter reboots, and so forgets; each gossip process may be
 * replaced by one that knows only what was kept.
 *
 * With -DTUNNEL, the tunnel of either data node or of both may be blocked while they are a pair. Such
 * a node goes on only if the other one has yielded (rule 18).
 *
 * Left out: disks that are behind, and what follows a reboot of a data node: those are in the
 * simulation (tests/sim/storage.c).
 *
 * Mutants, each with -D: NO_BOOT_CHECK, REGRANT (without a yield), STALE_CAMPAIGN (at e after
 * having signed e+1), LIVING (majority of those that answer), UNCUT (alone before the link is
 * cut), UNKEPT (what was voted dies with the process), BOLD (rule 9: asks for what was only signed
 * as if it were committed), KEEPS (who gives its votes back because its disk hangs goes on all the
 * same when that answers), GREEDY (rule 16: who hears that the other one has yielded goes on, also if
 * it did so itself, and later), EARLIER (… also if it has proposed something since). With
 * TUNNEL: UNPROBED (asks whatever its probes say), STALE_PROBES (believes those from before the loss).
 */
#define PAIRED	 0
#define CAMPAIGN 1
#define CUTTING	 2
#define SOLO	 3
#define LOST	 4

#ifndef EPOCHS
#define EPOCHS 2
#endif
#ifndef LOSSES
#define LOSSES 1
#endif
#ifdef REGRANT
#define GRANTS_AGAIN true
#else
#define GRANTS_AGAIN false
#endif
#define AT(s, e) ((s) * 4 + (e))

byte state[2];
bool linked[2];		/* as each sees it */
bool cut[2];
byte losses;
byte committed[2] = 1;	/* epoch of the certificate */
byte promised;		/* by the signer */
byte proposal, number = 1;
bool yielded[2], last[2];	/* … knowing that the other one had */
byte votes[2];		/* bit by voter */
bool reboots;
byte boot = 1;		/* of voter 2 */
bool met;		/* the proposer has met its second life: it hears the first no more */

bool blocked[2];
bool reaches[2] = true;	/* by its last probes */

/* What each voter remembers. */
byte voted[3], side[3];
bool freed[3];

/* What has been said. */
bool proposed[4], agreed[4], commit[4];
byte names[4] = 1;	 /* the boot of voter 2 that the certificate of the epoch names */
bool ask_committed[8], ask_tentative[8];
byte vote[8];		 /* bits: voters 0, 1; 2 and 3: voter 2 in its first, second boot */
byte base[4];		 /* of a tentative question */
byte yield_epoch[2];
bool yield_last[2];

byte s, e, v;

inline campaign_epoch(n, out)
{
	out = committed[n];
#ifndef STALE_CAMPAIGN
	if
	:: n == 1 && promised > committed[1] -> out = promised
	:: else
	fi
#endif
}

#define OWN(n) (n == 1 && promised > committed[1] -> promised : committed[n])
#define HEARS_YIELD(n) (yield_epoch[1 - n] != 0 && yield_epoch[1 - n] >= OWN(n))

/* What the other one has said may have been heard, or not. */
inline yield()
{
	campaign_epoch(s, e);
	if
	:: HEARS_YIELD(s) -> last[s] = true
	:: last[s] = false
	fi;
	yielded[s] = true; votes[s] = 0; yield_epoch[s] = e; yield_last[s] = last[s]
}

/* Of what the proposer has asked for since, it cannot know whether it was signed. */
#ifdef EARLIER
#define LEFT_TO(n) HEARS_YIELD(n)
#else
#define LEFT_TO(n) (HEARS_YIELD(n) && (n == 1 || yield_epoch[1] >= number))
#endif
#ifdef GREEDY
#define INHERITS(n) LEFT_TO(n)
#else
#define INHERITS(n) (LEFT_TO(n) && (!yielded[n] || !last[n] && (n == 0 || yield_last[0])))
#endif

#if defined(TUNNEL) && !defined(UNPROBED)
#define MAY_ASK(n) (reaches[n] || HEARS_YIELD(n))
#else
#define MAY_ASK(n) true
#endif

/* Voter v is asked by s for e; b is the question's base. */
inline grant(b)
{
	if
#ifndef NO_BOOT_CHECK
	:: v == 2 && names[e] != boot -> skip
#endif
	:: v < 2 && v != s && !yielded[v] -> skip
	:: else ->
		if
		:: voted[v] == 0 || side[v] == s && voted[v] <= e ||
		   voted[v] < e && voted[v] < b || (freed[v] || GRANTS_AGAIN) && side[v] != s ->
			if
			:: voted[v] != e || side[v] != s ->
				voted[v] = e; side[v] = s; freed[v] = false
			:: else
			fi;
			vote[AT(s, e)] = vote[AT(s, e)] |
				(v < 2 -> 1 << v : (boot == 1 -> 4 : 8))
		:: else
		fi
	fi
}

inline certificates()
{
	if
	:: state[0] == PAIRED && linked[0] && proposal == 0 && number < EPOCHS ->
		number++;
		proposal = number; names[number] = boot;
		proposed[number] = true; met = (boot == 2)
	:: state[1] == PAIRED && linked[1] ->
		select (e : 2 .. EPOCHS);
		if
		:: proposed[e] && e > promised && e > committed[1] ->
			promised = e; yielded[1] = false; agreed[e] = true;
			base[e] = committed[1]
		:: else
		fi
	:: state[0] == PAIRED && linked[0] && proposal != 0 && agreed[proposal] ->
		committed[0] = proposal; commit[proposal] = true; proposal = 0; yielded[0] = false
	:: state[1] <= CAMPAIGN && promised > committed[1] && commit[promised] ->
		committed[1] = promised
	:: else
	fi
}

inline link()
{
	select (s : 0 .. 1);
	if
	:: linked[s] && (losses < LOSSES || !linked[1 - s]) ->
		if
		:: linked[1 - s] -> losses++
		:: else
		fi;
#if defined(TUNNEL) && !defined(STALE_PROBES)
		reaches[s] = false;
#endif
		linked[s] = false
#ifdef TUNNEL
	:: losses == 0 -> blocked[s] = true
	:: reaches[s] = !blocked[s]
#endif
	:: !linked[0] && !linked[1] && !cut[0] && !cut[1] && !blocked[0] && !blocked[1] ->
		linked[0] = true; linked[1] = true
	:: else
	fi
}

inline campaign()
{
	if
	:: state[s] == PAIRED && !linked[s] ->
		state[s] = CAMPAIGN;
		votes[s] = 0;
		if
		:: s == 0 -> proposal = 0
		:: else
		fi
	:: state[s] == CAMPAIGN && linked[s] -> state[s] = PAIRED
	:: state[s] == CAMPAIGN && !yielded[s] && MAY_ASK(s) ->
		campaign_epoch(s, e);
		if
		:: e == committed[s] -> ask_committed[AT(s, e)] = true
		:: else -> ask_tentative[AT(s, e)] = true
		fi;
		v = s;
		yielded[s] = true; /* its own vote is not refused */
		if
		:: e == committed[s] -> grant(e)
		:: else -> grant(base[e])
		fi;
		yielded[s] = false
	:: state[s] == CAMPAIGN && !yielded[s] ->
		campaign_epoch(s, e);
		select (v : 0 .. 2);
		if
		:: v < 2 && (vote[AT(s, e)] & (1 << v)) -> votes[s] = votes[s] | (1 << v)
#ifdef NO_BOOT_CHECK
		:: v == 2 && (vote[AT(s, e)] & 12) -> votes[s] = votes[s] | 4
#else
		:: v == 2 && (vote[AT(s, e)] & (names[e] == 1 -> 4 : 8)) &&
		   !(s == 0 && met && names[e] == 1) -> votes[s] = votes[s] | 4
#endif
		:: else
		fi
#ifdef LIVING
	:: state[s] == CAMPAIGN && votes[s] != 0 -> state[s] = CUTTING
#else
	:: state[s] == CAMPAIGN && (votes[s] == 3 || votes[s] >= 5) -> state[s] = CUTTING
#endif
	:: state[s] == CAMPAIGN && INHERITS(s) -> state[s] = CUTTING
	:: state[s] == CAMPAIGN && !yielded[s] -> yield()
	:: state[s] == CUTTING && !yielded[s] -> /* its disk hangs, and the kernel cuts no link */
		yield();
#ifndef KEEPS
		state[s] = CAMPAIGN
#endif
	:: state[s] == CUTTING ->
#ifndef UNCUT
		linked[s] = false; cut[s] = true;
#endif
		state[s] = SOLO
	:: state[s] <= CAMPAIGN && state[1 - s] == SOLO -> state[s] = LOST
	:: else
	fi
}

inline voters()
{
	if
	:: ask_committed[AT(s, e)] -> grant(e)
#ifdef BOLD
	:: ask_tentative[AT(s, e)] -> grant(e)
#else
	:: ask_tentative[AT(s, e)] -> grant(base[e])
#endif
	:: voted[v] != 0 && side[v] == s && yield_epoch[s] >= voted[v] -> freed[v] = true
	:: v == 2 && !reboots -> reboots = true; boot = 2; voted[2] = 0; freed[2] = false
#ifdef UNKEPT
	:: voted[v] = 0; freed[v] = false
#endif
	:: else
	fi
}

active proctype world()
{
	linked[0] = true; linked[1] = true;
	do
	:: atomic { certificates(); s = 0; e = 0; v = 0 }
	:: atomic { link(); s = 0; e = 0; v = 0 }
	:: atomic { select (s : 0 .. 1); campaign(); s = 0; e = 0; v = 0 }
	:: atomic {
		select (s : 0 .. 1);
		select (e : 1 .. EPOCHS);
		select (v : 0 .. 2);
		voters();
		s = 0; e = 0; v = 0
	   }
	:: atomic {
		assert(!(state[0] == SOLO && state[1] == SOLO));
		assert(!(state[0] == SOLO && blocked[0] && yield_epoch[1] == 0) &&
		       !(state[1] == SOLO && blocked[1] && yield_epoch[0] == 0));
		assert(!(state[0] == SOLO && linked[0] && linked[1]) &&
		       !(state[1] == SOLO && linked[0] && linked[1]))
	   }
	od
}
