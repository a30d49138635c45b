/* The files of a new database server: its own tables, by the statements that come with it. */
#ifndef SUPERVISOR_SERVICES_DATABASE_INSTALL_H
#define SUPERVISOR_SERVICES_DATABASE_INSTALL_H

#include <stdio.h>

/*
 * Makes `files` unless it is there, by running `server` (mariadbd) with `settings`, its
 * configuration: 1; 0 if it is there. An interrupted attempt is begun anew: what is there is whole.
 * -1 with a message printed.
 */
int install_files(const char *server, const char *settings, const char *files);

/* Prints the statements that create those of the tables that are missing. -1 with a message printed. */
int install_print_missing_tables(FILE *to);

#endif
