/* What may stand behind `when =`. */
#include "src/compile/service_keys.h"

#include <string.h>

#define KINDS "lease NAME, quorum, member ROLE, storage, undrained or path PATH"

static bool needs_cluster(const struct place *place, const struct cluster *cluster)
{
	return cluster || place_wrong(place, "needs cluster.conf, and there is none");
}

/* lease NAME [unwaited] */
static bool read_lease(struct service_reader *reader, const struct place *place,
		       const struct words *words, struct condition *condition)
{
	const struct cluster *cluster = reader->loader->node.cluster;

	if (!needs_cluster(place, cluster))
		return false;
	condition->unwaited = words->count > 2;
	if (condition->unwaited && strcmp(words->word[2], "unwaited") != 0)
		return place_expected(place, words->word[2],
				      "nothing more than lease NAME [unwaited]");
	return cluster_find_address(cluster, condition->argument) ||
	       place_expected(place, condition->argument, "the name of a service address");
}

/* member ROLE [< N | <= N | = N | >= N | > N] [besides NODE] */
static bool read_member(struct service_reader *reader, const struct place *place,
			const struct words *words, struct condition *condition)
{
	static const char *const signs[] = {
		[LESS] = "<", [AT_MOST] = "<=", [EQUAL] = "=", [AT_LEAST] = ">=", [MORE] = ">"};
	const struct cluster *cluster = reader->loader->node.cluster;
	size_t at = 2;
	int64_t number;

	if (!needs_cluster(place, cluster))
		return false;
	if (!cluster_has_role(cluster, condition->argument))
		return place_expected(place, condition->argument, "the role of a node");
	condition->comparison = AT_LEAST;
	condition->number = 1;
	if (at < words->count && strcmp(words->word[at], "besides") != 0) {
		size_t i = 0;
		while (i <= MORE && strcmp(words->word[at], signs[i]) != 0)
			i++;
		if (i > MORE)
			return place_expected(place, words->word[at], "<, <=, =, >=, > or besides");
		if (at + 1 == words->count)
			return place_wrong(place, "found no number after %s", words->word[at]);
		if (!value_number(place, words->word[at + 1], 0, CLUSTER_NODES_MAX, &number))
			return false;
		condition->comparison = (enum comparison)i;
		condition->number = (uint32_t)number;
		at += 2;
	}
	if (at + 1 < words->count && strcmp(words->word[at], "besides") == 0) {
		condition->besides = words->word[at + 1];
		if (!cluster_find_node(cluster, condition->besides))
			return place_expected(place, condition->besides, "the name of a node");
		at += 2;
	}
	if (at < words->count)
		return place_expected(place, words->word[at],
				      "nothing more than member ROLE [>= N] [besides NODE]");
	if ((condition->comparison == LESS && condition->number == 0) ||
	    (condition->comparison == AT_LEAST && condition->number == 0))
		return place_wrong(place, "found something that %s holds, expected a condition",
				   condition->comparison == LESS ? "never" : "always");
	return true;
}

static bool read_condition(struct service_reader *reader, const struct place *place,
			   const struct words *words, struct condition *out)
{
	static const struct {
		const char *name;
		size_t least, most;
	} kinds[] = {
		[CONDITION_LEASE] = {"lease", 2, 3},
		[CONDITION_PATH] = {"path", 2, 2},
		[CONDITION_QUORUM] = {"quorum", 1, 1},
		[CONDITION_MEMBER] = {"member", 2, 6},
		[CONDITION_STORAGE] = {"storage", 1, 1},
		[CONDITION_UNDRAINED] = {"undrained", 1, 1},
	};
	const size_t count = sizeof(kinds) / sizeof(kinds[0]);
	size_t kind = 0;
	bool good = true;

	if (words->count == 0)
		return place_wrong(place, "found nothing, expected " KINDS);
	while (kind < count && strcmp(kinds[kind].name, words->word[0]) != 0)
		kind++;
	if (kind == count)
		return place_expected(place, words->word[0], KINDS);
	if (words->count < kinds[kind].least || words->count > kinds[kind].most)
		return place_wrong(place, "found %zu words, expected " KINDS, words->count);
	*out = (struct condition){.kind = (enum condition_kind)kind,
				  .argument = words->count > 1 ? words->word[1] : NULL,
				  .text = words_join(reader->loader->arena, words)};
	if (!out->text)
		return place_wrong(place, "out of memory");
	switch (out->kind) {
	case CONDITION_LEASE:
		good = read_lease(reader, place, words, out);
		break;
	case CONDITION_PATH:
		good = value_local_path(place, out->argument);
		break;
	case CONDITION_QUORUM:
	case CONDITION_STORAGE:
		good = needs_cluster(place, reader->loader->node.cluster);
		break;
	case CONDITION_UNDRAINED: /* without a cluster it always holds */
		break;
	case CONDITION_MEMBER:
		good = read_member(reader, place, words, out);
		break;
	}
	return good;
}

bool key_when(struct service_reader *reader, const struct place *place, const struct words *words,
	      void *field)
{
	struct service_def *def = &reader->draft->def;
	struct condition *grown = arena_grow(reader->loader->arena, def->condition,
					     def->condition_count, sizeof(*grown));

	(void)field;
	if (!grown)
		return place_wrong(place, "out of memory");
	def->condition = grown;
	if (!read_condition(reader, place, words, &grown[def->condition_count]))
		return false;
	def->condition_count++;
	return true;
}
