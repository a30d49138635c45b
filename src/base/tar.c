#include "src/base/tar.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define BLOCK 512u

/* Offsets of the header's fields. */
enum {
	NAME = 0,
	MODE = 100,
	OWNER = 108,
	GROUP = 116,
	SIZE = 124,
	TIME = 136,
	CHECKSUM = 148,
	TYPE = 156,
	LEADS_TO = 157,
	MAGIC = 257,
	VERSION = 263,
	PREFIX = 345
};

enum { FILE_TYPE = '0', HARD_LINK = '1', SYMBOLIC_LINK = '2', PASSED_OVER = '5' };

/* An octal number, ended by a blank or NUL; false if it is none. */
static bool octal(const char *field, size_t width, uint64_t *value)
{
	size_t i = 0;

	*value = 0;
	while (i < width && field[i] == ' ')
		i++;
	size_t first = i;
	for (; i < width && field[i] >= '0' && field[i] <= '7'; i++)
		*value = *value * 8 + (uint64_t)(field[i] - '0');
	return i > first && (i == width || field[i] == ' ' || field[i] == '\0');
}

static bool checksum_fits(const unsigned char *header)
{
	uint64_t expected, sum = 0;

	for (size_t i = 0; i < BLOCK; i++)
		sum += i >= CHECKSUM && i < CHECKSUM + 8 ? ' ' : header[i];
	return octal((const char *)header + CHECKSUM, 8, &expected) && sum == expected;
}

static bool name_is_safe(const char *name)
{
	if (name[0] == '\0' || name[0] == '/')
		return false;
	for (const char *part = name; part; part = strchr(part, '/')) {
		if (*part == '/')
			part++;
		size_t length = strcspn(part, "/");
		if (length == 0 || (length == 1 && part[0] == '.') ||
		    (length == 2 && memcmp(part, "..", 2) == 0))
			return false;
	}
	return true;
}

struct member {
	char name[TAR_NAME_BYTES + 1];
	char leads_to[TAR_NAME_BYTES + 1]; /* of a link */
	char type;
	const char *data;
	size_t bytes;
	uint64_t time;
};

/* Or a link to one. */
static bool is_file(const struct member *member)
{
	return member->type == FILE_TYPE || member->type == HARD_LINK ||
	       member->type == SYMBOLIC_LINK;
}

static const char *relative(const char *name)
{
	return strncmp(name, "./", 2) == 0 ? name + 2 : name;
}

/* What is at *at, which is moved past it; type 0: the end. NULL, or what is wrong. */
static const char *next(const char *archive, size_t bytes, size_t *at, struct member *member)
{
	const char *header = archive + *at;
	uint64_t size;

	member->type = 0;
	if (bytes - *at < BLOCK || header[NAME] == '\0')
		return NULL; /* the end: blocks of zeros */
	if (memcmp(header + MAGIC, "ustar", 5) != 0 ||
	    !checksum_fits((const unsigned char *)header))
		return *at ? "broken header" : "is not a tar archive";
	if (!octal(header + SIZE, 12, &size) || size > bytes - *at - BLOCK)
		return "a file reaches past the end";
	*member = (struct member){.type = header[TYPE] ? header[TYPE] : FILE_TYPE,
				  .data = header + BLOCK,
				  .bytes = (size_t)size};
	/* Nothing hangs on it that would be worth refusing a whole disk. */
	if (!octal(header + TIME, 12, &member->time))
		member->time = 0;
	memcpy(member->name, header + NAME, TAR_NAME_BYTES);
	memcpy(member->leads_to, header + LEADS_TO, TAR_NAME_BYTES);
	/* GNU's own: the name in the next header would be cut. */
	if (member->type == 'L' || member->type == 'K' || member->type == 'S')
		return "a long file name or a sparse file";
	if (is_file(member) &&
	    (header[PREFIX] != '\0' || member->name[TAR_NAME_BYTES - 1] != '\0' ||
	     !name_is_safe(relative(member->name)))) {
		if (member->type == FILE_TYPE)
			return "a file name that is too long or leads elsewhere";
		member->type = PASSED_OVER;
	}
	size_t padded = ((size_t)size + BLOCK - 1) / BLOCK * BLOCK;
	/* The last file may be on a disk that was cut to its length. */
	*at = padded > bytes - *at - BLOCK ? bytes : *at + BLOCK + padded;
	return NULL;
}

/* A hard link names a file as the archive does, a symbolic one as seen from where it stands. */
static void follow(const char *archive, size_t bytes, struct member *link)
{
	const char *slash = link->type == SYMBOLIC_LINK ? strrchr(relative(link->name), '/') : NULL;
	const size_t folder = slash ? (size_t)(slash + 1 - relative(link->name)) : 0;
	const char *leads_to = relative(link->leads_to);
	struct member member;
	size_t at = 0;

	link->data = NULL;
	link->bytes = 0;
	while (!next(archive, bytes, &at, &member) && member.type != 0) {
		const char *name = relative(member.name);
		if (member.type != FILE_TYPE || strncmp(name, relative(link->name), folder) != 0 ||
		    strcmp(name + folder, leads_to) != 0)
			continue;
		link->data = member.data;
		link->bytes = member.bytes;
		return;
	}
}

const char *tar_each(const char *archive, size_t bytes,
		     int (*each)(void *owner, const struct tar_file *file), void *owner)
{
	struct member member;
	const char *error;
	size_t at = 0;

	while (!(error = next(archive, bytes, &at, &member)) && member.type != 0) {
		if (!is_file(&member))
			continue;
		if (member.type != FILE_TYPE)
			follow(archive, bytes, &member);
		const struct tar_file file = {.name = relative(member.name),
					      .data = member.data,
					      .bytes = member.bytes,
					      .time = (int64_t)member.time};
		if (each(owner, &file))
			return NULL;
	}
	return error;
}

/* An octal number in all of the field but its last byte, which is NUL. */
static void put_octal(char *field, size_t width, uint64_t value)
{
	field[--width] = '\0';
	while (width > 0) {
		field[--width] = (char)('0' + value % 8);
		value /= 8;
	}
}

size_t tar_add(char *archive, size_t size, size_t used, const struct tar_file *file)
{
	const size_t padded = (file->bytes + BLOCK - 1) / BLOCK * BLOCK;
	char *header = archive + used;
	unsigned sum = 0;

	if (strlen(file->name) >= TAR_NAME_BYTES || size < used + BLOCK + TAR_END_BYTES ||
	    padded > size - used - BLOCK - TAR_END_BYTES)
		return 0;
	memset(header, 0, BLOCK + padded + TAR_END_BYTES);
	memcpy(header + NAME, file->name, strlen(file->name));
	put_octal(header + MODE, 8, 0644);
	put_octal(header + OWNER, 8, 0);
	put_octal(header + GROUP, 8, 0);
	put_octal(header + SIZE, 12, file->bytes);
	put_octal(header + TIME, 12, file->time > 0 ? (uint64_t)file->time : 0);
	header[TYPE] = FILE_TYPE;
	memcpy(header + MAGIC, "ustar", 6);
	memcpy(header + VERSION, "00", 2);
	memset(header + CHECKSUM, ' ', 8);
	for (size_t i = 0; i < BLOCK; i++)
		sum += (unsigned char)header[i];
	put_octal(header + CHECKSUM, 7, sum);
	if (file->bytes > 0)
		memcpy(header + BLOCK, file->data, file->bytes);
	return used + BLOCK + padded;
}
