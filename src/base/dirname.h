/*
 * In place of <libgen.h>. The <string.h> of musl 1.2.3 declares basename() without parameters,
 * which in C23 contradicts the declaration there.
 */
#ifndef SUPERVISOR_BASE_DIRNAME_H
#define SUPERVISOR_BASE_DIRNAME_H

char *dirname(char *path);

#endif
