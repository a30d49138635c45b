/* What the comparison of the two disks has found. The first data node writes it (disk-verify.c). */
#ifndef SUPERVISOR_SERVICES_DRBD_VERIFY_RECORD_H
#define SUPERVISOR_SERVICES_DRBD_VERIFY_RECORD_H

#include <stddef.h>
#include <stdint.h>

#define VERIFY_FOLDER "/data/.verify"
/* In the folder, which must be the working directory for the functions below. */
#define VERIFY_NOW  "now"    /* an operator wants a pass */
#define VERIFY_KEPT "blocks" /* BLOCK-NODE-DIGEST: each version of a block that differed */

#define VERIFY_DIFFERENCES_MAX 4096
#define VERIFY_TEXT_BYTES      128

enum { DIGEST_UNREADABLE, DIGEST_ZEROS }; /* no other block has these digests */

struct difference {
	uint64_t block, digest[2]; /* on the node with the lower id, and on the other one */
};

struct verify_record {
	int64_t created, begun, completed; /* Unix time; 0: no pass is running, none has ended */
	uint64_t position, blocks;	   /* of the running pass */
	size_t count;
	struct difference difference[VERIFY_DIFFERENCES_MAX];
};

/* Both return -1 with errno. The record is empty after a failed read. Writing sorts it. */
int verify_record_read(struct verify_record *record);
int verify_record_write(struct verify_record *record);
/* Replaces an entry for the same block. False: the record is full. */
bool verify_record_add(struct verify_record *record, const struct difference *difference);
const char *verify_record_progress(const struct verify_record *record,
				   char text[VERIFY_TEXT_BYTES]);

/* Whether the nodes are connected, and DRBD takes both disks for current. */
bool verify_is_paired(void);

#endif
