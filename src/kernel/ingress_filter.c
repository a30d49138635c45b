#include "src/kernel/ingress_filter.h"

#include <linux/if_ether.h>
#include <linux/if_link.h>
#include <stddef.h>
#include <string.h>
#include <unistd.h>

#include "src/kernel/bpf.h"

struct program {
	struct bpf_insn *insn; /* DOOR_INSNS_MAX */
	size_t used;
	size_t pass[32]; /* jumps to the end, where the packet is let through */
	size_t passes;
};

#define PUT(p, ...)	((p)->insn[(p)->used++] = BPF_INSN(__VA_ARGS__))
#define PASS_IF(p, ...) ((p)->pass[(p)->passes++] = (p)->used, PUT(p, __VA_ARGS__))

enum { TCP_SYN = 0x02, TCP_ACK = 0x10 };
enum { PACKET = BPF_REG_2, END = BPF_REG_3, HERE = BPF_REG_4, FIELD = BPF_REG_5 };

static void load_field(struct program *p, uint8_t size, int offset)
{
	PUT(p, BPF_LDX | BPF_MEM | size, FIELD, PACKET, offset, 0);
}

/* Packets that are shorter pass. */
static void reach(struct program *p, size_t bytes)
{
	PUT(p, BPF_ALU64 | BPF_MOV | BPF_X, HERE, PACKET, 0, 0);
	PUT(p, BPF_ALU64 | BPF_ADD | BPF_K, HERE, 0, 0, (uint32_t)bytes);
	PASS_IF(p, BPF_JMP | BPF_JGT | BPF_X, HERE, END, 0, 0);
}

static void drop(struct program *p)
{
	PUT(p, BPF_ALU64 | BPF_MOV | BPF_K, BPF_REG_0, 0, 0, XDP_DROP);
	PUT(p, BPF_JMP | BPF_EXIT, 0, 0, 0, 0);
}

static void begin(struct program *p)
{
	PUT(p, BPF_LDX | BPF_MEM | BPF_W, PACKET, BPF_REG_1, offsetof(struct xdp_md, data), 0);
	PUT(p, BPF_LDX | BPF_MEM | BPF_W, END, BPF_REG_1, offsetof(struct xdp_md, data_end), 0);
	reach(p, ETH_HLEN);
	load_field(p, BPF_H, 12);
}

/* What has not been dropped passes. Returns the program's length. */
static size_t end(struct program *p)
{
	for (size_t i = 0; i < p->passes; i++)
		p->insn[p->pass[i]].off = (int16_t)(p->used - p->pass[i] - 1);
	PUT(p, BPF_ALU64 | BPF_MOV | BPF_K, BPF_REG_0, 0, 0, XDP_PASS);
	PUT(p, BPF_JMP | BPF_EXIT, 0, 0, 0, 0);
	return p->used;
}

/* A TCP segment that asks for a connection to the address: dropped. Offsets are of RFC 791, 8200
 * and 9293 behind an Ethernet header; there are no IP options. */
static void drop_asking(struct program *p, int protocol_at, int address_at, const uint32_t *address,
			size_t words, int tcp_at)
{
	reach(p, (size_t)tcp_at + 20);
	load_field(p, BPF_B, protocol_at);
	PASS_IF(p, BPF_JMP32 | BPF_JNE | BPF_K, FIELD, 0, 0, IPPROTO_TCP);
	for (size_t i = 0; i < words; i++) {
		load_field(p, BPF_W, address_at + (int)i * 4);
		PASS_IF(p, BPF_JMP32 | BPF_JNE | BPF_K, FIELD, 0, 0, address[i]);
	}
	load_field(p, BPF_B, tcp_at + 13);
	PUT(p, BPF_ALU64 | BPF_AND | BPF_K, FIELD, 0, 0, TCP_SYN | TCP_ACK);
	PASS_IF(p, BPF_JMP32 | BPF_JNE | BPF_K, FIELD, 0, 0, TCP_SYN);
	drop(p);
}

size_t door_without_new(const struct cluster_address *address, struct bpf_insn insn[DOOR_INSNS_MAX])
{
	struct program p = {.insn = insn};
	uint32_t words[4];

	begin(&p);
	size_t other = p.used;
	PUT(&p, BPF_JMP32 | BPF_JNE | BPF_K, FIELD, 0, 0, htons(ETH_P_IP));
	drop_asking(&p, 23, 30, &address->address.address.s_addr, 1, 34);
	p.insn[other].off = (int16_t)(p.used - other - 1);
	if (address->address6.length > 0) {
		memcpy(words, &address->address6.address, sizeof(words));
		PASS_IF(&p, BPF_JMP32 | BPF_JNE | BPF_K, FIELD, 0, 0, htons(ETH_P_IPV6));
		drop_asking(&p, 20, 38, words, 4, 54);
	}
	return end(&p);
}

size_t door_without_requests(struct bpf_insn insn[DOOR_INSNS_MAX])
{
	enum { HEADERS = BPF_REG_6 };
	struct program p = {.insn = insn};

	begin(&p);
	PASS_IF(&p, BPF_JMP32 | BPF_JNE | BPF_K, FIELD, 0, 0, htons(ETH_P_IP));
	reach(&p, 34 + 20);
	load_field(&p, BPF_B, 23);
	PASS_IF(&p, BPF_JMP32 | BPF_JNE | BPF_K, FIELD, 0, 0, IPPROTO_TCP);
	/* Dropped: with IP options, which nobody here sends; one that asks for a connection; and
	 * one that is longer than its headers. */
	load_field(&p, BPF_B, 14);
	size_t options = p.used;
	PUT(&p, BPF_JMP32 | BPF_JNE | BPF_K, FIELD, 0, 0, 0x45);
	load_field(&p, BPF_B, 34 + 13);
	size_t asks = p.used;
	PUT(&p, BPF_JMP32 | BPF_JSET | BPF_K, FIELD, 0, 0, TCP_SYN);
	load_field(&p, BPF_B, 34 + 12);
	PUT(&p, BPF_ALU64 | BPF_AND | BPF_K, FIELD, 0, 0, 0xf0);
	PUT(&p, BPF_ALU64 | BPF_RSH | BPF_K, FIELD, 0, 0, 2);
	PUT(&p, BPF_ALU64 | BPF_MOV | BPF_X, HEADERS, FIELD, 0, 0);
	load_field(&p, BPF_H, 16);
	PUT(&p, BPF_ALU | BPF_END | BPF_TO_BE, FIELD, 0, 0, 16);
	PUT(&p, BPF_ALU64 | BPF_SUB | BPF_K, FIELD, 0, 0, 20);
	PASS_IF(&p, BPF_JMP | BPF_JLE | BPF_X, FIELD, HEADERS, 0, 0);
	p.insn[options].off = (int16_t)(p.used - options - 1);
	p.insn[asks].off = (int16_t)(p.used - asks - 1);
	drop(&p);
	return end(&p);
}

int door_shut(int interface, const struct bpf_insn *insn, size_t count)
{
	int fd = bpf_load(BPF_PROG_TYPE_XDP, BPF_XDP, insn, count);
	if (fd < 0)
		return -1;
	int door = bpf_attach(fd, (uint32_t)interface, BPF_XDP, XDP_FLAGS_SKB_MODE);
	close(fd);
	return door;
}
