/* supervisor fence [--json]; supervisor fence confirm|discard NODE [--yes] */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "services/storage/drbd/feature.h"
#include "services/storage/drbd/state.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/cli/client.h"
#include "src/cli/confirm.h"

struct printer {
	bool json, first, voters;
};

static const char *yes_no(bool yes)
{
	return yes ? "yes" : "no";
}

static const char *shown_state(const struct control_fence *f)
{
	return f->known ? fence_state_name(f->view.kept.state) : "unknown";
}

static const char *shown_text(const struct control_fence *f)
{
	static char text[WORDS_BYTES];

	return fence_text(&f->view, f->peer, f->voters, text);
}

/* A new disk takes hours. Empty if nothing is being copied. */
static const char *progress(void)
{
	static char text[64];
	char proc[4096];

	return small_file_read(AT_FDCWD, "/proc/drbd", proc, sizeof(proc)) > 0 &&
			       drbd_progress(proc, text, sizeof(text))
		       ? text
		       : "";
}

static void print_fence(const struct control_fence *f)
{
	const char *state = shown_state(f), *text = shown_text(f);

	printf("%s%s%s%s%s: %s\n", client_colour(state), state, client_colour_end(),
	       f->peer[0] ? ", peer " : "", f->peer,
	       text[0]	     ? text
	       : !f->peer[0] ? "this node is none of a pair of data nodes, at most a voter"
			     : "nothing was heard of it yet");
	if (f->peer[0])
		printf("may write %s; epoch %u; this life %016llx, the peer's %016llx (%s)\n",
		       yes_no(f->view.may_write), f->view.kept.certificate.epoch,
		       (unsigned long long)f->boot_id, (unsigned long long)f->view.peer_boot,
		       f->view.peer_alive ? "alive" : "not alive");
	if (f->peer[0] && f->drbd.known)
		printf("DRBD: %s%s, this disk %sup to date, the peer's %s\n",
		       f->drbd.connected ? "connected" : "not connected",
		       f->drbd.cut ? " (cut)" : "", f->drbd.up_to_date ? "" : "not ",
		       f->drbd.linked	       ? "up to date"
		       : f->drbd.peer_outdated ? "behind"
					       : "not known to be behind");
	const char *copied = progress();
	if (*copied)
		printf("the disks: %s\n", copied);
	if (f->drbd.outdated)
		printf("this disk is behind: %s went on without this node\n", f->peer);
	printf("majority of the voters alive: %s\nvoters:", yes_no(f->quorum));
}

static void json_fence(struct printer *p, const struct control_fence *f)
{
	char boot[20];

	json_open(&p->first, NULL, '{');
	json_string(&p->first, "state", shown_state(f));
	json_string(&p->first, "peer", f->peer);
	json_string(&p->first, "text", shown_text(f));
	json_bool(&p->first, "may_write", f->view.may_write);
	json_number(&p->first, "epoch", f->view.kept.certificate.epoch);
	snprintf(boot, sizeof(boot), "%016llx", (unsigned long long)f->boot_id);
	json_string(&p->first, "boot", boot);
	snprintf(boot, sizeof(boot), "%016llx", (unsigned long long)f->view.peer_boot);
	json_string(&p->first, "peer_boot", boot);
	json_bool(&p->first, "peer_alive", f->view.peer_alive);
	json_bool(&p->first, "quorum", f->quorum);
	json_bool(&p->first, "draining", f->draining);
	json_bool(&p->first, "known", f->drbd.known);
	json_bool(&p->first, "connected", f->drbd.connected);
	json_bool(&p->first, "linked", f->drbd.linked);
	json_bool(&p->first, "up_to_date", f->drbd.up_to_date);
	json_bool(&p->first, "peer_outdated", f->drbd.peer_outdated);
	json_bool(&p->first, "cut", f->drbd.cut);
	json_bool(&p->first, "outdated", f->drbd.outdated);
	json_bool(&p->first, "primary", f->drbd.primary);
	json_string(&p->first, "progress", progress());
	json_open(&p->first, "voters", '{');
	p->voters = true;
}

static void each(void *owner, const struct control_record *record)
{
	struct printer *p = owner;

	if (record->type == CONTROL_FENCE_RECORD && p->json)
		json_fence(p, &record->fence);
	else if (record->type == CONTROL_FENCE_RECORD)
		print_fence(&record->fence);
	else if (record->type == CONTROL_VOICE_RECORD && p->json)
		json_string(&p->first, record->voice.name, record->voice.what);
	else if (record->type == CONTROL_VOICE_RECORD)
		printf(" %s (%s)", record->voice.name, record->voice.what);
}

