/*
 * From a site's .htaccess, which Apache reads and nothing does here, to the lines of its section in
 * cluster.conf that do the same. Each line is translated or gets a note; what is so on every site
 * goes without a word. The model is Apache 2.4 with its usual modules.
 *
 * The process ends when memory runs out. A file takes some megabytes at most.
 */
#ifndef SUPERVISOR_SERVICES_IMPORT_HTACCESS_H
#define SUPERVISOR_SERVICES_IMPORT_HTACCESS_H

#include <stddef.h>

#include "src/base/arena.h"
#include "src/config/service.h"

/* What the files of one site come to. */
struct htaccess {
	struct arena *arena;
	struct words lines; /* "KEY = VALUE", each once, and comments */
	struct words notes; /* "FILE:LINE: …": what is not the same here. Printable UTF-8 */
	size_t lost;	    /* so many of them are about requests that only Apache refuses */
};

/* A file of that name, perhaps with something before or behind it, is no unit of systemd. */
bool htaccess_is(const char *path);
/*
 * Adds a file. `folder` is where clients find its directory: "" or "/blog"; NULL: not known. Files
 * come before those of their subfolders. False: it is no text, which is a lost denial.
 */
bool htaccess_import(struct htaccess *site, const char *name, const char *folder, const char *text,
		     size_t size);
/* Notes a file or folder that could not be read, as a lost denial. */
void htaccess_unreadable(struct htaccess *site, const char *name, const char *why);
/* Whether the file denies or guards anything. What cannot be read as text is taken to. */
bool htaccess_denies(const char *text, size_t size);

#endif
