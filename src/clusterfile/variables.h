/* What each %{variable} stands for. expand.c puts the values into words and templates. */
#ifndef SUPERVISOR_CLUSTERFILE_VARIABLES_H
#define SUPERVISOR_CLUSTERFILE_VARIABLES_H

#include "src/syntax/expand.h"

#define VARIABLE_BYTES 96 /* between the braces */

/* What a variable stands for: one value, or a list. */
struct value {
	struct words words;
	bool list;
	char name[VARIABLE_BYTES];	   /* of the variable */
	const struct cluster_share *share; /* of share.…: the one that is the instance */
};

struct expander {
	struct arena *arena; /* all that is made on the way */
	const struct place *place;
	const struct expand_scope *scope;
};

/* Fills `value` for the variable value->name. False: reported. */
bool expand_table_read(const struct expander *e, struct value *value);

#endif
