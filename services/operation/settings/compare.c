#include "services/operation/settings/compare.h"

#include <string.h>

#include "src/base/tar.h"
#include "src/cli/answer.h"

struct comparing {
	FILE *to;
	const struct bundle *old, *new;
	const char *name; /* of the file at hand, until it was printed */
	size_t count;
};

static void print(void *owner, char sign, const char *line)
{
	struct comparing *comparing = owner;

	if (!comparing->to)
		return;
	if (comparing->name)
		fprintf(comparing->to, "%s\n", comparing->name);
	comparing->name = NULL;
	fprintf(comparing->to, "%c %s\n", sign, line);
}

/* A template is in another program's language: any byte counts. */
static void compare_texts(struct comparing *comparing, const char *name, struct difference_text old,
			  struct difference_text new)
{
	const char *ending = strrchr(name, '.');

	comparing->name = name;
	if (!ending || strcmp(ending, ".in") != 0) {
		comparing->count += difference(&old, &new, print, comparing);
	} else if (!old.text || !new.text || old.size != new.size ||
		   memcmp(old.text, new.text, old.size) != 0) {
		print(comparing, new.text ? '+' : '-',
		      old.text && new.text ? "(changed)" : "(the whole file)");
		comparing->count++;
	}
}

static int compare_file(void *owner, const struct tar_file *file)
{
	struct comparing *comparing = owner;

	compare_texts(comparing, file->name, bundle_find(comparing->old, file->name),
		      (struct difference_text){file->data, file->bytes});
	return 0;
}

static int compare_lost(void *owner, const struct tar_file *file)
{
	struct comparing *comparing = owner;

	if (!bundle_find(comparing->new, file->name).text)
		compare_texts(comparing, file->name,
			      (struct difference_text){file->data, file->bytes},
			      (struct difference_text){0});
	return 0;
}

/* A comment can make an override current. */
static int compare_comments(void *owner, const struct tar_file *file)
{
	struct comparing *comparing = owner;

	if (!file->data || !strchr(file->name, '/') || bundle_has(comparing->old, file))
		return 0;
	if (comparing->to)
		fprintf(comparing->to, "%s\n+ (comments or layout)\n", file->name);
	comparing->count++;
	return 0;
}

size_t compare_bundles(FILE *to, const struct bundle *old, const struct bundle *new)
{
	struct comparing comparing = {.to = to, .old = old, .new = new};

	tar_each(new->archive, new->used, compare_file, &comparing);
	tar_each(old->archive, old->used, compare_lost, &comparing);
	if (comparing.count == 0)
		tar_each(new->archive, new->used, compare_comments, &comparing);
	return comparing.count;
}

size_t compare_cluster_files(FILE *to, struct difference_text old, struct difference_text new)
{
	struct comparing comparing = {.to = to};

	compare_texts(&comparing, "cluster.conf", old, new);
	return comparing.count;
}

void compare_show(const char *text)
{
	char line[1024];

	for (size_t length = 0; *text; text += length + 1) {
		length = strcspn(text, "\n");
		snprintf(line, sizeof(line), "%.*s", (int)length, text);
		answer_line(line);
	}
	fflush(stdout);
}