static int show(const struct client_options *options)
{
	struct control_request request = {.verb = CONTROL_FENCE};
	struct printer printer = {.json = options->json, .first = true};
	int code = client_call(options, &request, each, &printer, NULL, 0);

	if (printer.voters) {
		json_close(&printer.first, '}');
		json_close(&printer.first, '}');
	} else if (code == EXIT_FINE) {
		putchar('\n');
	}
	return code;
}

static void take_fence(void *owner, const struct control_record *record)
{
	if (record->type == CONTROL_FENCE_RECORD)
		*(struct control_fence *)owner = record->fence;
}

/* Nobody is asked for a word that nothing waits for. */
static bool is_waited_for(const struct client_options *options, const struct control_request *word,
			  struct control_fence *fence)
{
	struct control_request request = {.verb = CONTROL_FENCE};
	const bool discard = word->verb == CONTROL_DISCARD;
	char lack[CONTROL_TEXT_BYTES];

	if (client_call(options, &request, take_fence, fence, NULL, 0) != EXIT_FINE)
		return false;
	const struct fence_view *view = fence->known ? &fence->view : NULL;
	if (discard)
		fence_no_discard(view, fence->peer, lack, sizeof(lack));
	else
		fence_no_confirm(view, &fence->drbd, fence->peer, fence->voters, lack,
				 sizeof(lack));
	if (!discard && fence->peer[0] && strcmp(fence->peer, word->node) != 0)
		log_warnx("%s is not the other data node of this one (%s)", word->node,
			  fence->peer);
	else if (discard && strcmp(fence->peer, word->node) == 0)
		log_warnx("%s gives up what its disk has, if it is told so there", word->node);
	else if (lack[0])
		log_warnx("%s", lack);
	else
		return true;
	return false;
}

static bool is_typed(const char *node, const char *question)
{
	char answer[NAME_BYTES + 2] = "";

	if (!confirm_has_terminal()) {
		log_warnx("not confirmed: there is no terminal to ask at, and no --yes");
		return false;
	}
	fprintf(stderr, "%s: type its name to go on: ", question);
	confirm_read(answer, sizeof(answer));
	if (strcmp(answer, node) == 0)
		return true;
	log_warnx("not confirmed");
	return false;
}

/* These two can lose what was acknowledged, and nothing else here. */
static bool is_sure_to_confirm(const struct client_options *options, const char *node,
			       bool outdated)
{
	char question[NAME_BYTES + 32];

	if (outdated)
		fprintf(stderr,
			"The disk of this node is BEHIND: %s went on without it. All that was\n"
			"written since the two were last connected is lost with this step. If the\n"
			"disk of %s can be saved, start %s instead.\n",
			node, node, node);
	if (options->yes)
		return true;
	fprintf(stderr,
		"This node is going to write without %s.\n"
		"If %s still runs, even if nobody reaches it, both write, and what one of them\n"
		"acknowledged is thrown away. If %s ran on after this node had stopped, what it\n"
		"wrote since is thrown away as well. So first: switch its machine off, see that\n"
		"it is off, and, if both were off, start first the one that ran last.\n",
		node, node, node);
	snprintf(question, sizeof(question), "%s is off, and stays off", node);
	return is_typed(node, question);
}

static bool is_sure_to_discard(const struct client_options *options, const char *node,
			       const char *peer)
{
	char question[NAME_BYTES + 48];

	if (options->yes)
		return true;
	fprintf(stderr,
		"The disks of %s and %s have changes of their own each. All that was written\n"
		"on %s alone is LOST with this step: its disk becomes a copy of that of %s.\n"
		"If %s has what you need, look at what is on it first, or do the same on %s.\n",
		node, peer, node, peer, node, peer);
	snprintf(question, sizeof(question), "%s gives up what only its disk has", node);
	return is_typed(node, question);
}

int cmd_fence(int argc, char **argv)
{
	struct client_options options;
	struct control_request request = {.verb = CONTROL_CONFIRM};
	struct control_fence fence = {0};

	if (client_options(argc, argv, 0, 2, &options) < 0)
		return EXIT_USAGE;
	if (options.arguments == 0)
		return show(&options);
	if (strcmp(options.argument[0], "discard") == 0)
		request.verb = CONTROL_DISCARD;
	if ((strcmp(options.argument[0], "confirm") != 0 && request.verb != CONTROL_DISCARD) ||
	    options.arguments != 2)
		return usage_error(argv[0], "found %s, expected confirm or discard, and a node",
				   options.argument[0]);
	if (client_node(&request, options.argument[1]) < 0)
		return EXIT_NO;
	if (!is_waited_for(&options, &request, &fence))
		return EXIT_NO;
	if (request.verb == CONTROL_DISCARD
		    ? !is_sure_to_discard(&options, request.node, fence.peer)
		    : !is_sure_to_confirm(&options, request.node, fence.drbd.outdated))
		return EXIT_NO;
	return client_follow(&options, &request);
}
