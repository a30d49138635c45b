#include "src/init/verify.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "src/init/filters.h"

#define PASSED_MAX 16

static struct {
	struct helper helper;
	uint64_t deadline_ms;
	uint8_t tried[DIGEST_BYTES]; /* by the last command */
	bool refused;		     /* ... and nobody was told yet */
	/* The latest that passed: `apply` asks for a check, then for the reload. */
	uint8_t passed[PASSED_MAX][DIGEST_BYTES];
	size_t passed_count;
	bool over; /* on_end is due */
	void (*on_end)(void);
} state;

static void add_text(crypto_generichash_state *hash, const char *text, size_t size)
{
	crypto_generichash_update(hash, (const uint8_t *)&size, sizeof(size));
	crypto_generichash_update(hash, (const uint8_t *)text, size);
}

/* Of all that the outcome depends on. */
static void digest_of(const struct service_def *def, uint8_t digest[DIGEST_BYTES])
{
	crypto_generichash_state hash;

	crypto_generichash_init(&hash, NULL, 0, DIGEST_BYTES);
	add_text(&hash, def->name, strlen(def->name));
	for (size_t i = 0; i < def->verify.argv.count; i++)
		add_text(&hash, def->verify.argv.word[i], strlen(def->verify.argv.word[i]));
	for (size_t i = 0; i < def->template_count; i++)
		add_text(&hash, def->template[i].text, def->template[i].size);
	crypto_generichash_final(&hash, digest, DIGEST_BYTES);
}

/* What counts already is not tried again: it must not hold up another service's change. */
static bool is_known(const struct supervisor *sv, const char *name,
		     const uint8_t digest[DIGEST_BYTES])
{
	const int present = config_find(sv->config, name);
	uint8_t other[DIGEST_BYTES];

	for (size_t i = 0; i < state.passed_count && i < PASSED_MAX; i++)
		if (memcmp(state.passed[i], digest, DIGEST_BYTES) == 0)
			return true;
	if (present < 0)
		return false;
	digest_of(&sv->config->service[present], other);
	return memcmp(other, digest, DIGEST_BYTES) == 0;
}

static void ended(struct helper *helper)
{
	state.deadline_ms = 0;
	state.over = true;
	state.refused = !helper->good;
	if (helper->good)
		memcpy(state.passed[state.passed_count++ % PASSED_MAX], state.tried, DIGEST_BYTES);
	if (helper->killed)
		snprintf(helper->text, sizeof(helper->text), "it has not ended in time");
}

/* The definition with its templates beside their places. False: out of memory. */
static bool put_beside(struct arena *arena, struct service_def *def)
{
	struct template_def *beside =
		arena_alloc(arena, (def->template_count + 1) * sizeof(*beside));

	for (size_t i = 0; beside && i < def->template_count; i++) {
		beside[i] = def->template[i];
		beside[i].path = arena_printf(arena, "%s.next", beside[i].path);
		if (!beside[i].path)
			return false;
	}
	def->template = beside;
	return beside;
}

static bool start(struct supervisor *sv, const struct service_def *service,
		  struct config_report *report)
{
	struct service_def def = *service;
	struct helper_run run = {.service = &def, .command = &def.verify, .makes_files = true};
	struct arena arena = {0};
	char error[REASON_BYTES] = "";
	const char *what = "memory";

	if (def.seccomp.count > 0 &&
	    !(run.seccomp = filter_get(&def.seccomp, error, sizeof(error)))) {
		config_report_add(report, def.file, 0, "seccomp: %s", error);
		return false;
	}
	helper_init(&state.helper, sv, NULL, def.name, "verify", ended);
	const bool started =
		put_beside(&arena, &def) && helper_start(&state.helper, &run, &what) == 0;
	state.deadline_ms =
		started && def.start_timeout_ms ? loop_now_ms() + def.start_timeout_ms : 0;
	if (!started)
		config_report_add(report, def.file, 0, "verify: %s: %s", what, strerror(errno));
	arena_free(&arena);
	return started;
}

bool verify_config(struct supervisor *sv, const struct config *config, struct config_report *report)
{
	for (size_t i = 0; i < config->service_count; i++) {
		const struct service_def *def = &config->service[i];
		uint8_t digest[DIGEST_BYTES];

		if (def->verify.argv.count == 0)
			continue;
		digest_of(def, digest);
		if (is_known(sv, def->name, digest))
			continue;
		if (state.helper.running)
			return false;
		if (state.refused && memcmp(state.tried, digest, DIGEST_BYTES) == 0) {
			state.refused = false;
			config_report_add(report, def->name, 0,
					  "%s refuses the new configuration: %s",
					  def->verify.argv.word[0], state.helper.text);
			return true;
		}
		memcpy(state.tried, digest, DIGEST_BYTES);
		state.refused = false;
		return !start(sv, def, report);
	}
	return true;
}

void verify_on_end(void (*call)(void))
{
	state.on_end = call;
}

bool verify_running(void)
{
	return state.helper.running;
}

bool verify_reaped(pid_t pid, int status)
{
	return state.helper.running && helper_reaped(&state.helper, pid, status);
}

void verify_timer(uint64_t now_ms)
{
	struct helper *helper = &state.helper;

	if (state.deadline_ms && state.deadline_ms <= now_ms) {
		state.deadline_ms = 0;
		helper_kill(helper);
	}
	if (helper->again_at_ms && helper->again_at_ms <= now_ms)
		helper_timer(helper);
	if (state.over && state.on_end) {
		state.over = false;
		state.on_end();
	}
}

uint64_t verify_next_ms(void)
{
	return state.helper.again_at_ms ? state.helper.again_at_ms : state.deadline_ms;
}
