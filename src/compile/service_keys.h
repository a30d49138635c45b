/* Inside src/compile: the table of a service file's keys, used by service.c. */
#ifndef SUPERVISOR_COMPILE_SERVICE_KEYS_H
#define SUPERVISOR_COMPILE_SERVICE_KEYS_H

#include <sodium.h>

#include "src/compile/load.h"
#include "src/syntax/keys.h"

/* One service being read. */
struct service_reader {
	struct loader *loader;
	struct source_file *file;
	struct expand_scope scope;
	struct service_draft *draft;
	int line[TABLE_KEYS_MAX]; /* of each key's (last) line, 0: not given */
	int good[TABLE_KEYS_MAX]; /* likewise, of those with a value that makes sense */
	bool has_group;
	/* A value suits this machine and the number of its sites: one of this line, `instances` */
	bool suited, size_suited;
	crypto_generichash_state digest, live;
};

/*
 * The setter of a key: checks the words and puts them where `field` points, in the draft. False
 * when reported. Those of the keys about processes are in service_keys_process.c, those about the
 * life cycle in service_keys_life.c, those about the cage in service_keys_cage.c.
 */
typedef bool key_setter(struct service_reader *reader, const struct place *place,
			const struct words *words, void *field);
key_setter key_scheduling, key_cpu_affinity, key_cpu_max, key_io_class;
key_setter key_command, key_ready, key_success_exit, key_restart_limit, key_on_limit, key_check;
key_setter key_when, key_capabilities, key_proc_subset, key_address_families, key_namespaces,
	key_tcp_connections, key_tcp_redirect, key_securebits;
bool key_port(const struct place *place, const char *word);
bool key_seccomp_word(const struct place *place, const char *word);

/* Expands and checks the line and puts it into the draft. False when reported. */
bool service_key_set(struct service_reader *reader, const struct line *line);
/* `prefork`: the program is told to make `count` processes, as somebody `said`, or as many as suit
 * the machine. False when reported. */
bool service_prefork(struct service_reader *reader, size_t count, bool said);
/* Once all is read: reports keys that mean nothing in this kind of service, or without another. */
void service_keys_check(const struct service_reader *reader);
/* As key_line(). */
int service_key_line(const struct service_reader *reader, const char *name);

#endif
