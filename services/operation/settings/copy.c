#include "services/operation/settings/copy.h"

#include <sodium.h>
#include <string.h>

#include "src/syntax/lines.h"

#define MARK		"#: version "
#define REDACTED	"without secrets"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define VERSION_DIGITS	16

static struct config_report ignored; /* the parser of the cluster file reports errors */

static const char *version_of(struct span file, char version[VERSION_DIGITS + 1])
{
	uint8_t hash[crypto_hash_sha256_BYTES];
	crypto_hash_sha256_state state;
	struct arena arena = {0};
	struct lines lines;
	struct line line;
	const bool is_text = lines_init(&lines, &arena, &ignored, "", file.text, file.size);

	crypto_hash_sha256_init(&state);
	while (is_text && lines_next(&lines, &line)) {
		crypto_hash_sha256_update(&state, (const uint8_t *)line.key, strlen(line.key) + 1);
		crypto_hash_sha256_update(&state, (const uint8_t *)line.value,
					  strlen(line.value) + 1);
	}
	crypto_hash_sha256_final(&state, hash);
	arena_free(&arena);
	return sodium_bin2hex(version, VERSION_DIGITS + 1, hash, VERSION_DIGITS / 2);
}

/* Removes the first line from `rest`, and returns it with its newline. */
static struct span take_line(struct span *rest)
{
	const char *start = rest->text, *newline = memchr(start, '\n', rest->size);
	const size_t size = newline ? (size_t)(newline - start) + 1 : rest->size;

	*rest = (struct span){start + size, rest->size - size};
	return (struct span){start, size};
}

static bool take_prefix(struct span *line, const char *prefix)
{
	const size_t length = strlen(prefix);

	if (line->size < length || memcmp(line->text, prefix, length) != 0)
		return false;
	*line = (struct span){line->text + length, line->size - length};
	return true;
}

static bool take_mark(struct span *line)
{
	return take_prefix(line, MARK) || take_prefix(line, BYTE_ORDER_MARK MARK);
}

void copy_print_unmarked(FILE *to, struct span copy)
{
	while (copy.size > 0) {
		struct span line = take_line(&copy);
		if (!take_mark(&line))
			fwrite(line.text, 1, line.size, to);
	}
}

void copy_print(FILE *to, struct span file)
{
	char version[VERSION_DIGITS + 1];

	fprintf(to, MARK "%s\n", version_of(file, version));
	copy_print_unmarked(to, file);
}

void copy_print_redacted(FILE *to, struct span file, bool (*is_secret)(const char *key))
{
	struct arena arena = {0};
	struct lines lines;
	struct line line;
	const bool is_text = lines_init(&lines, &arena, &ignored, "", file.text, file.size);

	fputs(MARK REDACTED "\n", to);
	while (is_text && lines_next(&lines, &line))
		if (line.kind == LINE_SECTION)
			fprintf(to, "\n[%s %s]\n", line.key, line.value);
		else if (is_secret(line.key))
			fprintf(to, "# %s = (needs the role admin)\n", line.key);
		else
			fprintf(to, "%s = %s\n", line.key, line.value);
	arena_free(&arena);
}

enum copy_state copy_state(struct span copy, struct span present)
{
	char version[VERSION_DIGITS + 1];

	while (copy.size > 0) {
		struct span line = take_line(&copy);
		if (!take_mark(&line))
			continue;
		if (take_prefix(&line, REDACTED))
			return COPY_REDACTED;
		return take_prefix(&line, version_of(present, version)) ? COPY_CURRENT
									: COPY_OUTDATED;
	}
	return COPY_UNMARKED;
}
