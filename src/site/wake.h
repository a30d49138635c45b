/* How a program on a php node reaches a service of a site that may rest (services/php/wake). */
#ifndef SUPERVISOR_SITE_WAKE_H
#define SUPERVISOR_SITE_WAKE_H

#define WAKE_SOCKET "/run/wake"

/* Connects to that Unix socket of the site. It stays awake until this process ends. -1 with errno. */
int wake_and_connect(const char *site, const char *path);

#endif
