/* Edits, differences and merges of cluster files: examples, and random files against a model. */
#include <stdio.h>
#include <string.h>

#include "src/base/buffer.h"
#include "src/clusterfile/document.h"
#include "tests/unit/dice.h"

static struct arena arena;
static const char *seen;

static struct span span_of(const char *text)
{
	return (struct span){text, text ? strlen(text) : 0};
}

static struct part *file_of(const char *text)
{
	return document_read(&arena, NULL, "", span_of(text));
}

static size_t compare(const char *old, const char *new)
{
	static struct buffer printed;
	const size_t count =
		document_difference(buffer_begin(&printed), span_of(old), span_of(new));

	buffer_end(&printed);
	seen = printed.text;
	return count;
}

static const char *merge(const char *base, const char *mine, const char *theirs)
{
	static struct config_report report;

	report.count = 0;
	seen = report.latest;
	return document_merge(&arena, &report, span_of(base), span_of(mine), span_of(theirs));
}

static void layout_is_no_difference(void **)
{
	assert_int_equal(
		compare("cluster = a\nlease = 1s\n\n[share x]\nuser = 1001\nport = 2000\n",
			"# ours\r\nlease=1s\r\ncluster = a\r\n[share x]\r\n  port = 2000\r\n"
			"user = 1001 # hers\r\n"),
		0);
	assert_string_equal(seen, "");
}

static void a_changed_line_stands_below_its_section(void **)
{
	assert_int_equal(
		compare("lease = 1s\n[share x]\nuser = 1001\ncron = a\n[share y]\nuser = 1\n",
			"lease = 2s\n[share x]\nuser = 1002\ncron = a\ncron = a\n[share y]\n"
			"user = 1\n"),
		5);
	assert_string_equal(
		seen, "- lease = 1s\n+ lease = 2s\n  [share x]\n- user = 1001\n+ user = 1002\n"
		      "+ cron = a\n");
}

static void sections_come_and_go_whole(void **)
{
	assert_int_equal(compare("[share x]\nuser = 1\n", "[share y]\nuser = 1\n"), 4);
	assert_string_equal(seen, "- [share x]\n- user = 1\n+ [share y]\n+ user = 1\n");
}

static void a_file_may_be_missing(void **)
{
	assert_int_equal(compare(NULL, "kind = daemon\n"), 1);
	assert_string_equal(seen, "+ kind = daemon\n");
	assert_int_equal(compare("kind = daemon\n", NULL), 1);
	assert_string_equal(seen, "- kind = daemon\n");
}

static void an_edit_keeps_comments_and_layout(void **)
{
	static const char text[] =
		"a = 1\n\n# hers\n[Share X.example] # old\n# why\n  Cron = a \\\n"
		" b\nuser=1 # one\n\n# his\n[site y]\nuser = 2";
	struct part *file = file_of(text), *site = document_site(file, "x.example");

	document_drop(site, "use cron");
	document_add(&arena, site, "mail = none\n");
	document_add(&arena, document_site(file, "y"), "port = 3\n");
	assert_string_equal(document_text(&arena, file),
			    "a = 1\n\n# hers\n[Share X.example] # old\n# why\nuser=1 # one\n"
			    "mail = none\n\n# his\n[site y]\nuser = 2\nport = 3\n");
	document_remove(&arena, site);
	assert_string_equal(document_text(&arena, file),
			    "a = 1\n\n# hers\n\n# his\n[site y]\nuser = 2\nport = 3\n");
}

static void a_backslash_too_many_swallows_no_line_after_an_edit(void **)
{
	struct part *file = file_of("[site x]\ncron = a \\\n\n[site y]\n[site z]\ncron = b \\");

	document_remove(&arena, document_site(file, "y"));
	document_add(&arena, document_site(file, "z"), "suspended = yes\n");
	assert_int_equal(compare(document_text(&arena, file),
				 "[site x]\ncron = a\n[site z]\ncron = b\nsuspended = yes\n"),
			 0);
}

static void a_merge_keeps_both_orders_and_both_comments(void **)
{
	assert_string_equal(
		merge("[site a]\n[site b]\n[site c]\n",
		      "[site c]\n# mine\n[site a]\n[site m]\n[site b]\n",
		      "[site a]\n[site t]\n[site b] # theirs\n[site c]\n# end\n"),
		"[site c]\n# mine\n[site a]\n[site m]\n[site t]\n[site b] # theirs\n# end\n");
	assert_null(merge("[site a]\n[site b]\n[site c]\n", "[site b]\n[site a]\n[site c]\n",
			  "[site a]\n[site c]\n[site b]\n"));
	assert_non_null(strstr(seen, "conflict: order of the sections"));
}

/* ---- random files */

enum { SITES = 6, KEYS = 4, VALUES = 4, ROUNDS = 1500 };

/* Section 0 is the top. A key of value N has N lines. */
struct model {
	bool has[SITES];
	unsigned value[SITES][KEYS];
};

#define ANY(...) \
	(const char *[]){__VA_ARGS__}[dice(sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *))]

static const char *comment(void)
{
	return ANY("", "", "\n", "# [site s1.example]\n", "\n  # k-0 = \\\n");
}

