/*
 * MariaDB's own client, kept open: a statement goes in, a line comes out. As root of this machine,
 * who is root of the server by the file of its socket.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_CLIENT_H
#define SUPERVISOR_SERVICES_DATABASE_CLIENT_H

#include <stddef.h>
#include <stdio.h>
#include <sys/types.h>

#define CLIENT_SOCKET "/run/mariadb.sock"
#define CLIENT	      "/usr/bin/mariadb"
#define CLIENT_GZIP   "/bin/gzip"
/* The first arguments of each client. By default it refuses a server without TLS. */
#define CLIENT_OPTIONS "--no-defaults", "--skip-ssl"

/* A database, and the way to it. */
struct database {
	const char *name;
	const char *user;     /* NULL: it has the same name */
	const char *password; /* needed only to load */
	const char *socket;
	const char *host; /* in place of `socket`: the caller is the site, and has $MYSQL_PWD */
	bool damaged; /* a dump leaves out the tables that cannot be read, and fails if there is none */
};

static inline const char *database_user(const struct database *database)
{
	return database->user ? database->user : database->name;
}

struct client {
	pid_t pid;
	FILE *to;
	int from;
	char heard[4096]; /* from `next` to `end`: not returned yet */
	size_t next, end;
};

/* -1 with a message printed. */
int client_open(struct client *client, const char *socket);
int client_open_for(struct client *client, const struct database *database);
void client_close(struct client *client);

/*
 * Runs statements as root, on a connection of their own. Each ends with "//\n". Returns the number
 * that they have selected last, or else 0. -1 with a message printed.
 */
long client_execute(const char *socket, const char *format, ...)
	__attribute__((format(printf, 2, 3)));

/*
 * Waits for the next line of the answer, without its end: 1. 0: none within `ms` (-1: no limit), or
 * `stop` (-1: none) has become readable meanwhile. -1: the client has ended, and said why; so it
 * does after the first statement that fails.
 */
int client_answer(struct client *client, char *line, size_t bytes, int stop, int ms);

/* Another program, by its path, with these as its input and output. -1 with errno. */
pid_t client_run(int in, int out, const char *const argument[]);
/* A temporary server. It does not take the service's sockets, whose clients wait for the real
 * server, and it does not report its start or its end to the supervisor. -1 with errno. */
pid_t client_run_server(int in, int out, int errors, char *const argument[]);
bool client_ended_well(pid_t pid);

/* Replaces control characters by spaces, for names and messages that a site can choose. */
char *client_printable(char *text);
/* Reads what an ended program has written to a non-blocking pipe, as one printable line. */
void client_read_messages(int fd, char *text, size_t bytes);

#endif
