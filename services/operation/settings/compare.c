#include "services/operation/settings/compare.h"

#include <string.h>

#include "src/base/tar.h"
#include "src/cli/answer.h"

struct comparing {
	FILE *to;
	const struct bundle *old, *new;
	size_t count;
};

/* A template is in another program's language: any byte counts. */
static size_t compare_texts(FILE *to, const char *name, struct span old, struct span new)
{
	const char *ending = strrchr(name, '.');
	const bool is_template = ending && strcmp(ending, ".in") == 0, both = old.text && new.text;
	const size_t count = is_template ? !both || old.size != new.size ||
						   memcmp(old.text, new.text, old.size) != 0
					 : document_difference(NULL, old, new);

	if (!to || count == 0)
		return count;
	fprintf(to, "%s\n", name);
	if (is_template)
		fprintf(to, "%c %s\n", new.text ? '+' : '-',
			both ? "(changed)" : "(the whole file)");
	else
		document_difference(to, old, new);
	return count;
}

static int compare_file(void *owner, const struct tar_file *file)
{
	struct comparing *comparing = owner;

	comparing->count +=
		compare_texts(comparing->to, file->name, bundle_find(comparing->old, file->name),
			      (struct span){file->data, file->bytes});
	return 0;
}

static int compare_lost(void *owner, const struct tar_file *file)
{
	struct comparing *comparing = owner;

	if (!bundle_find(comparing->new, file->name).text)
		comparing->count +=
			compare_texts(comparing->to, file->name,
				      (struct span){file->data, file->bytes}, (struct span){0});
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

size_t compare_cluster_files(FILE *to, struct span old, struct span new)
{
	return compare_texts(to, "cluster.conf", old, new);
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