static const char *spelled(const struct model *model)
{
	const char *text = "";

	for (unsigned s = 0; s < SITES; s++) {
		if (s > 0 && model->has[s])
			text = arena_printf(&arena, "%s%s%s s%u.example%s\n", text, comment(),
					    ANY("[site", " [ Site "), s, ANY("]", " ] # [x]"));
		for (unsigned k = 0; k < KEYS; k++)
			for (unsigned i = 0; i < model->value[s][k]; i++)
				text = arena_printf(&arena, "%s%s%s%u%s\"[site #%u]\"%s\n", text,
						    comment(), ANY("k-", "\tK_"), k,
						    ANY("=", " = ", " = \\\n# tied\n  "), i,
						    ANY("", " # \\", " \\\n"));
	}
	return arena_printf(&arena, "%s%s", text, comment());
}

static struct model changed(struct model model, unsigned changes)
{
	while (changes-- > 0) {
		const unsigned s = dice(SITES);
		model.has[s] = s == 0 || !chance(4);
		model.value[s][dice(KEYS)] = dice(VALUES);
		if (!model.has[s])
			memset(model.value[s], 0, sizeof(model.value[s]));
	}
	return model;
}

static struct model any_model(void)
{
	return changed((struct model){.has = {true}}, dice(30));
}

static size_t distance(const struct model *a, const struct model *b)
{
	size_t count = 0;

	for (unsigned s = 0; s < SITES; s++) {
		count += a->has[s] != b->has[s];
		for (unsigned k = 0; k < KEYS; k++)
			count += (size_t)abs((int)a->value[s][k] - (int)b->value[s][k]);
	}
	return count;
}

static void require(bool holds, const char *text)
{
	if (!holds)
		fail_msg("RANDOM_SEED=%llu:\n%s", (unsigned long long)dice_seed,
			 text ? text : seen);
}

static void play_edit(void)
{
	struct model model = any_model(), other = changed(model, dice(5));
	const char *text = spelled(&model);
	struct part *file = file_of(text);
	const unsigned s = 1 + dice(SITES - 1), k = dice(KEYS);
	struct part *site = document_site(file, arena_printf(&arena, "s%u.example", s));

	require(strcmp(document_text(&arena, file), text) == 0, text);
	require(compare(text, spelled(&other)) == distance(&model, &other), text);
	require((site != NULL) == model.has[s], text);
	if (site && chance(3)) {
		document_remove(&arena, site);
		model.has[s] = false;
		memset(model.value[s], 0, sizeof(model.value[s]));
	} else if (site) {
		document_drop(site, arena_printf(&arena, "k-%u", k));
		document_add(&arena, site, arena_printf(&arena, "k-%u = \"[site #0]\"\n", k));
		model.value[s][k] = 1;
	}
	require(compare(document_text(&arena, file), spelled(&model)) == 0, text);
	arena_free(&arena);
}

static bool same_section(const struct model *a, const struct model *b, unsigned s)
{
	return a->has[s] == b->has[s] && memcmp(a->value[s], b->value[s], sizeof(a->value[s])) == 0;
}

/* Changes `theirs`. False: they conflict. */
static bool merge_models(const struct model *base, const struct model *mine, struct model *theirs)
{
	for (unsigned s = 0; s < SITES; s++) {
		if (same_section(base, mine, s) || same_section(mine, theirs, s))
			continue;
		if (!same_section(base, theirs, s) &&
		    !(base->has[s] && mine->has[s] && theirs->has[s]))
			return false;
		theirs->has[s] = mine->has[s];
		for (unsigned k = 0; k < KEYS; k++) {
			const unsigned was = base->value[s][k], my = mine->value[s][k];
			unsigned *their = &theirs->value[s][k];
			if (my != was && *their != was && *their != my)
				return false;
			*their = my == was ? *their : my;
		}
	}
	return true;
}

static void play_merge(void)
{
	const struct model base = any_model(), mine = changed(base, dice(5));
	struct model theirs = changed(base, dice(5));
	const char *old = spelled(&base), *their = spelled(&theirs);
	const char *merged = merge(old, spelled(&mine), their);

	require((merged != NULL) == merge_models(&base, &mine, &theirs), merged);
	require(!merged || compare(merged, spelled(&theirs)) == 0, merged);
	merged = merge(old, old, their);
	require(merged && strcmp(merged, their) == 0, merged);
	arena_free(&arena);
}

static void random_files_are_edited_and_compared_as_their_model(void **)
{
	dice_all(play_edit, ROUNDS);
}

static void random_files_are_merged_as_their_model(void **)
{
	dice_all(play_merge, ROUNDS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(layout_is_no_difference),
		cmocka_unit_test(a_changed_line_stands_below_its_section),
		cmocka_unit_test(sections_come_and_go_whole),
		cmocka_unit_test(a_file_may_be_missing),
		cmocka_unit_test(an_edit_keeps_comments_and_layout),
		cmocka_unit_test(a_backslash_too_many_swallows_no_line_after_an_edit),
		cmocka_unit_test(a_merge_keeps_both_orders_and_both_comments),
		cmocka_unit_test(random_files_are_edited_and_compared_as_their_model),
		cmocka_unit_test(random_files_are_merged_as_their_model),
	};
	return cmocka_run_group_tests_name("document", tests, NULL, NULL);
}
