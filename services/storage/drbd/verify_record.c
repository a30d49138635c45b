#include "services/storage/drbd/verify_record.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/clock.h"
#include "src/base/replace.h"
#include "src/base/small_file.h"

#define RECORD "record"
#define HEAD                                                                               \
	"created %" PRId64 "\nbegun %" PRId64 "\ncompleted %" PRId64 "\nposition %" PRIu64 \
	" of %" PRIu64 "\n"
#define DIFFERENCE "block %" PRIu64 " %" PRIx64 " %" PRIx64 "\n"

int verify_record_read(struct verify_record *record)
{
	FILE *file = fopen(RECORD, "re");
	struct difference d;

	memset(record, 0, offsetof(struct verify_record, difference));
	if (!file) /* the other node may have replaced it between the lookup and the open */
		file = fopen(RECORD, "re");
	if (!file)
		return -1;
	bool whole = fscanf(file, HEAD, &record->created, &record->begun, &record->completed,
			    &record->position, &record->blocks) == 5;
	while (record->count < VERIFY_DIFFERENCES_MAX &&
	       fscanf(file, DIFFERENCE, &d.block, &d.digest[0], &d.digest[1]) == 3)
		record->difference[record->count++] = d;
	whole &= feof(file) != 0;
	fclose(file);
	if (whole)
		return 0;
	memset(record, 0, offsetof(struct verify_record, difference));
	errno = EBADMSG;
	return -1;
}

static int by_block(const void *a, const void *b)
{
	const struct difference *one = a, *other = b;

	return (one->block > other->block) - (one->block < other->block);
}

int verify_record_write(struct verify_record *record)
{
	static const struct replace_options options = {.mode = 0600, .sync = true};
	char *text = NULL;
	size_t size = 0;
	FILE *to = open_memstream(&text, &size);

	if (!to)
		return -1;
	qsort(record->difference, record->count, sizeof(*record->difference), by_block);
	fprintf(to, HEAD, record->created, record->begun, record->completed, record->position,
		record->blocks);
	for (size_t i = 0; i < record->count; i++) {
		const struct difference *d = &record->difference[i];
		fprintf(to, DIFFERENCE, d->block, d->digest[0], d->digest[1]);
	}
	const int result =
		fclose(to) == 0 ? replace_file(AT_FDCWD, RECORD, text, size, &options) : -1;
	free(text);
	return result;
}

bool verify_record_add(struct verify_record *record, const struct difference *difference)
{
	size_t i = 0;

	while (i < record->count && record->difference[i].block != difference->block)
		i++;
	if (i == VERIFY_DIFFERENCES_MAX)
		return false;
	record->difference[i] = *difference;
	record->count += i == record->count;
	return true;
}

const char *verify_record_progress(const struct verify_record *record, char text[VERIFY_TEXT_BYTES])
{
	char last[32] = "never";

	if (record->completed)
		clock_utc(last, sizeof(last), "%F %R UTC", record->completed);
	if (record->begun)
		snprintf(text, VERIFY_TEXT_BYTES,
			 "comparing, %" PRIu64 " %% done; last compared: %s",
			 record->blocks ? 100 * record->position / record->blocks : 0, last);
	else
		snprintf(text, VERIFY_TEXT_BYTES, "last compared: %s", last);
	return text;
}

bool verify_is_paired(void)
{
	char text[1024];

	small_file_read(AT_FDCWD, "/proc/drbd", text, sizeof(text));
	return strstr(text, " ds:UpToDate/UpToDate ");
}
