/* What runs under a lease, and whom the next holder waits for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "src/init/conditions.c"

enum { SERVER, SHOWS, DATABASE, ADDRESS, COUNT };

/* Its NFS server waits for a disk that hangs. Another service address, which waits for no storage,
 * is held for as long as anything shows it. */
static void who_has_yielded_waits_for_nothing_behind_a_hidden_address(void **state)
{
	(void)state;
	static struct condition storage = {.kind = CONDITION_STORAGE};
	static struct service_def def[COUNT];
	static struct instance instance[COUNT];
	static struct supervisor sv = {.count = COUNT};
	static struct graph_node node[COUNT];
	static uint16_t server = SERVER, address = ADDRESS;
	struct candidate_service about[COUNT] = {0};

	for (size_t i = 0; i < COUNT; i++) {
		instance[i].def = &def[i];
		sv.instance[i] = &instance[i];
		about[i].under = true;
	}
	def[SHOWS].condition = &storage;
	def[SHOWS].condition_count = 1;
	node[SHOWS].requires = &server;
	node[DATABASE].requires = &address;
	node[SHOWS].requires_count = node[DATABASE].requires_count = 1;
	memcpy(sv.node, node, sizeof(node));
	free_what_is_hidden(&sv, about);
	assert_true(about[SERVER].unwaited);
	assert_false(about[SHOWS].unwaited || about[DATABASE].unwaited || about[ADDRESS].unwaited);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(who_has_yielded_waits_for_nothing_behind_a_hidden_address),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
