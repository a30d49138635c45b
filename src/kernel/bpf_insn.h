/* BPF instructions for the initializer of a program. Registers are plain numbers. */
#ifndef SUPERVISOR_KERNEL_BPF_INSN_H
#define SUPERVISOR_KERNEL_BPF_INSN_H

#include <linux/bpf.h>

#define INSN(operation, to, from, offset, immediate) \
	{(operation), (to), (from), (offset), (immediate)}
#define LOAD(size, to, from, at) INSN(BPF_LDX | BPF_MEM | (size), to, from, at, 0)
#define STORE(to, at, from)	 INSN(BPF_STX | BPF_MEM | BPF_DW, to, from, at, 0)
#define MOVE(to, from)		 INSN(BPF_ALU64 | BPF_MOV | BPF_X, to, from, 0, 0)
#define SET(to, value)		 INSN(BPF_ALU64 | BPF_MOV | BPF_K, to, 0, 0, value)
#define ADD(to, value)		 INSN(BPF_ALU64 | BPF_ADD | BPF_K, to, 0, 0, value)
#define AND(to, value)		 INSN(BPF_ALU64 | BPF_AND | BPF_K, to, 0, 0, value)
#define CALL(function)		 INSN(BPF_JMP | BPF_CALL, 0, 0, 0, function)
#define STACK			 BPF_REG_10
#define TO_STACK(to, at)	 MOVE(to, STACK), ADD(to, at)

#endif
