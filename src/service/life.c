/*
 * The life cycle of one service. The table near the end is all of it: in which state which event
 * leads to which of the functions above it. They change the state, and collect actions that
 * src/init/instance.c carries out. life.h says what the states, events and actions mean.
 */
#include "src/service/life.h"

/* A service that may restart at once has to wait for so long when it fails again. */
#define SHORTEST_DELAY_MS 10
#define SHORTEST_UNDO_MS  10000

struct step {
	struct life *life;
	const struct life_policy *policy;
	uint64_t now_ms;
	unsigned actions;
};

static void enter(struct step *s, enum life_state state, uint64_t timeout_ms)
{
	struct life *life = s->life;

	life->state = state;
	life->since_ms = s->now_ms;
	life->deadline_ms = timeout_ms ? s->now_ms + timeout_ms : 0;
	if (life->stop_asked || life->given_up || state == LIFE_ENDED || state == LIFE_FAILED)
		life->listens = false;
}

/* Of a service in a state in which it runs: oneshots, groups and pools have no process then. */
static bool has_process(const struct step *s)
{
	return !s->policy->runs_nothing && !s->policy->oneshot;
}

/* --- up */

static void launch(struct step *s)
{
	struct life *life = s->life;

	life->bad = life->succeeded = life->timed_out = life->unhealthy = false;
	life->reload_again = false;
	life->undo_due = s->policy->has_undo;
	life->starts++;
	s->actions |= LIFE_DO_START;
	enter(s, LIFE_STARTING, s->policy->start_timeout_ms);
}

/* From here on its sockets take clients, until STOP or until it is given up. */
static void listen(struct step *s)
{
	s->life->listens = true;
	s->life->unused = false;
	s->actions |= LIFE_DO_LISTEN;
	enter(s, LIFE_LISTENING, 0);
}

static void be_ready(struct step *s)
{
	s->life->ready_ms = s->now_ms;
	enter(s, LIFE_READY, 0);
}

static void start(struct step *s)
{
	s->life->stop_asked = s->life->given_up = false;
	if (s->policy->runs_nothing)
		be_ready(s);
	else if (s->policy->on_demand)
		listen(s);
	else
		launch(s);
}

/* It starts, and may have read its configuration before that was changed: reload once it is ready.
 */
static void note_reload(struct step *s)
{
	s->life->reload_again = has_process(s) && s->policy->reload != LIFE_RELOAD_NONE;
}

/* --- reload: with a command it is not ready until that has ended; a signal is sent and that is
 * all, unless the service says more. */

static void reload(struct step *s)
{
	if (s->policy->reload == LIFE_RELOAD_NONE || !has_process(s))
		return;
	s->actions |= LIFE_DO_RELOAD;
	if (s->policy->reload == LIFE_RELOAD_COMMAND)
		enter(s, LIFE_RELOADING, s->policy->start_timeout_ms);
}

static void started(struct step *s)
{
	/* A oneshot is ready by ending well, not by saying so. */
	if (s->policy->oneshot)
		return;
	be_ready(s);
	if (s->life->reload_again)
		reload(s);
	s->life->reload_again = false;
}

/* It reloads, and may have read what has changed since: reload again when that is done. */
static void read_again(struct step *s)
{
	if (s->policy->reload == LIFE_RELOAD_COMMAND)
		s->life->reload_again = true;
	else
		reload(s);
}

static void reloads(struct step *s)
{
	if (has_process(s))
		enter(s, LIFE_RELOADING, s->policy->start_timeout_ms);
}

/* Or it took too long: the service goes on as before. */
static void reloaded(struct step *s)
{
	enter(s, LIFE_READY, 0);
	if (s->life->reload_again)
		reload(s);
	s->life->reload_again = false;
}

/* --- down */

/* Ends what runs: the main process by its signal, later the rest by kill_late. */
static void end_process(struct step *s)
{
	s->actions |= LIFE_DO_SIGNAL;
	enter(s, LIFE_STOPPING, s->policy->stop_timeout_ms);
}

