/*
 * Turns C structs with pointers into bytes and back, as tables of their fields describe them. It
 * knows no struct itself: compiled.c has the tables.
 *
 * The bytes are the fields in the table's order, without tags. A number has its own width and this
 * machine's byte order. A count has 64 bits and precedes its elements. A string is its size with
 * the NUL (0 for NULL) and then its characters without the NUL. Writer and reader must be the same
 * build, so the format has no version and is never stored. Both directions take linear time.
 *
 * The reader trusts nothing. It checks each number against its range, each count against its limit
 * and the bytes that are left, and each string for an early NUL.
 */
#ifndef SUPERVISOR_CONFIG_CODEC_H
#define SUPERVISOR_CONFIG_CODEC_H

#include <stddef.h>
#include <stdint.h>

#include "src/base/arena.h"

enum codec_kind {
	CODEC_LOCAL,	    /* not sent; the reader leaves it as it is */
	CODEC_BYTES,	    /* any value is valid */
	CODEC_NUMBER,	    /* least to most; also bool and enum. Signed, an int, if least < 0 */
	CODEC_CHARS,	    /* char[] that holds a string */
	CODEC_TEXT,	    /* pointer to a string */
	CODEC_TEXT_OR_NULL, /* the same, or NULL */
	CODEC_INLINE,	    /* a struct, or an array of which all elements count */
	CODEC_ARRAY,	    /* an array of which the first `count` elements count */
	CODEC_VECTOR,	    /* pointer to `count` elements and a zeroed one; NULL if empty */
	CODEC_POINTER,	    /* pointer to one element, or NULL */
};

struct codec_field {
	const char *name; /* NULL ends the table */
	size_t at, bytes;
	enum codec_kind kind;
	int64_t least, most;	       /* most: also of a vector's count */
	const struct codec_layout *of; /* of the elements */
	size_t count_at;	       /* ARRAY, VECTOR: where their size_t count is */
};

struct codec_layout {
	const char *type;
	size_t bytes;
	const struct codec_field *field;
};

struct codec_writer {
	uint8_t *bytes; /* NULL: only counts, so that the caller learns how many to allocate */
	size_t used;
};

struct codec_reader {
	const uint8_t *bytes;
	size_t left;
	struct arena *arena; /* takes strings and elements */
	const char *problem; /* after a failure: the field's name, or CODEC_NO_MEMORY */
};

#define CODEC_NO_MEMORY "out of memory"

void codec_write(struct codec_writer *writer, const struct codec_layout *layout, const void *from);
void codec_write_count(struct codec_writer *writer, uint64_t count);
/* `to` must be zeroed. After a failure it is partly filled, and must not be used. */
bool codec_read(struct codec_reader *reader, const struct codec_layout *layout, void *to);
bool codec_read_count(struct codec_reader *reader, const char *name, uint64_t most, size_t *count);

#endif
