"""Takes ftrace out of a kernel module of x86-64.

Each function begins with a call of __fentry__, which the section __mcount_loc lists. At load time the kernel looks each one up among the
module's symbols, in quadratic time, and replaces it by a NOP. Here the NOPs are written in advance. No kprobe can be
set in such a module.
"""

import struct
from typing import Iterator, NamedTuple

STRIP = ["--remove-section=__mcount_loc"]  # for objcopy
SHT_RELA = 4
SYMBOL_BYTES, RELOCATION = 24, struct.Struct("<QIIq")  # offset, type, symbol, addend
CALL, NOP = 0xE8, bytes.fromhex("0f1f440000")


class Section(NamedTuple):
    kind: int
    offset: int
    size: int
    link: int
    info: int


def _sections(module: bytes) -> Iterator[Section]:
    table, entry_bytes, count = struct.unpack_from("<Q10xHH", module, 40)
    return (Section(*struct.unpack_from("<4xI16xQQII", module, table + index * entry_bytes)) for index in range(count))


def without_calls(module: bytes) -> bytes:
    """The module with NOPs for its calls of __fentry__. Their relocations become R_X86_64_NONE, which is all zero."""
    sections, result = list(_sections(module)), bytearray(module)
    for table in (section for section in sections if section.kind == SHT_RELA):
        symbols, code = sections[table.link], sections[table.info]
        for at in range(table.offset, table.offset + table.size, RELOCATION.size):
            operand, _, symbol, _ = RELOCATION.unpack_from(module, at)
            [name] = struct.unpack_from("<I", module, symbols.offset + symbol * SYMBOL_BYTES)
            call = code.offset + operand - 1
            if module.startswith(b"__fentry__\0", sections[symbols.link].offset + name) and module[call] == CALL:
                result[call:call + len(NOP)] = NOP
                result[at:at + RELOCATION.size] = bytes(RELOCATION.size)
    return bytes(result)
