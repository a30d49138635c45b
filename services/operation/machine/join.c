#include "services/operation/machine/join.h"

#include <fcntl.h>
#include <linux/falloc.h>
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "services/operation/machine/feature.h"
#include "services/operation/machine/secrets.h"
#include "services/operation/machine/slots.h"
#include "services/operation/machine/stored.h"
#include "src/clusterfile/current.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/subprocess.h"

#define BOOT_IMAGE_MAX (32 * MIB)
#define SFDISK	       "/usr/sbin/sfdisk", "--quiet", "--no-reread", "--no-tell-kernel"
#define DATA_PARTITION "name=supervisor-data\n"

static struct arena arena;

static bool is_new(void)
{
	if (access(MACHINE_SEED, F_OK) == 0)
		return true;
	log_warnx("only a node that has not joined a cluster does this");
	return false;
}

static const char *read_input(size_t most, size_t *bytes)
{
	char *input = arena_alloc(&arena, most);
	const ssize_t got = input ? small_file_fill(STDIN_FILENO, input, most) : -1;

	if (got < 0)
		fatal("read standard input");
	*bytes = (size_t)got;
	return input;
}

static int open_disk(const char *name, struct disk *disk)
{
	if (!is_new() || !disk_find(name, disk))
		return -1;
	const int fd = open(disk->path, O_RDWR | O_CLOEXEC);
	if (fd < 0)
		log_warn("open %s", disk->path);
	return fd;
}

/* The image's table ends where the image does. */
static bool extend_table(struct disk *disk)
{
	return subprocess_feed((char *[]){SFDISK, "--relocate", "gpt-bak-std", disk->path, NULL},
			       "");
}

bool join_install(const char *disk_name, const char *checksum)
{
	uint8_t found[CHECKSUM_BYTES];
	struct disk disk;
	size_t bytes = 0;
	const int fd = open_disk(disk_name, &disk);

	if (fd < 0)
		return false;
	if (slot_running())
		fatalx("this node has booted from a disk, so it is installed already");
	const char *image = read_input(BOOT_IMAGE_MAX, &bytes);
	crypto_generichash(found, sizeof(found), (const uint8_t *)image, bytes, NULL, 0);
	struct stored *stored = stored_new();
	const bool done =
		checksum_matches(found, checksum) && stored_add_file(stored, "node.conf") &&
		stored_add_file(stored, "seed.conf") &&
		partition_write(&(struct partition){fd, 0, disk.bytes}, 0, image, bytes) &&
		slot_clear(fd, 'a') && slot_clear(fd, 'b') && stored_write(fd, stored) &&
		extend_table(&disk);
	stored_free(stored);
	return done;
}

static bool make_data_partition(int fd, struct disk *disk)
{
	struct partition partition;

	if (partition_exists(fd, "data", &partition))
		return true;
	if (!partition_exists(fd, "boot", &partition))
		return subprocess_feed((char *[]){SFDISK, "--wipe=always", disk->path, NULL},
				       "label: gpt\n" DATA_PARTITION);
	return extend_table(disk) &&
	       subprocess_feed((char *[]){SFDISK, "--append", disk->path, NULL}, DATA_PARTITION);
}

bool join_erase(const char *disk_name)
{
	struct partition data;
	struct disk disk;
	const int fd = open_disk(disk_name, &disk);

	if (fd < 0 || !make_data_partition(fd, &disk) || !partition_find(fd, "data", &data))
		return false;
	const off_t start = (off_t)data.start, bytes = (off_t)data.bytes;
	/* The first takes no time, on disks that can do it. */
	if ((fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, start, bytes) == 0 ||
	     fallocate(fd, FALLOC_FL_ZERO_RANGE, start, bytes) == 0) &&
	    fsync(fd) == 0)
		return true;
	log_warn("erase the data partition of %s", disk.path);
	return false;
}

struct invitation {
	struct tar_file cluster_file, secrets;
};

static int pick(void *owner, const struct tar_file *file)
{
	struct invitation *invitation = owner;

	if (file->data && strcmp(file->name, "cluster.conf") == 0) {
		invitation->cluster_file = *file;
		invitation->cluster_file.name = "cluster.conf";
	} else if (file->data && strcmp(file->name, "secrets") == 0) {
		invitation->secrets = *file;
	}
	return 0;
}

bool join_cluster(const char *name)
{
	struct invitation invitation = {.secrets.data = ""};
	size_t bytes = 0;

	if (!is_new())
		return false;
	const char *input = read_input(MIB, &bytes);
	if (tar_each(input, bytes, pick, &invitation) || !invitation.cluster_file.data)
		fatalx("expected a tar archive with cluster.conf as input");
	const struct cluster *cluster = current_parse(
		&arena, "cluster.conf",
		arena_strndup(&arena, invitation.cluster_file.data, invitation.cluster_file.bytes));
	const char *node_file =
		cluster ? secrets_node_file(&arena, cluster, name, invitation.secrets.data,
					    invitation.secrets.bytes)
			: NULL;
	if (!node_file)
		return false;
	struct stored *stored = stored_new();
	const bool done = stored_add(stored, &invitation.cluster_file) &&
			  stored_add(stored, &(struct tar_file){.name = "node.conf",
								.data = node_file,
								.bytes = strlen(node_file)}) &&
			  stored_write(disk_open_system(), stored);
	stored_free(stored);
	return done;
}
