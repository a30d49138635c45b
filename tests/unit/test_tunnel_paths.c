/* The tunnel's probes, against networks that drop large packets, lose some, or are gone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "services/node/network/paths.h"
#include "src/cluster/fence.h"

#define PEERS 3
#define DEAD  0

struct world {
	uint32_t mtu, passes[PEERS]; /* the largest packet that reaches each peer */
	struct path path[PEERS];
};

static enum paths_verdict run(struct world *world, int rounds)
{
	enum paths_verdict verdict = PATHS_UNKNOWN;

	while (rounds-- > 0) {
		for (size_t i = 0; i < PEERS; i++) {
			world->path[i].small = world->passes[i] != DEAD;
			world->path[i].full = world->passes[i] >= world->mtu;
		}
		verdict = paths_judge(world->path, PEERS, &world->mtu);
	}
	return verdict;
}

static void the_narrowest_path_sets_the_mtu(void **state)
{
	struct world world = {.mtu = 9000, .passes = {1500, 1420, DEAD}};

	(void)state;
	assert_int_equal(run(&world, 1), PATHS_UNKNOWN);
	assert_int_equal(run(&world, 100), PATHS_GOOD);
	assert_int_equal(world.mtu, 1400);
}

static void loss_and_dead_peers_change_nothing(void **state)
{
	struct world world = {.mtu = 1500};

	(void)state;
	assert_int_equal(run(&world, 100), PATHS_GOOD);
	for (int i = 0; i < 100; i++) {
		world.passes[0] = i % PATH_ROUNDS ? 100 : 1500;
		assert_int_equal(run(&world, 1), PATHS_GOOD);
	}
	assert_int_equal(world.mtu, 1500);
}

/* One compromised peer must not make every node fail. */
static void the_tunnel_is_broken_only_if_most_paths_are(void **state)
{
	struct world world = {.mtu = 1500, .passes = {100, 1500, 1500}};

	(void)state;
	assert_int_equal(run(&world, 100), PATHS_GOOD);
	assert_true(path_is_broken(&world.path[0]));
	world.passes[1] = 100;
	assert_int_equal(run(&world, PATH_ROUNDS), PATHS_BROKEN);
	world.passes[1] = 1500;
	assert_int_equal(run(&world, 1), PATHS_GOOD);
}

/* A peer for each letter, of the roles data, php, php, web, web: it responds (+), is alive and
 * silent (-), or is dead (x). */
static void respond(struct path *path, const char *peers)
{
	static const char *const roles[] = {"data", "php", "php", "web", "web"};

	for (size_t i = 0; peers[i]; i++) {
		path[i].role = roles[i];
		path[i].full = peers[i] == '+';
		path[i].alive = peers[i] == '-'; /* unknown while it responds */
	}
}

static uint32_t unreached(const char *peers)
{
	struct path path[5] = {0};

	respond(path, peers);
	return paths_unreached(path, 5);
}

static void only_live_clients_count_as_unreached(void **state)
{
	(void)state;
	assert_int_equal(unreached("-++++"), 0);
	assert_int_equal(unreached("-x+x+"), 0);
	assert_int_equal(unreached("-xxxx"), 0);
	assert_int_equal(unreached("--+++"), 1);
	assert_int_equal(unreached("--x++"), 2);
	assert_int_equal(unreached("----+"), FENCE_UNREACHED_MOST);
	assert_int_equal(unreached("+-x--"), FENCE_UNREACHED_ALL);
}

static bool misses_a_role(const char *own_role, const char *peers, int rounds)
{
	struct path path[5] = {0};
	uint32_t mtu = 1500;

	while (rounds-- > 0) {
		respond(path, peers);
		paths_judge(path, 5, &mtu);
	}
	return paths_miss_a_role(path, 5, own_role);
}

static void a_node_is_degraded_when_it_misses_a_whole_role(void **state)
{
	(void)state;
	assert_true(misses_a_role("data", "+--++", PATH_BLOCKED_ROUNDS));
	assert_true(misses_a_role("data", "+++x-", PATH_BLOCKED_ROUNDS));
	assert_true(misses_a_role("web", "-++++", PATH_BLOCKED_ROUNDS));
	assert_false(misses_a_role("data", "-----", PATH_BLOCKED_ROUNDS - 1));
	assert_false(misses_a_role("data", "--+-+", PATH_BLOCKED_ROUNDS));
	assert_false(misses_a_role("data", "+xx++", PATH_BLOCKED_ROUNDS));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_narrowest_path_sets_the_mtu),
		cmocka_unit_test(only_live_clients_count_as_unreached),
		cmocka_unit_test(a_node_is_degraded_when_it_misses_a_whole_role),
		cmocka_unit_test(loss_and_dead_peers_change_nothing),
		cmocka_unit_test(the_tunnel_is_broken_only_if_most_paths_are),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
