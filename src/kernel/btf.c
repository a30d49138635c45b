#include "src/kernel/btf.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/btf.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "src/base/small_file.h"

/* What follows a type's record: once, and for each of its members. */
static const struct {
	uint8_t once, each;
} trailer_bytes[] = {
	[BTF_KIND_INT] = {sizeof(uint32_t), 0},
	[BTF_KIND_ARRAY] = {sizeof(struct btf_array), 0},
	[BTF_KIND_STRUCT] = {0, sizeof(struct btf_member)},
	[BTF_KIND_UNION] = {0, sizeof(struct btf_member)},
	[BTF_KIND_ENUM] = {0, sizeof(struct btf_enum)},
	[BTF_KIND_FUNC_PROTO] = {0, sizeof(struct btf_param)},
	[BTF_KIND_VAR] = {sizeof(struct btf_var), 0},
	[BTF_KIND_DATASEC] = {0, sizeof(struct btf_var_secinfo)},
	[BTF_KIND_DECL_TAG] = {sizeof(struct btf_decl_tag), 0},
	[BTF_KIND_ENUM64] = {0, sizeof(struct btf_enum64)},
};

static bool find_sections(struct btf *btf, size_t bytes)
{
	struct btf_header header;

	if (bytes < sizeof(header))
		return false;
	memcpy(&header, btf->file, sizeof(header));
	const size_t types = (size_t)header.hdr_len + header.type_off;
	const size_t names = (size_t)header.hdr_len + header.str_off;
	if (header.magic != BTF_MAGIC || types % sizeof(uint32_t) != 0 ||
	    types + header.type_len > bytes || names + header.str_len > bytes)
		return false;
	btf->types = btf->file + types;
	btf->types_bytes = header.type_len;
	btf->names = btf->file + names;
	btf->names_bytes = header.str_len;
	return header.str_len > 0 && btf->names[header.str_len - 1] == '\0';
}

int btf_read(struct btf *btf, const char *path)
{
	struct stat file;

	*btf = (struct btf){0};
	if (stat(path, &file) < 0)
		return -1;
	btf->file = malloc((size_t)file.st_size + 1);
	if (!btf->file)
		return -1;
	const ssize_t bytes =
		small_file_read_bytes(AT_FDCWD, path, btf->file, (size_t)file.st_size + 1);
	if (bytes >= 0 && find_sections(btf, (size_t)bytes))
		return 0;
	const int error = bytes < 0 ? errno : EINVAL;
	btf_free(btf);
	errno = error;
	return -1;
}

void btf_free(struct btf *btf)
{
	free(btf->file);
	*btf = (struct btf){0};
}

static bool is_named(const struct btf *btf, uint32_t name_at, const char *name)
{
	return name_at < btf->names_bytes && strcmp(btf->names + name_at, name) == 0;
}

/* NULL: there is none, or a kind that is not known here comes first. */
static const struct btf_type *find_type(const struct btf *btf, unsigned wanted, const char *name,
					int *id)
{
	*id = 1;
	for (size_t at = 0; at + sizeof(struct btf_type) <= btf->types_bytes; ++*id) {
		const struct btf_type *type = (const void *)(btf->types + at);
		const unsigned kind = BTF_INFO_KIND(type->info);
		if (kind >= sizeof(trailer_bytes) / sizeof(*trailer_bytes))
			break;
		at += sizeof(*type) + trailer_bytes[kind].once +
		      (size_t)trailer_bytes[kind].each * BTF_INFO_VLEN(type->info);
		if (at <= btf->types_bytes && kind == wanted && is_named(btf, type->name_off, name))
			return type;
	}
	return NULL;
}

int btf_function(const struct btf *btf, const char *name)
{
	int id;

	if (find_type(btf, BTF_KIND_FUNC, name, &id))
		return id;
	errno = ENOENT;
	return -1;
}

int btf_offset(const struct btf *btf, const char *structure, const char *member)
{
	int id;
	const struct btf_type *type = find_type(btf, BTF_KIND_STRUCT, structure, &id);

	for (size_t i = 0; type && i < BTF_INFO_VLEN(type->info); i++) {
		const struct btf_member *found = (const struct btf_member *)(type + 1) + i;
		if (is_named(btf, found->name_off, member))
			return (int)BTF_MEMBER_BIT_OFFSET(found->offset) / 8;
	}
	errno = ENOENT;
	return -1;
}
