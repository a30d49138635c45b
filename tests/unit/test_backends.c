/* Which PHP nodes are asked, and that the program for the kernel does just that: it is run here by
 * a small interpreter of the few instructions that it may hold. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "services/web/backends/gate.h"

static struct backend made(uint8_t last, enum backend_state state, bool ready)
{
	return (struct backend){
		.address.s_addr = htonl(0x0a4d0000u | last), .state = state, .ready = ready};
}

static void who_is_open(void **unused)
{
	static const struct {
		enum backend_state state[3];
		bool ready[3], shut[3];
	} row[] = {
		{{BACKEND_ALIVE, BACKEND_ALIVE, BACKEND_ALIVE}, {1, 1, 1}, {0, 0, 0}},
		{{BACKEND_ALIVE, BACKEND_ALIVE, BACKEND_GONE}, {1, 0, 1}, {0, 1, 1}},
		{{BACKEND_ALIVE, BACKEND_SUSPECT, BACKEND_UNKNOWN}, {1, 1, 1}, {0, 1, 1}},
		/* Nobody is ready: all that could be. */
		{{BACKEND_ALIVE, BACKEND_SUSPECT, BACKEND_GONE}, {0, 1, 1}, {0, 0, 1}},
		{{BACKEND_UNKNOWN, BACKEND_UNKNOWN, BACKEND_GONE}, {0, 0, 0}, {0, 0, 1}},
		/* Nobody is there: all. */
		{{BACKEND_GONE, BACKEND_GONE, BACKEND_GONE}, {0, 0, 0}, {0, 0, 0}},
	};

	(void)unused;
	for (size_t r = 0; r < sizeof(row) / sizeof(row[0]); r++) {
		struct backend backend[3];
		size_t open = 0;
		for (size_t i = 0; i < 3; i++)
			backend[i] = made((uint8_t)i, row[r].state[i], row[r].ready[i]);
		for (size_t i = 0; i < 3; i++)
			open += !row[r].shut[i];
		assert_int_equal(backends_choose(backend, 3), open);
		for (size_t i = 0; i < 3; i++)
			assert_int_equal(backend[i].shut, row[r].shut[i]);
	}
}

/* Where a connect(2) by `uid` to an address goes, by the program. */
static uint32_t run(const struct bpf_insn *insn, size_t count, uint32_t uid, uint32_t address,
		    uint16_t port)
{
	struct bpf_sock_addr context = {.user_ip4 = address, .user_port = htons(port)};
	uint32_t r[11] = {0, 0xc0}; /* the second stands for the context */

	for (size_t at = 0; at < count; at++) {
		const struct bpf_insn *i = &insn[at];
		bool jump = false;
		switch (i->code) {
		case BPF_LDX | BPF_MEM | BPF_W:
			assert_int_equal(r[i->src_reg], 0xc0);
			memcpy(&r[i->dst_reg], (const char *)&context + i->off, sizeof(uint32_t));
			break;
		case BPF_STX | BPF_MEM | BPF_W:
			assert_int_equal(r[i->dst_reg], 0xc0);
			memcpy((char *)&context + i->off, &r[i->src_reg], sizeof(uint32_t));
			break;
		case BPF_ALU64 | BPF_MOV | BPF_X:
			r[i->dst_reg] = r[i->src_reg];
			break;
		case BPF_ST | BPF_MEM | BPF_W: /* the stack, for setsockopt */
		case BPF_ALU64 | BPF_ADD | BPF_K:
			break;
		case BPF_ALU | BPF_END | BPF_TO_BE:
			r[i->dst_reg] = htons((uint16_t)r[i->dst_reg]);
			break;
		case BPF_ALU | BPF_ADD | BPF_X:
			r[i->dst_reg] += r[i->src_reg];
			break;
		case BPF_ALU | BPF_MOD | BPF_K:
			r[i->dst_reg] %= (uint32_t)i->imm;
			break;
		case BPF_JMP | BPF_JA:
			jump = true;
			break;
		case BPF_JMP | BPF_CALL:
			assert_true(i->imm == BPF_FUNC_get_current_uid_gid ||
				    (i->imm == BPF_FUNC_setsockopt && uid != 0 && port != 9002));
			r[0] = uid;
			for (size_t k = 1; k <= 5; k++)
				r[k] = 0xdead; /* what a call leaves of them is not known */
			break;
		case BPF_JMP32 | BPF_JEQ | BPF_K:
			jump = r[i->dst_reg] == (uint32_t)i->imm;
			break;
		case BPF_JMP32 | BPF_JNE | BPF_K:
			jump = r[i->dst_reg] != (uint32_t)i->imm;
			break;
		case BPF_ALU64 | BPF_MOV | BPF_K:
			r[i->dst_reg] = (uint32_t)i->imm;
			break;
		case BPF_JMP | BPF_EXIT:
			assert_int_equal(r[0], 1);
			assert_int_equal(context.user_port, htons(port));
			return context.user_ip4;
		default:
			fail();
		}
		at += jump ? (size_t)i->off : 0;
	}
	fail(); /* it ran off its end */
	return 2;
}

