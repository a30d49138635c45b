/* Public keys of OpenSSH, as a line of authorized_keys(5) or a .pub file has them. */
#ifndef SUPERVISOR_SERVICES_SSH_SSH_KEY_H
#define SUPERVISOR_SERVICES_SSH_SSH_KEY_H

#include "src/base/arena.h"
#include "src/syntax/lines.h"

/*
 * "ssh-ed25519 AAAA… COMMENT": that it is whole, and of a kind that sshd takes. *out, in the arena,
 * is the same without its comment. What people put there by mistake is named: the private half,
 * the name of a file, options.
 */
bool value_ssh_key(struct arena *arena, const struct place *place, const char *text,
		   const char **out);
/* Of a result of value_ssh_key(), as ssh-keygen -l prints it: "SHA256:…". NULL: out of memory. */
const char *ssh_key_fingerprint(struct arena *arena, const char *key);

#endif