static void clear(struct step *s)
{
	s->actions |= LIFE_DO_KILL;
	enter(s, LIFE_CLEARING, 0);
}

/* One that has been ready for long enough starts its count of failures anew. */
static void forgive_failures(struct step *s)
{
	if (s->now_ms - s->life->ready_ms >= s->policy->healthy_after_ms)
		s->life->failures = 0;
}

static void stop_start(struct step *s)
{
	s->life->stop_asked = true;
	end_process(s);
}

static void stop_run(struct step *s)
{
	s->life->stop_asked = true;
	s->life->failures = 0;
	if (s->policy->runs_nothing)
		enter(s, LIFE_IDLE, 0);
	else if (s->policy->oneshot)
		clear(s); /* nothing runs; the stop command follows once the cgroup is empty */
	else
		end_process(s);
}

static void note_stop(struct step *s)
{
	s->life->stop_asked = true;
	s->life->listens = false;
}

/* How past runs ended is forgotten. */
static void forget(struct step *s)
{
	s->life->failures = s->life->restarts = 0;
	enter(s, LIFE_IDLE, 0);
}

static void rest(struct step *s)
{
	s->life->stop_asked = true;
	forget(s);
}

static void retry(struct step *s)
{
	enter(s, LIFE_IDLE, 0);
}

static void too_late(struct step *s)
{
	s->life->bad = s->life->timed_out = true;
	end_process(s);
}

static void unhealthy(struct step *s)
{
	if (!has_process(s))
		return;
	forgive_failures(s);
	s->life->bad = s->life->unhealthy = true;
	end_process(s);
}

/* It said that it is about to end: no signal, but a deadline. */
static void leave(struct step *s)
{
	if (!has_process(s))
		return;
	if (s->life->state != LIFE_STARTING)
		forgive_failures(s);
	enter(s, LIFE_STOPPING, s->policy->stop_timeout_ms);
}

static void stop_idle(struct step *s)
{
	if (!s->policy->on_demand || !has_process(s))
		return;
	forgive_failures(s);
	s->life->unused = true;
	end_process(s);
}

static void kill_late(struct step *s)
{
	s->life->timed_out = true;
	s->life->deadline_ms = 0;
	s->actions |= LIFE_DO_KILL;
}

static void done(struct step *s)
{
	s->life->succeeded = s->policy->oneshot;
	clear(s);
}

static void failed(struct step *s)
{
	s->life->bad = true;
	clear(s);
}

/* Its sockets could not be opened. */
static void listen_failed(struct step *s)
{
	s->life->listens = false;
	failed(s);
}

/* It ended because it was asked to, and well: a daemon has then tidied up itself, and its stop
 * command is not needed. */
static void stopped(struct step *s)
{
	if (has_process(s) && !s->life->bad)
		s->life->undo_due = false;
	clear(s);
}

/* A daemon ended by itself. */
static void ended(struct step *s)
{
	forgive_failures(s);
	clear(s);
}

static void crashed(struct step *s)
{
	s->life->bad = true;
	ended(s);
}

/* --- after a run */

/* xorshift32: George Marsaglia, Xorshift RNGs, Journal of Statistical Software 8 (2003). */
static uint32_t next_random(uint32_t *state)
{
	*state ^= *state << 13;
	*state ^= *state >> 17;
	*state ^= *state << 5;
	return *state;
}

/* The delay doubles with each failure in a row. It is up to a quarter longer than that, so that
 * services that failed together do not restart together. */
static void back_off(struct step *s)
{
	struct life *life = s->life;
	const bool at_once = s->policy->delay_ms == 0;
	uint64_t delay_ms = at_once ? SHORTEST_DELAY_MS : s->policy->delay_ms;

	if (at_once && life->failures <= 1) {
		enter(s, LIFE_BACKOFF, 1);
		life->deadline_ms = s->now_ms ? s->now_ms : 1; /* 0: none */
		return;
	}
	for (uint32_t i = at_once ? 2 : 1; i < life->failures && delay_ms < s->policy->delay_max_ms;
	     i++)
		delay_ms *= 2;
	if (delay_ms > s->policy->delay_max_ms)
		delay_ms = s->policy->delay_max_ms;
	if (life->random)
		delay_ms += next_random(&life->random) % (delay_ms / 4 + 1);
	/* At least one millisecond: the timer is the only way on. */
	enter(s, LIFE_BACKOFF, delay_ms ? delay_ms : 1);
}