static void the_program_leads_to_an_open_one_in_turn(void **unused)
{
	static struct backend backend[BACKENDS_MAX];
	static struct bpf_insn insn[GATE_INSNS_MAX];
	static const uint16_t port[] = {9000, 20555, 9001};

	(void)unused;
	for (size_t shut = 0; shut <= BACKENDS_MAX; shut += 3) {
		for (size_t i = 0; i < BACKENDS_MAX; i++) {
			backend[i] = made((uint8_t)(i + 100), BACKEND_ALIVE, true);
			backend[i].shut = i * 37 % BACKENDS_MAX < shut;
		}
		size_t count = gate_program(backend, BACKENDS_MAX, port, 3, insn);
		size_t asked[BACKENDS_MAX] = {0}, open = BACKENDS_MAX - shut;
		if (open == 0) {
			assert_int_equal(count, 0);
			continue;
		}
		assert_in_range(count, 1, GATE_INSNS_MAX);
		for (size_t i = 0; i < BACKENDS_MAX; i++) {
			uint32_t address = backend[i].address.s_addr;
			size_t to = ntohl(run(insn, count, 33, address, 9000)) - 0x0a4d0000u - 100;
			assert_int_equal(run(insn, count, 33, address, 20555) != address,
					 backend[i].shut);
			assert_int_equal(run(insn, count, 33, address, 9001) !=
						 backend[to].address.s_addr,
					 backend[i].shut);
			assert_in_range(to, 0, BACKENDS_MAX - 1);
			assert_false(backend[to].shut);
			assert_true(backend[i].shut || to == i);
			asked[to]++;
			assert_int_equal(run(insn, count, 33, address, 9002), address);
			assert_int_equal(run(insn, count, 0, address, 9000), address);
		}
		for (size_t i = 0; i < BACKENDS_MAX; i++)
			assert_in_range(asked[i], backend[i].shut ? 0 : 1 + shut / open,
					backend[i].shut ? 0 : 1 + (shut + open - 1) / open);
		assert_int_equal(run(insn, count, 33, htonl(0x7f000001), 9000), htonl(0x7f000001));
	}
}

static void no_port_or_no_node_no_program(void **unused)
{
	struct backend backend[2] = {made(1, BACKEND_ALIVE, true), made(2, BACKEND_ALIVE, true)};
	struct bpf_insn insn[GATE_INSNS_MAX];
	const uint16_t port[] = {9000};

	(void)unused;
	backends_choose(backend, 2);
	assert_int_equal(gate_program(backend, 2, port, 0, insn), 0);
	assert_int_equal(gate_program(backend, 0, port, 1, insn), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(who_is_open),
		cmocka_unit_test(the_program_leads_to_an_open_one_in_turn),
		cmocka_unit_test(no_port_or_no_node_no_program),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
