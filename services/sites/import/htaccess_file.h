/*
 * What the parts of the import share about one .htaccess. htaccess.c reads it and its sections,
 * htaccess_output.c collects lines and notes, the others translate the directives of some modules.
 */
#ifndef SUPERVISOR_SERVICES_IMPORT_HTACCESS_FILE_H
#define SUPERVISOR_SERVICES_IMPORT_HTACCESS_FILE_H

#include "services/sites/import/htaccess.h"
#include "services/sites/import/htaccess_pattern.h"

#define PASSWORD_FILE  "/.htpasswd" /* in the folder of the .htaccess, wherever it was */
#define CONDITIONS_MAX 16
#define PASSES_MAX     64

struct directive {
	const char *name, *text; /* text: all behind the name. A section's name has its `<` */
	struct words words;	 /* of the text */
	int number;
	struct scope *scope;
};

/* What a scope's Order, Allow, Deny, Require and Satisfy say. */
struct access {
	const struct directive *last; /* NULL: it has none */
	bool allow_first, allow_all, allow_some, deny_all, deny_some;
	bool granted, denied, valid_user, other_require, require_all, require_none, satisfy_any;
};

/* The whole file, or a section that is about some of the requests. */
struct scope {
	const struct directive *files;	   /* <Files>, <FilesMatch>; NULL: all files */
	const struct directive *condition; /* <If>, <Limit> and so on; NULL: always */
	const struct directive *methods;   /* a <Limit> that GET falls under */
	struct access access;
};

/* An earlier RewriteRule that keeps some requests from later ones. */
struct pass {
	const char *glob; /* of their paths; `negated`: of all other paths */
	bool negated;
	int number;
	size_t until; /* the count of rules at which it ends */
};

struct rewriting {
	bool off;	  /* by RewriteEngine */
	const char *base; /* by RewriteBase, without a final slash; else the folder */
	const struct directive *condition[CONDITIONS_MAX]; /* of the next rule */
	size_t conditions, rules, passes;
	bool chained;	 /* the next rule counts only if the last one matched */
	bool files_pass; /* requests for files that exist do not come this far */
	struct pass pass[PASSES_MAX];
};

struct htaccess_file {
	struct htaccess *site;
	struct arena *arena;
	const char *name, *folder;
	bool folder_guessed;
	bool dry;      /* nothing is collected: only `guards` is asked for */
	bool guards;   /* it denies something, or asks for a password */
	size_t budget; /* for globs_of_regex() */
	struct directive *directive;
	size_t count;
	struct rewriting rewriting;
	struct words always_set; /* names of `Header always set` */
};

typedef void translator(struct htaccess_file *file, const struct directive *directive);

/* ---- htaccess.c */

/* The file's last directive of that name, with that first word unless NULL. NULL: there is none. */
const struct directive *htaccess_find(const struct htaccess_file *file, const char *name,
				      const char *word);
/* Whether one of the blank-separated words of `list` is `word`, in any case. */
bool htaccess_among(const char *word, const char *list);

/* ---- htaccess_output.c */

/* Returns it; ends the process if it is NULL. */
void *htaccess_need(void *allocated);
#define TEXT(file, ...) ((char *)htaccess_need(arena_printf((file)->arena, __VA_ARGS__)))

/* Says how this directive differs here. `directive` NULL: the whole file. */
void htaccess_note(struct htaccess_file *file, const struct directive *directive, const char *fmt,
		   ...) __attribute__((format(printf, 3, 4)));
/* Likewise, where Apache refuses requests that are served here. */
void htaccess_lose(struct htaccess_file *file, const struct directive *directive, const char *fmt,
		   ...) __attribute__((format(printf, 3, 4)));
/* One word as cluster.conf has it, in quotes where it needs them. */
const char *htaccess_quote(struct htaccess_file *file, const char *word);
/*
 * Adds a line, in place of one that has the same first `same` bytes (0: all). Returns NULL, or why
 * cluster.conf would not take it.
 */
const char *htaccess_add(struct htaccess_file *file, const char *line, size_t same);
/* Likewise, and notes a line that is not taken. */
bool htaccess_say(struct htaccess_file *file, const struct directive *directive, const char *line,
		  size_t same);
void htaccess_comment(struct htaccess_file *file, const char *text);

/* ---- htaccess_access.c */

/* The globs of an expression, each behind `prefix`: those that a request's path can match. */
bool htaccess_paths(struct htaccess_file *file, const char *prefix, const char *regex,
		    struct globs *out);
/* Whether they are all dot files, which no site serves. */
bool htaccess_always_closed(const struct globs *paths);
/* Writes `key`, closed or no-php, for these paths. */
void htaccess_guard(struct htaccess_file *file, const struct directive *directive, const char *key,
		    const struct globs *paths);
/* Likewise for all that the directive's scope is about. */
void htaccess_guard_scope(struct htaccess_file *file, const struct directive *directive,
			  const char *key);
translator htaccess_order, htaccess_allow_deny, htaccess_require, htaccess_satisfy;
/* When all of a scope has been read. */
void htaccess_access_end(struct htaccess_file *file, const struct scope *scope);

/* ---- htaccess_rewrite.c */

translator htaccess_condition, htaccess_rule, htaccess_redirect;

/* ---- htaccess_settings.c */

translator htaccess_php, htaccess_handler, htaccess_expires, htaccess_header, htaccess_options;

#endif