/* One restart more would be more than `limit_restarts` within the window. */
static bool limit_reached(struct step *s)
{
	struct life *life = s->life;
	uint32_t most = s->policy->limit_restarts;

	if (most == 0)
		return false;
	uint64_t earliest_ms = life->restart_ms[(life->restarts - most) % LIFE_RESTARTS_MAX];
	if (life->restarts >= most && s->now_ms - earliest_ms < s->policy->limit_window_ms)
		return true;
	life->restart_ms[life->restarts % LIFE_RESTARTS_MAX] = s->now_ms;
	life->restarts++;
	return false;
}

static void give_up(struct step *s)
{
	s->life->given_up = true;
	if (s->policy->on_limit == LIFE_LIMIT_COMMAND) {
		s->actions |= LIFE_DO_GIVE_UP;
		enter(s, LIFE_GIVING_UP, s->policy->stop_timeout_ms);
		return;
	}
	if (s->policy->on_limit == LIFE_LIMIT_REBOOT)
		s->actions |= LIFE_DO_REBOOT;
	enter(s, LIFE_FAILED, 0);
}

/* A run has ended by itself, and its stop command is done. */
static void restart_or_rest(struct step *s)
{
	struct life *life = s->life;
	const struct life_policy *policy = s->policy;
	bool again = policy->restart == LIFE_RESTART_ALWAYS ||
		     (policy->restart == LIFE_RESTART_ON_FAILURE && life->bad);

	if (policy->on_demand && life->unused) {
		listen(s);
	} else if (policy->on_demand && !life->bad) {
		/* Its work is done until the next client comes; the pause is for one that ends
		 * without taking the client who is there. */
		life->failures = 0;
		back_off(s);
	} else if (!again) {
		life->failures++;
		enter(s, life->bad ? LIFE_FAILED : LIFE_ENDED, 0);
	} else {
		life->failures++;
		if (limit_reached(s))
			give_up(s);
		else
			back_off(s);
	}
}

/* The cgroup is empty: what comes after a run that ended. */
static void emptied(struct step *s)
{
	struct life *life = s->life;

	if (life->succeeded && !life->stop_asked) {
		life->failures = 0;
		be_ready(s);
		return;
	}
	life->succeeded = false;
	if (life->undo_due) {
		life->undo_due = false;
		s->actions |= LIFE_DO_UNDO;
		enter(s, LIFE_UNDOING, life_undo_timeout_ms(s->policy));
	} else if (life->stop_asked) {
		enter(s, LIFE_IDLE, 0);
	} else if (life->given_up) {
		enter(s, LIFE_FAILED, 0);
	} else {
		restart_or_rest(s);
	}
}

/* The whole life cycle, a state a row, an event a column. 0: the event means nothing in that state.
 */
typedef void transition(struct step *s);

