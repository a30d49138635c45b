#include "src/syntax/text.h"

#include <string.h>

#include "src/base/utf8.h"

/* Bytes of the character at text[0..size), which need not end with a NUL; 0: it is no UTF-8. */
static size_t character(const char *text, size_t size)
{
	char bytes[5] = "";

	memcpy(bytes, text, size < 4 ? size : 4);
	return utf8_length(bytes);
}

/* Whether it is UTF-8 without NUL and control characters but tab and newline; otherwise *offset is
 * the first bad byte. */
static bool text_clean(const char *text, size_t size, size_t *offset)
{
	for (size_t at = 0; at < size;) {
		const unsigned char c = (unsigned char)text[at];
		const size_t length = c < 0x80 ? 1 : character(text + at, size - at);
		if (length == 0 || (c < 0x20 && c != '\t' && c != '\n') || c == 0x7f) {
			*offset = at;
			return false;
		}
		at += length;
	}
	return true;
}

static const char *refuse(struct config_report *report, const char *file, const char *text,
			  size_t offset)
{
	unsigned char byte = (unsigned char)text[offset];
	const char *what = byte == '\r' ? "a carriage return within a line, expected a newline "
					  "(or both) at the end of each line"
			   : byte == 0	? "a NUL byte, expected text"
			   : byte < 0x80
				   ? "a control character, expected text"
				   : "bytes that are not UTF-8, expected UTF-8 (an old code page? "
				     "save the file as UTF-8)";
	int line = 1;
	for (size_t i = 0; i < offset; i++)
		line += text[i] == '\n';
	config_report_add(report, file, line, "found %s", what);
	return NULL;
}

/* Copies text without the carriage returns that stand before newlines or at its end. */
static const char *without_returns(struct arena *arena, const char *text, size_t *size)
{
	char *copy = arena_alloc(arena, *size + 1);
	size_t used = 0;
	for (size_t i = 0; copy && i < *size; i++) {
		if (text[i] != '\r' || (i + 1 < *size && text[i + 1] != '\n'))
			copy[used++] = text[i];
	}
	*size = used;
	return copy;
}

const char *text_plain(struct arena *arena, struct config_report *report, const char *file,
		       const char *text, size_t *size)
{
	size_t offset;

	if (*size >= 2 && (memcmp(text, "\xff\xfe", 2) == 0 || memcmp(text, "\xfe\xff", 2) == 0)) {
		config_report_add(report, file, 1,
				  "found UTF-16 (\"Unicode\" of Windows' editors), expected UTF-8: "
				  "save the file as UTF-8");
		return NULL;
	}
	if (*size >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0) {
		text += 3;
		*size -= 3;
	}
	if (memchr(text, '\r', *size)) {
		text = without_returns(arena, text, size);
		if (!text) {
			config_report_add(report, file, 0, "out of memory");
			return NULL;
		}
	}
	return text_clean(text, *size, &offset) ? text : refuse(report, file, text, offset);
}

/* The length of the first text of the list, which ends with NULL, that this one begins with; 0: it
 * begins with none. */
static size_t begins_with_one(const char *text, size_t size, const char *const *list)
{
	for (; *list; list++) {
		size_t length = strlen(*list);
		if (size >= length && memcmp(text, *list, length) == 0)
			return length;
	}
	return 0;
}

size_t text_false_blank(const char *text, size_t size)
{
	static const char *const blanks[] = {
		"\xc2\xa0",	/* U+00A0 no-break space */
		"\xe2\x80\x87", /* U+2007 figure space */
		"\xe2\x80\xaf", /* U+202F narrow no-break space */
		"\xe2\x80\x8b", /* U+200B zero width space */
		"\xef\xbb\xbf", /* U+FEFF byte order mark, where files were put together */
		NULL,
	};
	return (unsigned char)text[0] < 0x80 ? 0 : begins_with_one(text, size, blanks);
}

size_t text_false_quote(const char *text, size_t size, enum false_quote kind)
{
	static const char *const quotes[FALSE_QUOTES][4] = {
		[FALSE_QUOTE_SINGLE] = {"\xe2\x80\x98", "\xe2\x80\x99", "\xe2\x80\x9a"},
		[FALSE_QUOTE_DOUBLE] = {"\xe2\x80\x9c", "\xe2\x80\x9d", "\xe2\x80\x9e"},
		[FALSE_QUOTE_GUILLEMET] = {"\xc2\xab", "\xc2\xbb"},
	};
	return size == 0 || (unsigned char)text[0] < 0x80
		       ? 0
		       : begins_with_one(text, size, quotes[kind]);
}

bool text_has_false_quotes(const char *text)
{
	for (size_t size = strlen(text); size > 0; text++, size--)
		for (enum false_quote kind = 0; kind < FALSE_QUOTES; kind++)
			if (text_false_quote(text, size, kind) > 0)
				return true;
	return false;
}
