/*
 * From a site's .htaccess, which Apache reads and nobody does here, to the lines of its section in
 * cluster.conf that do the same. What has no key is left out and named, with what to do about it;
 * what is so on every site goes without a word.
 *
 * Paths are taken as those of the file at the top of what visitors see.
 */
#ifndef SUPERVISOR_CONFIG_HTACCESS_H
#define SUPERVISOR_CONFIG_HTACCESS_H

#include <stdio.h>

#include "src/base/arena.h"
#include "src/config/report.h"
#include "src/config/service.h"

struct htaccess {
	struct arena *arena;
	const char *file;
	struct config_report *left; /* what could not be taken over */
	struct words lines;	    /* "KEY = VALUE", each once */
	/* Between the lines of the file: */
	struct words
		conditions; /* of RewriteCond, for the next rule: what is looked at, a pattern */
	const char *files;  /* that the lines are about (<Files NAME>); NULL: all */
};

/* A file of that name, perhaps with something before or behind it, is no unit of systemd. */
bool htaccess_is(const char *path);
/* Writes the lines to `out`. False: it is no text, which has been reported. */
bool htaccess_import(struct htaccess *htaccess, const char *text, size_t size, FILE *out);
/* Whether the file denies or guards anything. What cannot be read as text is taken to. */
bool htaccess_denies(const char *text, size_t size);

#endif
