/* Adds, changes and removes a site's section in the text of a cluster file. All other lines stay. Results
 * are in the arena, or NULL after a message. */
#ifndef SERVICES_SITE_SITE_EDIT_H
#define SERVICES_SITE_SITE_EDIT_H

#include "src/site/site.h"

struct new_site {
	const char *host;	    /* as typed */
	const char *name;	    /* site_name() of it */
	uint32_t user;		    /* a free one */
	const char *const *setting; /* KEY=VALUE */
	size_t settings;
	struct words usual; /* KEY=VALUE, unless `setting` has the key. KEY= there only omits it */
};

bool site_edit_has_key(const struct words *settings, const char *key);
bool site_edit_may_be_usual(const char *setting);
/* `cluster` is what `text` says. Chooses `address`, `user` and `port`, unless the settings do. */
const char *site_edit_add(struct arena *arena, const char *text, const struct cluster *cluster,
			  const struct new_site *site);
/* Comments before the section and after its last key stay. */
const char *site_edit_remove(struct arena *arena, const char *text, const char *name);
/* The lines of a section, without its header and the keys in `dropped`: "KEY KEY". */
const char *site_edit_keys(struct arena *arena, const char *text, const char *name,
			   const char *dropped);
/* Drops those keys, and adds lines. `host`: for a new header; NULL: it stays. */
const char *site_edit_change(struct arena *arena, const char *text, const char *name,
			     const char *host, const char *dropped, const char *added);
/* Replaces all lines of each key in `setting`: KEY=VALUE, or KEY= for no line. */
const char *site_edit_set(struct arena *arena, const char *text, const char *name,
			  const char *const *setting, size_t settings);
/* The file server's address with the fewest sites; NULL: there is none. */
const struct cluster_address *site_edit_address(const struct cluster *cluster);

#endif
