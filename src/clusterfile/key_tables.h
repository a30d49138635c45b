/* The complete key tables of cluster.conf and node.conf: the general keys, then the features'. */
#ifndef SUPERVISOR_CLUSTERFILE_KEY_TABLES_H
#define SUPERVISOR_CLUSTERFILE_KEY_TABLES_H

#include "src/feature/feature.h"
#include "src/syntax/keys.h"

enum section_kind { SECTION_TOP, SECTION_NODE, SECTION_ADDRESS, SECTION_SHARE, SECTIONS };

/* Of a header. SECTIONS: it has none of these. */
enum section_kind section_kind(const struct line *header);
const struct key *section_keys(enum section_kind section);
const struct key *identity_keys(void);

/*
 * Fills `joined` on the first call, and returns it. `settings_at`: where the scope's struct key_values
 * is in the struct that the rows of `own` refer to.
 */
const struct key *keys_join(struct key joined[TABLE_KEYS_MAX], const struct key *own,
			    enum key_scope scope, size_t settings_at);

#endif
