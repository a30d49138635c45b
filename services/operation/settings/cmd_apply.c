/*
 * supervisor apply FILE|DIR|- [--old-data] [--yes] [--force]; supervisor apply --back [--yes] [--force], on a
 * data node: gives all nodes of the cluster another cluster.conf, or that with services and
 * profiles. This file makes the new settings; writer.c applies them.
 */
#include "services/operation/settings/cmd_apply.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/operation/settings/compare.h"
#include "services/operation/settings/copy.h"
#include "services/operation/settings/feature.h"
#include "services/operation/settings/writer.h"
#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/cli/confirm.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/current.h"

#define OUTDATED "not applied: the cluster file has changed since this copy was fetched"

static const char *string_of(struct writer *writer, struct span file)
{
	const char *text =
		allocated(arena_strndup(&writer->arena, file.text ? file.text : "", file.size));
	return text;
}

static bool fill(struct bundle *new, const char *cluster_file, const struct bundle *folders)
{
	return cluster_file && bundle_add_cluster_file(new, cluster_file) == 0 &&
	       bundle_add_folders(new, folders->archive, folders->used) == 0;
}

/* ---- merges */

static bool has_user(const struct cluster *cluster, const struct cluster_share *site)
{
	const struct cluster_share *same = cluster_find_share(cluster, site->name);

	return same && same->user == site->user;
}

/* Each side may have taken the next free user for a site. The parser allows that. */
static bool keeps_users_apart(const struct cluster *merged, const struct cluster *mine,
			      const struct cluster *theirs)
{
	const struct cluster_share *const end = merged->share + merged->share_count;

	for (const struct cluster_share *a = merged->share; a < end; a++) {
		if (a->user == SHARE_USER_DEFAULT || has_user(theirs, a))
			continue;
		for (const struct cluster_share *b = merged->share; b < end; b++) {
			if (b->user != a->user || has_user(mine, b))
				continue;
			log_warnx("conflict: [site %s] user: a later change has given %u to %s",
				  a->name, a->user, b->host);
			return false;
		}
	}
	return true;
}

/* The present cluster file with the changes from `base` to `mine`. NULL after a message. */
static const char *merge_into_present(struct writer *writer, struct span base, struct span mine)
{
	struct config_report conflicts = {0};
	struct arena *arena = &writer->arena;
	const struct span theirs = bundle_cluster_file(&writer->present->bundle);
	const struct cluster *my = current_parse(arena, "cluster.conf", string_of(writer, mine));
	const struct cluster *their = current_parse(arena, "present", string_of(writer, theirs));
	const char *text =
		my && their ? document_merge(arena, &conflicts, base, mine, theirs) : NULL;

	config_report_log(&conflicts);
	const struct cluster *merged = current_parse(arena, "merged", text);
	return merged && keeps_users_apart(merged, my, their) ? text : NULL;
}

/* ---- apply FILE */

static bool is_recent(const struct writer *writer, const struct bundle *given)
{
	char changed[STORE_DAY_BYTES], applied[STORE_DAY_BYTES];

	if (given->time == 0 || given->time >= writer->present->number)
		return true;
	log_warnx("%s was last changed on %s UTC, before the present settings were applied, on %s "
		  "UTC: it may undo what is new in those. Begin with `supervisor config`; "
		  "or --force applies it as it is",
		  writer->options->argument[0], store_day(given->time, changed),
		  store_day(writer->present->number, applied));
	return false;
}

static bool refuse_copy(const struct writer *writer, struct span copy)
{
	struct buffer differences = {0};

	compare_cluster_files(buffer_begin(&differences),
			      bundle_cluster_file(&writer->present->bundle), copy);
	buffer_end(&differences);
	compare_show(differences.text);
	free(differences.text);
	log_warnx(OUTDATED ", and the copy may undo that. Repeat your edit in a new `supervisor "
			   "config`; or --force applies all differences above");
	return false;
}

static bool merge_copy(struct writer *writer, const struct bundle *given, struct bundle *new)
{
	static struct version base;
	const struct span copy = bundle_cluster_file(given);

	if (!current_parse(&writer->arena, "cluster.conf", string_of(writer, copy)))
		return false;
	/* The version says nothing about services and profiles. */
	if (given->folders)
		return refuse_copy(writer, copy);
	base.number = writer->present->number;
	do {
		if (!writer_read(writer, base.number, &base))
			return false;
	} while (base.number > 0 &&
		 copy_state(copy, bundle_cluster_file(&base.bundle)) != COPY_CURRENT);
	/* A copy without an edit is meant to bring the old settings back. A merge would not. */
	if (base.number == 0 ||
	    compare_cluster_files(NULL, bundle_cluster_file(&base.bundle), copy) == 0)
		return refuse_copy(writer, copy);
	const char *text = merge_into_present(writer, bundle_cluster_file(&base.bundle), copy);
	if (!text)
		return refuse_copy(writer, copy);
	log_warnx("warning: merged with the changes since this copy was fetched");
	return fill(new, text, &writer->present->bundle);
}

