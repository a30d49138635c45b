/*
 * Rules 13 and 14 of src/cluster/fence.h: two disks, operators who go on with the one that is behind,
 * and machines that are switched off and on in any order, also those that were to stay off. Who may
 * write when the link is lost is another matter (fence.pml): here a node that dies leaves the other
 * one alone with all that was acknowledged.
 *
 * What was written stands for itself: one bit a write. An operator's word gives up what only the
 * other disk has. `memory` is that of the voters. It may be lost once the disk that was given up knows
 * itself; before, nobody could (docs/concepts/failover.md, "Limits").
 *
 * Mutants: UNNOTED (who meets a peer that goes on has nothing noted on its disk), UNNUMBERED (words
 * have no number on the disk), UNASKED (nobody asks the voters), UNLEARNED (what they say is not
 * noted on the disk).
 */
#define OFF  0
#define BOOT 1
#define SOLO 2
#define PAIR 3

#ifndef WRITES
#define WRITES 4
#endif
#ifndef WORDS
#define WORDS 2
#endif
#define HAS_ALL(n) ((acked & ~content[n]) == 0)

byte state[2] = PAIR;
byte content[2], acked, writes;
bool claims[2];		/* the disk says that the peer's is behind … */
bool behind[2];		/* … or that it is itself */
byte term[2], words;
bool met[2];		/* … the peer, since its last word */
byte memory, whose;	/* of the voters: the last term, and who goes on by it; 2: both do */

inline switch_off(i)
{
	if
	:: state[i] == PAIR -> state[1 - i] = SOLO; claims[1 - i] = true
	:: else
	fi;
	state[i] = OFF
}

/* A later word that the other one goes on by, as far as this node can know. */
#define PEER_CLAIMS(n) (state[1 - n] == BOOT && claims[1 - n] && !behind[1 - n] && term[1 - n] >= term[n])
#ifdef UNASKED
#define OVERRULED(n) PEER_CLAIMS(n)
#else
#define OVERRULED(n) (PEER_CLAIMS(n) || memory >= term[n] && memory != 0 && whose == 1 - n)
#endif

inline tell_voters(i)
{
	if
	:: term[i] >= memory && term[i] != 0 -> memory = term[i]; whose = i
	:: else
	fi
}

inline go_on(i)
{
	if
	:: state[i] == BOOT && claims[i] && !behind[i] && state[1 - i] < SOLO && !OVERRULED(i) ->
		state[i] = SOLO;
		tell_voters(i)
	:: else
	fi
}

/* The other one is off, and is given up with its disk. Somebody may switch it on all the same. */
inline confirm(i)
{
	if
	:: state[i] == BOOT && state[1 - i] == OFF && words < WORDS ->
		words++; met[1 - i] = false;
		acked = acked & content[i];
#ifndef UNNUMBERED
		term[i] = words; /* the time of day: later than all before */
#endif
		state[i] = SOLO; claims[i] = true; behind[i] = false;
		tell_voters(i)
	:: else
	fi
}

inline note(i)
{
	if
	:: state[i] == BOOT && state[1 - i] == SOLO && !(claims[i] && !behind[i] && term[i] > term[1 - i]) ->
		met[i] = true;
#ifndef UNNOTED
		behind[i] = true;
		term[i] = (term[1 - i] > term[i] -> term[1 - i] : term[i])
#endif
	:: else
	fi
}

/* The voters tell it of a later word. */
inline hear(i)
{
	if
	:: state[i] == BOOT && claims[i] && !behind[i] && memory > term[i] && whose == 1 - i ->
		met[i] = true;
#ifndef UNLEARNED
		behind[i] = true;
		term[i] = memory
#endif
	:: else
	fi
}

/* Node n follows the other one, which goes on. DRBD refuses that if it has something of its own. */
inline follow(i, discards)
{
	if
	:: state[i] == BOOT && state[1 - i] == SOLO && !(claims[i] && !behind[i] && term[i] > term[1 - i]) &&
	   (discards || (content[i] & ~content[1 - i]) == 0) ->
		content[i] = content[1 - i];
		term[i] = term[1 - i];
		behind[i] = false; claims[i] = false; claims[1 - i] = false;
		state[i] = PAIR; state[1 - i] = PAIR;
		memory = term[i]; whose = 2
	:: else
	fi
}

inline write(i)
{
	if
	:: writes < WRITES && state[i] >= SOLO ->
		content[i] = content[i] | (1 << writes);
		if
		:: state[i] == PAIR -> content[1 - i] = content[1 - i] | (1 << writes)
		:: else
		fi;
		acked = acked | (1 << writes);
		writes++
	:: else
	fi
}

byte n;

active proctype world()
{
	do
	:: atomic {
		select (n : 0 .. 1);
		if
		:: state[n] != OFF -> switch_off(n)
		:: state[n] == OFF -> state[n] = BOOT
		:: true -> go_on(n)
		:: true -> confirm(n)
		:: true -> note(n)
		:: true -> hear(n)
		:: true -> follow(n, false)
		:: true -> follow(n, true)
		:: true -> write(n)
		:: whose == 2 || met[1 - whose] -> memory = 0; whose = 2
		:: state[n] == SOLO -> tell_voters(n)
		fi;
		n = 0
	   }
	:: atomic {
		assert(!(state[0] == SOLO && state[1] == SOLO));
		assert(!(state[0] >= SOLO && !HAS_ALL(0)));
		assert(!(state[1] >= SOLO && !HAS_ALL(1)))
	   }
	od
}
