/*
 * Settings on one node: an archive (store.h) is checked as this node would read it, and put into
 * place: cluster.conf, and services/ and profiles/ where it has them. node.conf is each node's own,
 * and stays.
 *
 * The number of the settings that a node has is the time of its cluster.conf. So one that somebody
 * has changed there by hand is newer than what all have agreed on, until that is applied anew.
 */
#ifndef SERVICES_SETTINGS_PLACE_H
#define SERVICES_SETTINGS_PLACE_H

#include <stddef.h>
#include <stdint.h>

#define PLACE_WARNING	 "warning: " /* may begin the first lines of a check's text */
#define PLACE_NEXT	 ".next"     /* below the directory, while new settings are tried */
#define PLACE_TEXT_BYTES 4096

/* Of the directory of the configuration. 0: it has no cluster.conf. */
int64_t place_number(const char *directory);

/* Whether it would do. `text`: what loading it would do, or what is wrong, a line each. */
bool place_check(const char *directory, const char *archive, size_t bytes,
		 char text[PLACE_TEXT_BYTES]);

/*
 * Puts it into place and has the supervising process load it; if that refuses, all is as before.
 * `text`: what is done, or what is wrong, a line each.
 */
bool place_take(const char *directory, const char *archive, size_t bytes,
		char text[PLACE_TEXT_BYTES]);

#endif
