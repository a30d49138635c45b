#include "src/config/codec.h"

#include <string.h>

static void *pointer_at(const void *place)
{
	void *pointer;

	memcpy(&pointer, place, sizeof(pointer));
	return pointer;
}

/* ---- writing */

static void put(struct codec_writer *writer, const void *from, size_t bytes)
{
	if (writer->bytes)
		memcpy(writer->bytes + writer->used, from, bytes);
	writer->used += bytes;
}

void codec_write_count(struct codec_writer *writer, uint64_t count)
{
	put(writer, &count, sizeof(count));
}

static void write_text(struct codec_writer *writer, const char *text)
{
	const size_t length = text ? strlen(text) : 0;

	codec_write_count(writer, text ? length + 1 : 0);
	if (text)
		put(writer, text, length);
}

static void write_elements(struct codec_writer *writer, const struct codec_layout *layout,
			   const char *first, size_t count)
{
	for (size_t i = 0; i < count; i++)
		codec_write(writer, layout, first + i * layout->bytes);
}

static void write_field(struct codec_writer *writer, const struct codec_field *field,
			const char *from)
{
	const char *place = from + field->at;
	size_t count;

	switch (field->kind) {
	case CODEC_LOCAL:
		break;
	case CODEC_BYTES:
	case CODEC_NUMBER:
		put(writer, place, field->bytes);
		break;
	case CODEC_CHARS:
		write_text(writer, place);
		break;
	case CODEC_TEXT:
	case CODEC_TEXT_OR_NULL:
		write_text(writer, pointer_at(place));
		break;
	case CODEC_INLINE:
		write_elements(writer, field->of, place, field->bytes / field->of->bytes);
		break;
	case CODEC_ARRAY:
	case CODEC_VECTOR:
		memcpy(&count, from + field->count_at, sizeof(count));
		codec_write_count(writer, count);
		write_elements(writer, field->of,
			       field->kind == CODEC_ARRAY ? place : pointer_at(place), count);
		break;
	case CODEC_POINTER:
		count = pointer_at(place) != NULL;
		codec_write_count(writer, count);
		write_elements(writer, field->of, pointer_at(place), count);
		break;
	}
}

void codec_write(struct codec_writer *writer, const struct codec_layout *layout, const void *from)
{
	for (const struct codec_field *field = layout->field; field->name; field++)
		write_field(writer, field, from);
}

/* ---- reading */

static bool fail(struct codec_reader *reader, const char *problem)
{
	reader->problem = problem;
	return false;
}

static bool take(struct codec_reader *reader, const char *name, void *to, size_t bytes)
{
	if (bytes > reader->left)
		return fail(reader, name);
	memcpy(to, reader->bytes, bytes);
	reader->bytes += bytes;
	reader->left -= bytes;
	return true;
}

bool codec_read_count(struct codec_reader *reader, const char *name, uint64_t most, size_t *count)
{
	uint64_t found;

	if (!take(reader, name, &found, sizeof(found)))
		return false;
	if (found > most)
		return fail(reader, name);
	*count = (size_t)found;
	return true;
}

/* The field gets its value only after the check: a bool must never hold 2. */
static bool read_number(struct codec_reader *reader, const struct codec_field *field, void *place)
{
	union {
		uint8_t u8;
		uint16_t u16;
		uint32_t u32;
		int32_t i32;
		int64_t i64;
	} found = {.i64 = 0};

	if (!take(reader, field->name, &found, field->bytes))
		return false;
	const int64_t value = field->bytes == sizeof(found.u8)	  ? found.u8
			      : field->bytes == sizeof(found.u16) ? found.u16
			      : field->bytes == sizeof(found.i64) ? found.i64
			      : field->least < 0		  ? found.i32
								  : (int64_t)found.u32;
	if (value < field->least || value > field->most)
		return fail(reader, field->name);
	memcpy(place, &found, field->bytes);
	return true;
}

static bool read_text(struct codec_reader *reader, const struct codec_field *field, char *place)
{
	const bool inside = field->kind == CODEC_CHARS;
	size_t size;

	if (!codec_read_count(reader, field->name, inside ? field->bytes : reader->left, &size))
		return false;
	if (size == 0)
		return field->kind == CODEC_TEXT_OR_NULL || fail(reader, field->name);
	char *text = inside ? place : arena_alloc(reader->arena, size);
	if (!text)
		return fail(reader, CODEC_NO_MEMORY);
	if (!inside)
		memcpy(place, &text, sizeof(text));
	return take(reader, field->name, text, size - 1) &&
	       (!memchr(text, '\0', size - 1) || fail(reader, field->name));
}

static bool read_elements(struct codec_reader *reader, const struct codec_layout *layout,
			  char *first, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (!codec_read(reader, layout, first + i * layout->bytes))
			return false;
	return true;
}

/* Each element takes at least one byte, so a false count cannot claim much memory. */
static bool read_allocated(struct codec_reader *reader, const struct codec_field *field,
			   char *place, size_t count)
{
	const size_t terminator = field->kind == CODEC_VECTOR;

	if (count == 0)
		return true;
	if (count > reader->left || count >= SIZE_MAX / field->of->bytes)
		return fail(reader, field->name);
	char *first = arena_alloc(reader->arena, (count + terminator) * field->of->bytes);
	if (!first)
		return fail(reader, CODEC_NO_MEMORY);
	memcpy(place, &first, sizeof(first));
	return read_elements(reader, field->of, first, count);
}

static bool read_field(struct codec_reader *reader, const struct codec_field *field, char *to)
{
	char *place = to + field->at;
	size_t count;

	switch (field->kind) {
	case CODEC_LOCAL:
		return true;
	case CODEC_BYTES:
		return take(reader, field->name, place, field->bytes);
	case CODEC_NUMBER:
		return read_number(reader, field, place);
	case CODEC_CHARS:
	case CODEC_TEXT:
	case CODEC_TEXT_OR_NULL:
		return read_text(reader, field, place);
	case CODEC_INLINE:
		return read_elements(reader, field->of, place, field->bytes / field->of->bytes);
	case CODEC_ARRAY:
		if (!codec_read_count(reader, field->name, field->bytes / field->of->bytes, &count))
			return false;
		memcpy(to + field->count_at, &count, sizeof(count));
		return read_elements(reader, field->of, place, count);
	case CODEC_VECTOR:
		if (!codec_read_count(reader, field->name, (uint64_t)field->most, &count))
			return false;
		memcpy(to + field->count_at, &count, sizeof(count));
		return read_allocated(reader, field, place, count);
	case CODEC_POINTER:
		return codec_read_count(reader, field->name, 1, &count) &&
		       read_allocated(reader, field, place, count);
	}
	return false;
}

bool codec_read(struct codec_reader *reader, const struct codec_layout *layout, void *to)
{
	for (const struct codec_field *field = layout->field; field->name; field++)
		if (!read_field(reader, field, to))
			return false;
	return true;
}
