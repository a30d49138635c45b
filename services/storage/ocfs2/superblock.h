/* The filesystem's own blocks (fs/ocfs2/ocfs2_fs.h). The device may be open with O_DIRECT. */
#ifndef SUPERVISOR_SERVICES_OCFS2_SUPERBLOCK_H
#define SUPERVISOR_SERVICES_OCFS2_SUPERBLOCK_H

#include <stddef.h>
#include <stdint.h>

#define OCFS2_BLOCK_BYTES 4096 /* and of a cluster, in the filesystems of all releases */

/* struct ocfs2_dinode. The superblock is one too. */
#define INODE_SIGNATURE	    "INODE01"
#define INODE_SELF_AT	    0x50
#define INODE_GENERATION_AT 0x60

#define SUPER_AT	8192
#define SUPER_SIGNATURE "OCFSV2"
#define SUPER_LABEL	"shared"
#define FORMAT_LABEL	"formatting" /* format.h */
/* Any four letters but o2cb mean "user" to the kernel; mkfs knows these. */
#define CLUSTER_STACK "pcmk"

/*
 * tunefs.ocfs2 asks a cluster manager that we lack, unless the filesystem is marked as local to one
 * machine. No release mounts it with that mark. The label tells who has set it.
 */
enum superblock_owner { OWNER_CLUSTER, OWNER_UPGRADE, OWNER_REPAIR };

struct ocfs2_block {
	alignas(OCFS2_BLOCK_BYTES) uint8_t byte[OCFS2_BLOCK_BYTES];
};

struct superblock {
	enum superblock_owner owner;
	bool formatting; /* it has FORMAT_LABEL */
	bool quotas;
	bool reflinks;	    /* the feature refcount */
	bool copies;	    /* of the superblock, for emergencies */
	bool discontiguous; /* the feature discontig-bg */
	int64_t bytes;
	uint32_t generation;   /* mkfs chooses it at random; all metadata repeats it */
	uint64_t root;	       /* the block of the root directory's inode */
	uint64_t first_bitmap; /* the block that describes the first clusters */
};

/* A little-endian field of at most 8 bytes. */
uint64_t ocfs2_get(const struct ocfs2_block *block, size_t at, size_t bytes);
void ocfs2_set(struct ocfs2_block *block, size_t at, size_t bytes, uint64_t value);
void ocfs2_set_bit(uint8_t *bitmap, uint64_t bit);
uint64_t superblock_blocks(const struct superblock *super);

/* 0, or -1 with errno. EUCLEAN: the block does not start with that signature. */
int ocfs2_read_block(int device, uint64_t number, const char *signature, struct ocfs2_block *block);
/* Returns when the block is on the disk. */
int ocfs2_write_block(int device, uint64_t number, const struct ocfs2_block *block);
int superblock_read(int device, struct superblock *super);
int superblock_set_clusters(int device, uint32_t clusters);

/* These two return false after a message. The second needs a filesystem that is not mounted. */
bool superblock_load(const char *device, struct superblock *super);
bool superblock_set_owner(const char *device, enum superblock_owner owner);

#endif
