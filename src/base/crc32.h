/* CRC-32 of IEEE 802.3, as in zlib. */
#ifndef SUPERVISOR_BASE_CRC32_H
#define SUPERVISOR_BASE_CRC32_H

#include <stddef.h>
#include <stdint.h>

/* `crc` is that of the bytes before, or 0. */
uint32_t crc32(uint32_t crc, const uint8_t *bytes, size_t count);

#endif
