#include "services/operation/updates/version.h"

#include <ctype.h>
#include <string.h>

struct span {
	const char *at, *end;
};

enum { EPOCH, UPSTREAM, REVISION, PARTS };

static void split(const char *version, struct span part[PARTS])
{
	const char *colon = strchr(version, ':'), *end = version + strlen(version);
	const char *start = colon ? colon + 1 : version, *dash = strrchr(start, '-');

	part[EPOCH] = (struct span){version, colon ? colon : version};
	part[UPSTREAM] = (struct span){start, dash ? dash : end};
	part[REVISION] = (struct span){dash ? dash + 1 : end, end};
}

/* Takes the next character, unless it is a digit. Returns its rank, or 0. */
static int take_character(struct span *span)
{
	if (span->at == span->end || isdigit((unsigned char)*span->at))
		return 0;
	const unsigned char c = (unsigned char)*span->at++;
	if (c == '~')
		return -1;
	return isalpha(c) ? c : c + 256;
}

/* Returns the digits without leading zeros: they may fit no integer. */
static struct span take_number(struct span *span)
{
	while (span->at < span->end && *span->at == '0')
		span->at++;
	const char *start = span->at;
	while (span->at < span->end && isdigit((unsigned char)*span->at))
		span->at++;
	return (struct span){start, span->at};
}

static int compare_numbers(struct span a, struct span b)
{
	if (a.end - a.at != b.end - b.at)
		return a.end - a.at < b.end - b.at ? -1 : 1;
	return memcmp(a.at, b.at, (size_t)(a.end - a.at));
}

static int compare_parts(struct span a, struct span b)
{
	int order = 0;

	while (order == 0 && (a.at < a.end || b.at < b.end)) {
		const int rank = take_character(&a);
		order = rank - take_character(&b);
		if (order == 0 && rank == 0)
			order = compare_numbers(take_number(&a), take_number(&b));
	}
	return order;
}

bool version_is_older(const char *first, const char *second)
{
	struct span a[PARTS], b[PARTS];
	int order = 0;

	split(first, a);
	split(second, b);
	for (int i = 0; order == 0 && i < PARTS; i++)
		order = compare_parts(a[i], b[i]);
	return order < 0;
}