/* clang-format off */
static transition *const table[LIFE_STATES][LIFE_EVENTS] = {
/*                   GO     STOP        DEMAND  BECAME_   RELOAD       RELOADS  LEAVES UNUSED     UNHEALTHY  EXIT_OK  EXIT_BAD       EMPTY    TIMER      RESET
                                                READY */
[LIFE_IDLE]      = { start, note_stop,  0,      0,        0,           0,       0,     0,         0,         0,       0,             0,       0,         0 },
[LIFE_LISTENING] = { 0,     rest,       launch, 0,        0,           0,       0,     0,         0,         0,       listen_failed, 0,       0,         0 },
[LIFE_STARTING]  = { 0,     stop_start, 0,      started,  note_reload, 0,       leave, 0,         0,         done,    failed,        0,       too_late,  0 },
[LIFE_READY]     = { 0,     stop_run,   0,      0,        reload,      reloads, leave, stop_idle, unhealthy, ended,   crashed,       0,       0,         0 },
[LIFE_RELOADING] = { 0,     stop_run,   0,      reloaded, read_again,  0,       leave, 0,         0,         ended,   crashed,       0,       reloaded,  0 },
[LIFE_STOPPING]  = { 0,     note_stop,  0,      0,        0,           0,       0,     0,         0,         stopped, failed,        0,       kill_late, 0 },
[LIFE_CLEARING]  = { 0,     note_stop,  0,      0,        0,           0,       0,     0,         0,         0,       0,             emptied, 0,         0 },
[LIFE_UNDOING]   = { 0,     note_stop,  0,      0,        0,           0,       0,     0,         0,         clear,   failed,        0,       kill_late, 0 },
[LIFE_BACKOFF]   = { 0,     rest,       0,      0,        0,           0,       0,     0,         0,         0,       0,             0,       retry,     forget },
[LIFE_GIVING_UP] = { 0,     note_stop,  0,      0,        0,           0,       0,     0,         0,         clear,   clear,         0,       kill_late, 0 },
[LIFE_ENDED]     = { 0,     rest,       0,      0,        0,           0,       0,     0,         0,         0,       0,             0,       0,         forget },
[LIFE_FAILED]    = { 0,     rest,       0,      0,        0,           0,       0,     0,         0,         0,       0,             0,       0,         forget },
};
/* clang-format on */

unsigned life_step(struct life *life, const struct life_policy *policy, enum life_event event,
		   uint64_t now_ms)
{
	struct step s = {.life = life, .policy = policy, .now_ms = now_ms};

	if (event == LIFE_TIMER && (life->deadline_ms == 0 || now_ms < life->deadline_ms))
		return 0;
	transition *act = table[life->state][event];
	if (act)
		act(&s);
	return s.actions;
}

void life_extend(struct life *life, uint64_t now_ms, uint64_t more_ms)
{
	bool its_own = life->state == LIFE_STARTING || life->state == LIFE_RELOADING ||
		       life->state == LIFE_STOPPING || life->state == LIFE_UNDOING;

	if (its_own && life->deadline_ms && now_ms + more_ms > life->deadline_ms)
		life->deadline_ms = now_ms + more_ms;
}

uint32_t life_undo_timeout_ms(const struct life_policy *policy)
{
	const uint32_t stop_ms = policy->stop_timeout_ms;

	return policy->oneshot || stop_ms == 0 || stop_ms > SHORTEST_UNDO_MS ? stop_ms
									     : SHORTEST_UNDO_MS;
}

bool life_is_active(const struct life *life)
{
	switch (life->state) {
	case LIFE_LISTENING:
	case LIFE_STARTING:
	case LIFE_READY:
	case LIFE_RELOADING:
	case LIFE_STOPPING:
	case LIFE_CLEARING:
	case LIFE_UNDOING:
	case LIFE_GIVING_UP:
		return true;
	default:
		return false;
	}
}

bool life_is_up(const struct life *life)
{
	return life->state == LIFE_READY || life->state == LIFE_RELOADING || life->listens;
}

const char *life_state_name(enum life_state state)
{
	static const char *const name[LIFE_STATES] = {
		[LIFE_IDLE] = "down",		[LIFE_LISTENING] = "listening",
		[LIFE_STARTING] = "starting",	[LIFE_READY] = "ready",
		[LIFE_RELOADING] = "reloading", [LIFE_STOPPING] = "stopping",
		[LIFE_CLEARING] = "clearing",	[LIFE_UNDOING] = "undoing",
		[LIFE_BACKOFF] = "backoff",	[LIFE_GIVING_UP] = "giving up",
		[LIFE_ENDED] = "ended",		[LIFE_FAILED] = "failed",
	};
	return state < LIFE_STATES ? name[state] : "?";
}
