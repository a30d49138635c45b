#include "src/clusterfile/key_tables.h"

#include <string.h>

#include "src/base/log.h"
#include "src/clusterfile/sections.h"

/* Returns the new number of rows. */
static size_t append(struct key *joined, size_t count, const struct key *table, size_t offset)
{
	for (const struct key *key = table; key && key->name; key++) {
		for (size_t i = 0; i < count; i++)
			if (strcmp(joined[i].name, key->name) == 0)
				fatalx("two features have the key %s", key->name);
		if (count + 1 == TABLE_KEYS_MAX)
			fatalx("the features' keys do not fit: raise TABLE_KEYS_MAX");
		joined[count] = *key;
		joined[count++].at += (uint32_t)offset;
	}
	return count;
}

const struct key *keys_join(struct key joined[TABLE_KEYS_MAX], const struct key *own,
			    enum key_scope scope, size_t settings_at)
{
	if (joined->name)
		return joined;
	size_t count = append(joined, 0, own, 0);
	for (const struct feature *const *feature = features; *feature; feature++)
		count = append(joined, count, (*feature)->keys[scope].table,
			       settings_at + feature_offset(*feature, scope));
	return joined;
}

const struct key *section_keys(enum section_kind section)
{
	static struct key top[TABLE_KEYS_MAX], node[TABLE_KEYS_MAX], site[TABLE_KEYS_MAX];

	switch (section) {
	case SECTION_TOP:
		return keys_join(top, own_top_keys, KEYS_TOP,
				 offsetof(struct cluster_file, settings));
	case SECTION_NODE:
		return keys_join(node, own_node_keys, KEYS_MEMBER, 0);
	case SECTION_ADDRESS:
		return own_address_keys;
	default:
		return keys_join(site, own_site_keys, KEYS_SITE,
				 offsetof(struct cluster_share, settings));
	}
}
