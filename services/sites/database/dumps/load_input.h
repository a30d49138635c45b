/* The file that `supervisor database load` reads twice. */
#ifndef SUPERVISOR_SERVICES_DATABASE_LOAD_INPUT_H
#define SUPERVISOR_SERVICES_DATABASE_LOAD_INPUT_H

/*
 * Opens `path`, or standard input for NULL, as a regular file at its first byte. A pipe is copied
 * to a file without a name in the directory `spool`.
 *
 * The path may lead through a site's directory, where the site could put a link to another site's
 * dump. So below a directory of another user no link is followed, and no FIFO is opened.
 * -1 with a message printed.
 */
int load_input_open(const char *path, const char *spool);

#endif
