/*
 * The server prints six digits of a FLOAT, which needs up to nine. Neither it nor mariadb-dump has
 * an option for more, and a second connection would not have the dump's snapshot.
 *
 * So mariadb-dump connects through a relay, which changes only its queries for the rows of a table:
 * each FLOAT column becomes CAST(column AS DOUBLE). The responses pass unread.
 *
 * A site's sandbox lets nothing listen. So an owner's dump is rounded, and says where.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_DUMP_FLOATS_H
#define SUPERVISOR_SERVICES_DATABASE_DUMP_FLOATS_H

#include "services/sites/database/client.h"

/* Takes the name of the database. FLOAT(M,D) is printed with all the decimals that it stores. */
#define FLOAT_COLUMNS                                                                            \
	"FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = '%s' AND DATA_TYPE = 'float' AND " \
	"NUMERIC_SCALE IS NULL"

#define FLOATS_SOCKET_BYTES 8

/* Returns a listener, and its name for --socket. -1 with a message printed. */
int dump_floats_listen(char name[FLOATS_SOCKET_BYTES]);
/* Starts the relay, which serves only `writer`. The caller must end it. -1 with a message printed. */
pid_t dump_floats_relay(int listener, pid_t writer, const struct database *database);

/* Whether six digits are enough for all values. If not, it has named the columns. */
bool dump_floats_are_short(const struct database *database);

#endif