static bool make_from_file(struct writer *writer, struct bundle *new)
{
	const struct bundle *given = writer->owner, *present = &writer->present->bundle;
	const struct span old = bundle_cluster_file(present), copy = bundle_cluster_file(given);
	const enum copy_state state = copy_state(copy, old);

	if (state == COPY_REDACTED) {
		log_warnx("not applied: this copy lacks the secret keys. Run `supervisor config` "
			  "with the role admin");
		return false;
	}
	if (!writer->options->force) {
		if (state == COPY_OUTDATED && compare_cluster_files(NULL, old, copy) > 0)
			return merge_copy(writer, given, new);
		if ((state == COPY_UNMARKED || given->folders) && !is_recent(writer, given))
			return false;
	}
	*new = *given;
	return given->folders || bundle_add_folders(new, present->archive, present->used) == 0;
}

/* ---- apply --back */

static bool same_folders(const struct bundle *a, const struct bundle *b)
{
	return compare_bundles(NULL, a, b) ==
	       compare_cluster_files(NULL, bundle_cluster_file(a), bundle_cluster_file(b));
}

/* Finds the version to undo. Earlier releases recorded no author. */
static bool find_own(struct writer *writer, struct version *own)
{
	*own = *writer->present;
	while (own->number > 0 && !writer->options->force && own->author[0] &&
	       strcmp(own->author, writer->author) != 0)
		if (!writer_read(writer, own->number, own))
			return false;
	return true;
}

static bool make_undone(struct writer *writer, struct bundle *new)
{
	static struct version own, before;
	const struct bundle *present = &writer->present->bundle, *folders = present;
	char day[STORE_DAY_BYTES];

	if (!find_own(writer, &own) || !writer_read(writer, own.number, &before))
		return false;
	if (before.number == 0) {
		log_warnx(own.number == writer->present->number
				  ? "there are no settings before the present ones"
				  : "found no `apply` of yours to undo; --force undoes the last "
				    "change of any operator or command");
		return false;
	}
	if (own.bundle.folders && !before.bundle.folders)
		log_warnx("warning: the applied services and profiles stay, because the earlier "
			  "settings have none; `apply DIR` replaces them");
	else if (!same_folders(&own.bundle, &before.bundle))
		folders = &before.bundle;
	if (own.number == writer->present->number)
		return fill(new, string_of(writer, bundle_cluster_file(&before.bundle)), folders);
	log_warnx("undoing your apply of %s UTC; later changes stay", store_day(own.number, day));
	if (folders != present && !same_folders(&own.bundle, present)) {
		log_warnx("conflict: a later change has replaced the services or profiles too");
		return false;
	}
	return fill(new,
		    merge_into_present(writer, bundle_cluster_file(&own.bundle),
				       bundle_cluster_file(&before.bundle)),
		    folders);
}

/* ---- */

static bool make_edited(struct writer *writer, struct bundle *new)
{
	cluster_editor *const *edit = writer->owner;
	const struct bundle *present = &writer->present->bundle;
	const char *text = string_of(writer, bundle_cluster_file(present));

	return fill(new, (*edit)(&writer->arena, writer->options, text), present);
}

int apply_edit(const struct client_options *options, cluster_editor *edit)
{
	return writer_run(&(struct writer){
		.options = options, .author = "edit", .make = make_edited, .owner = &edit});
}

int cmd_apply(int argc, char **argv)
{
	static struct bundle given;
	const char *key = getenv(OPERATOR_FINGERPRINT);
	struct client_options options;
	char author[STORE_AUTHOR_BYTES];

	if (client_options(argc, argv, 0, 1, &options) < 0)
		return EXIT_USAGE;
	if (options.back == (options.arguments > 0))
		return usage_error(argv[0],
				   "expected FILE, DIR or - for standard input, or --back");
	/* Before the turn, so that a slow pipe delays nobody else. */
	if (!options.back &&
	    bundle_read(&given, strcmp(options.argument[0], "-") ? options.argument[0] : NULL) < 0)
		return EXIT_NO;
	snprintf(author, sizeof(author), "apply %s", key ? key : "local");
	return writer_run(&(struct writer){.options = &options,
					   .author = author,
					   .make = options.back ? make_undone : make_from_file,
					   .owner = &given});
}
