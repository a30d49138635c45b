#include "src/cluster/words.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

const char *member_state_name(unsigned state)
{
	static const char *const names[] = {"unknown", "alive", "suspect", "dead", "left"};

	return state < sizeof(names) / sizeof(names[0]) ? names[state] : "unknown";
}

const char *member_change_name(unsigned change)
{
	static const char *const names[] = {"changed", "joined", "alive",  "suspect",
					    "dead",    "left",	 "updated"};

	return change < sizeof(names) / sizeof(names[0]) ? names[change] : "changed";
}

const char *member_conflict_name(unsigned conflict)
{
	static const char *const names[] = {"", "twins", "clones", "elsewhere"};

	return conflict < sizeof(names) / sizeof(names[0]) ? names[conflict] : "";
}

const char *gossip_drop_name(unsigned reason)
{
	static const char *const names[GOSSIP_DROP_REASONS] = {
		"short", "magic",   "source", "flood",	  "replay", "boot",
		"seal",	 "content", "send",   "conflict", "kernel"};

	return reason < GOSSIP_DROP_REASONS ? names[reason] : "";
}

/* ---- tags ---- */

const char *drain_tag(enum drain_state state)
{
	static const char *const tag[] = {"", "drain=on", "drain=done"};

	return tag[state];
}

/* It is the last one. */
enum drain_state member_drains(const struct member_said *said)
{
	for (enum drain_state state = DRAIN_DONE; state != DRAIN_OFF; state--) {
		const char *tag = drain_tag(state);
		const size_t length = strlen(tag);
		if (said->tags_bytes < length || said->tags_bytes > sizeof(said->tags))
			continue;
		const char *last = said->tags + said->tags_bytes - length;
		if (memcmp(last, tag, length) == 0 && (last == said->tags || last[-1] == ' '))
			return state;
	}
	return DRAIN_OFF;
}

const char *member_alarm_word(const struct member_said *said, char word[STATE_ALARM_BYTES])
{
	static const char tag[] = ALARM_TAG;
	const size_t length = sizeof(tag) - 1;
	const size_t bytes = said->tags_bytes <= sizeof(said->tags) ? said->tags_bytes : 0;
	size_t used = 0;

	for (size_t at = 0; at + length < bytes; at++) {
		if (memcmp(said->tags + at, tag, length) != 0 ||
		    (at > 0 && said->tags[at - 1] != ' '))
			continue;
		for (at += length;
		     at < bytes && said->tags[at] != ' ' && used < STATE_ALARM_BYTES - 1;)
			word[used++] = said->tags[at++];
		break;
	}
	word[used] = '\0';
	return word;
}

/* ---- members ---- */

const char *member_conflict_text(const struct member_view *member, char text[WORDS_BYTES])
{
	const struct in_addr elsewhere = {.s_addr = member->said.elsewhere};
	char address[INET_ADDRSTRLEN] = "";

	text[0] = '\0';
	inet_ntop(AF_INET, &elsewhere, address, sizeof(address));
	if (member->said.conflict == CONFLICT_TWINS)
		snprintf(text, WORDS_BYTES,
			 "two machines speak as %s: neither is believed until one is gone",
			 member->name);
	else if (member->said.conflict == CONFLICT_CLONES)
		snprintf(text, WORDS_BYTES, "%s was copied while it ran, or set back: reboot it",
			 member->name);
	else if (member->said.conflict == CONFLICT_ELSEWHERE)
		snprintf(text, WORDS_BYTES,
			 "a machine at %s has the key of %s, and is not believed", address,
			 member->name);
	return text;
}

const char *member_alarm_text(const struct member_view *member, char text[WORDS_BYTES])
{
	const uint8_t state = member->said.state;
	char word[STATE_ALARM_BYTES];

	member_conflict_text(member, text);
	if (!text[0] && (state == MEMBER_ALIVE || state == MEMBER_SUSPECT) &&
	    member_alarm_word(&member->said, word)[0])
		snprintf(text, WORDS_BYTES, "%s: %s: `supervisor why` there says more",
			 member->name, word);
	return text;
}

