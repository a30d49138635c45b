/*
 * Names that a hostile site has chosen, as one word that is safe in a terminal and in a shell. Each
 * byte but letters, digits and "/._-+,:=@" becomes %XX, as in a URL.
 */
#ifndef SUPERVISOR_BASE_PERCENT_H
#define SUPERVISOR_BASE_PERCENT_H

#include <stddef.h>

#define PERCENT_BYTES(bytes) (3 * (bytes) + 1)

/* A text that does not fit is cut. Returns `word`. */
char *percent_encode(const char *text, char *word, size_t bytes);
/* False: it does not fit, or has %00, or a % without two digits. */
bool percent_decode(const char *word, char *text, size_t bytes);

#endif
