/* The order of Debian's package versions: section 5.6.12 of its policy manual. */
#ifndef SUPERVISOR_SERVICES_UPDATES_VERSION_H
#define SUPERVISOR_SERVICES_UPDATES_VERSION_H

/* Takes any two strings. */
bool version_is_older(const char *first, const char *second);

#endif
