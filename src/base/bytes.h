/* Numbers and addresses in packets, big endian and at any alignment. */
#ifndef SUPERVISOR_BASE_BYTES_H
#define SUPERVISOR_BASE_BYTES_H

#include <netinet/in.h>
#include <stdint.h>
#include <string.h>

static inline void put16(uint8_t *at, uint32_t value)
{
	at[0] = (uint8_t)(value >> 8);
	at[1] = (uint8_t)value;
}

static inline void put32(uint8_t *at, uint32_t value)
{
	put16(at, value >> 16);
	put16(at + 2, value);
}

static inline void put64(uint8_t *at, uint64_t value)
{
	put32(at, (uint32_t)(value >> 32));
	put32(at + 4, (uint32_t)value);
}

[[nodiscard]] static inline uint16_t get16(const uint8_t *at)
{
	return (uint16_t)(at[0] << 8 | at[1]);
}

[[nodiscard]] static inline uint32_t get32(const uint8_t *at)
{
	return (uint32_t)get16(at) << 16 | get16(at + 2);
}

[[nodiscard]] static inline uint64_t get64(const uint8_t *at)
{
	return (uint64_t)get32(at) << 32 | get32(at + 4);
}

/* ::ffff:A.B.C.D, from four bytes. */
[[nodiscard]] static inline struct in6_addr ipv4_mapped(const void *ipv4)
{
	struct in6_addr address = {.s6_addr = {[10] = 0xff, [11] = 0xff}};

	memcpy(address.s6_addr + 12, ipv4, sizeof(struct in_addr));
	return address;
}

/* FNV-1a. Stored names and ports are derived from it. Anybody can make it collide. */
[[nodiscard]] static inline uint32_t fnv32(const void *data, size_t bytes)
{
	uint32_t hash = 2166136261U;

	for (size_t i = 0; i < bytes; i++)
		hash = (hash ^ ((const uint8_t *)data)[i]) * 16777619U;
	return hash;
}

#endif
