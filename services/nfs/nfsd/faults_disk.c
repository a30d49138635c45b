#include "services/nfs/nfsd/faults_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "services/storage/drbd/drbd.h"
#include "src/base/log.h"

#define BLOCK_BYTES 4096

struct block {
	alignas(BLOCK_BYTES) char others[BLOCK_BYTES - sizeof(struct faults_page)];
	struct faults_page page;
};

int faults_own_page(const struct worker_context *context)
{
	return context->peer && context->self->id > context->peer->id;
}

bool faults_read(struct faults *faults)
{
	static struct block block[FAULTS_NODES];
	/* The page cache does not know what the peer has written. */
	const int fd = open(DRBD_DEVICE, O_RDONLY | O_DIRECT | O_CLOEXEC);
	const bool read = fd >= 0 && pread(fd, block, sizeof(block), 0) == sizeof(block);
	const bool good = read || (fd < 0 && errno == ENOENT);

	if (!good)
		log_warn("read the record of faults from " DRBD_DEVICE);
	if (fd >= 0)
		close(fd);
	if (!read)
		memset(block, 0, sizeof(block));
	for (int i = 0; i < FAULTS_NODES; i++) {
		faults->page[i] = block[i].page;
		faults_check(&faults->page[i]);
	}
	return good;
}

static bool add_to_block(int fd, off_t at, struct fault fault)
{
	static struct block block;

	if (flock(fd, LOCK_EX) < 0 || pread(fd, &block, sizeof(block), at) != sizeof(block))
		return false;
	faults_check(&block.page);
	faults_add(&block.page, fault);
	return pwrite(fd, &block, sizeof(block), at) == sizeof(block);
}

bool faults_record(int page, struct fault fault)
{
	const int fd = open(DRBD_DEVICE, O_RDWR | O_DIRECT | O_DSYNC | O_CLOEXEC);
	const bool written = fd >= 0 && add_to_block(fd, (off_t)page * BLOCK_BYTES, fault);

	if (!written)
		log_warn("write the record of faults to " DRBD_DEVICE);
	if (fd >= 0)
		close(fd);
	return written;
}
