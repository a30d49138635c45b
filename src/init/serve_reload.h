/* The records that answer a reload: what the last attempt has done, or why it was refused. */
#ifndef SUPERVISOR_INIT_SERVE_RELOAD_H
#define SUPERVISOR_INIT_SERVE_RELOAD_H

#include <stddef.h>

#include "src/control/protocol.h"

/* How many there are. */
size_t reload_records(void);
/* Fills in the number-th, its type included. */
void reload_record(struct control_record *record, size_t number);
/* The end of the answer to a reload that was refused. */
void reload_refusal(struct control_end *end, const char *what);

#endif
