/*
 * The SSH host key. All nodes use the same key for ever, because a client refuses a server whose
 * key has changed. It is stored on the replicated filesystem in SSH_KEYS, which only php nodes may
 * mount. It belongs to the user that sshd runs as there.
 */
#ifndef SUPERVISOR_SERVICES_SHARE_FILES_HOST_KEY_H
#define SUPERVISOR_SERVICES_SHARE_FILES_HOST_KEY_H

/*
 * Creates SSH_KEYS and an Ed25519 key in the directory `root`, unless they exist. Several nodes may
 * call it at the same time. A power cut leaves no key or a whole one. A failure is logged.
 */
void host_key_make(const char *root);

#endif