/* ---- fencing ---- */

const char *fence_text(const struct fence_view *fence, const char *peer, size_t voters,
		       char text[WORDS_BYTES])
{
	const struct fence_kept *kept = &fence->kept;

	text[0] = '\0';
	switch (kept->state) {
	case FENCE_BOOT:
		snprintf(text, WORDS_BYTES,
			 fence->refused
				 ? "this disk and that of %s have changes of their own each: this "
				   "node waits"
			 : fence->unequal == FENCE_UNEQUAL_OWN
				 ? "the watchdog of this node is not open: with strict-reads "
				   "nothing can be agreed with %s"
			 : fence->unequal
				 ? "%s has another watchdog than this node: with strict-reads "
				   "nothing can be agreed"
				 : "nothing is agreed with %s since this start",
			 peer);
		break;
	case FENCE_PAIRED:
		snprintf(text, WORDS_BYTES, "paired with %s, epoch %u", peer,
			 kept->certificate.epoch);
		break;
	case FENCE_CAMPAIGN:
		snprintf(text, WORDS_BYTES,
			 "lost %s: has %d of %zu votes, needs %zu; writers wait until then", peer,
			 __builtin_popcount(fence->votes), voters, voters / 2 + 1);
		break;
	case FENCE_CUTTING:
		snprintf(text, WORDS_BYTES,
			 fence->waits ? "has won; strict-reads: waits until %s must have been reset"
			 : fence->may_write
				 ? "%s has left it to this node: goes on, and cuts the link"
				 : "has a majority, and cuts the link to %s",
			 peer);
		break;
	case FENCE_SOLO:
		snprintf(text, WORDS_BYTES, "goes on without %s%s", peer,
			 kept->forced	  ? ", with a disk that is behind"
			 : fence->refused ? ", whose disk has changes of its own"
					  : "");
		break;
	case FENCE_LOST:
		snprintf(text, WORDS_BYTES, "%s goes on alone: this node resets", peer);
		break;
	default:
		break;
	}
	return text;
}

/* What keeps any such word from being heard. */
static bool is_apart(const struct fence_view *fence, const char *peer, char *why, size_t bytes)
{
	why[0] = '\0';
	if (!peer[0])
		snprintf(why, bytes, "this node is none of a pair of data nodes");
	else if (!fence)
		snprintf(why, bytes, "no gossip process has told of %s yet", peer);
	return why[0] != '\0';
}

const char *fence_no_confirm(const struct fence_view *fence, const struct fence_facts *facts,
			     const char *peer, size_t voters, char *why, size_t bytes)
{
	char text[WORDS_BYTES];

	if (is_apart(fence, peer, why, bytes) || fence->confirmable)
		return why;
	const bool undecided =
		fence->kept.state == FENCE_BOOT || fence->kept.state == FENCE_CAMPAIGN;
	if (!undecided && !fence->waits)
		snprintf(why, bytes, "nothing here waits for that: %s",
			 fence_text(fence, peer, voters, text));
	else if (fence->peer_alive)
		snprintf(why, bytes, "%s is alive, not off: it answers the gossip process", peer);
	else if (!facts->known)
		snprintf(why, bytes, "DRBD has not been heard of yet: see the service drbd");
	else if (facts->connected)
		snprintf(why, bytes, "DRBD has not lost %s yet", peer);
	else
		snprintf(why, bytes,
			 "this disk is the unfinished copy of another one, and nothing can go on "
			 "with it: only %s, or a backup, has the data",
			 peer);
	return why;
}

const char *fence_no_discard(const struct fence_view *fence, const char *peer, char *why,
			     size_t bytes)
{
	if (is_apart(fence, peer, why, bytes) || fence->discardable)
		return why;
	if (!fence->refused)
		snprintf(why, bytes,
			 "nothing here waits for that: DRBD has not refused the link to %s", peer);
	else if (fence->may_write)
		snprintf(why, bytes, "this node goes on with its disk: it is %s that waits", peer);
	else
		snprintf(why, bytes, "%s is not alive: nothing could take the place", peer);
	return why;
}
