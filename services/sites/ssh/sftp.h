/*
 * The messages of SFTP, version 3 (draft-ietf-secsh-filexfer-02), as far as an upload is concerned.
 * Pure: bytes in memory.
 */
#ifndef SUPERVISOR_SERVICES_SSH_SFTP_H
#define SUPERVISOR_SERVICES_SSH_SFTP_H

#include <stddef.h>
#include <stdint.h>

/* With its length: OpenSSH takes and sends no longer one. */
#define SFTP_MESSAGE_BYTES (256 * 1024)
#define SFTP_PATH_BYTES	   4096
#define SFTP_HANDLE_BYTES  257

enum sftp_type {
	SFTP_OPEN = 3,
	SFTP_CLOSE = 4,
	SFTP_WRITE = 6,
	SFTP_LSTAT = 7,
	SFTP_REMOVE = 13,
	SFTP_STAT = 17,
	SFTP_STATUS = 101,
	SFTP_HANDLE = 102,
};

/* Of OPEN. */
enum sftp_flag {
	SFTP_TO_WRITE = 0x02,
	SFTP_APPEND = 0x04,
	SFTP_CREATE = 0x08,
	SFTP_TRUNCATE = 0x10,
	SFTP_EXCLUSIVE = 0x20,
};

struct sftp_message {
	uint8_t type;
	uint32_t id;
	/* The path of OPEN, STAT, LSTAT and REMOVE; the handle of CLOSE, WRITE and HANDLE.
	 * NUL-terminated, but a handle may have others in it. */
	char text[SFTP_PATH_BYTES];
	size_t length;
	uint32_t number; /* the flags of OPEN, the code of STATUS: 0 is good */
};

/* How long the message is that begins there, with its length; 0: more of it must come first. A
 * message that cannot be is SFTP_MESSAGE_BYTES + 1 long. */
size_t sftp_length(const uint8_t *bytes, size_t there);
/* A whole one. False: it is of another kind, or none that this filter could do anything with. */
bool sftp_read(const uint8_t *bytes, size_t length, struct sftp_message *message);
/* Puts another path, and for OPEN other flags, into a message of up to SFTP_MESSAGE_BYTES. Its new
 * length; 0: there is no room. */
size_t sftp_replace(uint8_t *bytes, size_t length, const char *path, uint32_t flags);
/* A STATUS that says that it failed. Its length. */
size_t sftp_write_failure(uint8_t *bytes, uint32_t id, const char *why);

#endif
