#include "services/operation/machine/facts.h"

#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "services/operation/machine/disk.h"
#include "services/operation/machine/feature.h"
#include "services/operation/machine/hold.h"
#include "services/operation/machine/slots.h"
#include "services/node/network/feature.h"
#include "src/base/json.h"
#include "src/base/small_file.h"
#include "src/base/x25519.h"
#include "src/kernel/blank.h"
#include "src/machine/image.h"
#include "src/worker/worker.h"

#define FINGERPRINT_BYTES 16

struct content {
	const char *kind;
	/* Of the partition table. Another kernel may give the disk another name. */
	char fingerprint[2 * FINGERPRINT_BYTES + 1];
	uint64_t data_bytes;
};

static struct content examine(const struct disk *disk)
{
	uint8_t start[2 * SECTOR_BYTES], hash[FINGERPRINT_BYTES];
	struct content content = {.kind = "other"};
	struct blank_finding finding;
	struct partition partition;
	const int fd = open(disk->path, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return content;
	if (pread(fd, start, sizeof(start), 0) == sizeof(start)) {
		crypto_generichash(hash, sizeof(hash), start, sizeof(start), NULL, 0);
		sodium_bin2hex(content.fingerprint, sizeof(content.fingerprint), hash,
			       sizeof(hash));
	}
	if (partition_exists(fd, "data", &partition))
		content.data_bytes = partition.bytes;
	if (partition_exists(fd, "boot", &partition))
		content.kind = "system";
	else if (content.data_bytes)
		content.kind = "data";
	else if (blank_check(fd, disk->bytes, &finding) == 1)
		content.kind = "empty";
	close(fd);
	return content;
}

void facts_print(void)
{
	struct disk disks[DISKS_MAX];
	char id[IMAGE_ID_BYTES];
	const int disk = disk_open_system();

	for (size_t i = 0, count = disk_list(disks); i < count; i++)
		if (!disks[i].read_only)
			printf("disk %s: %llu MiB, %s\n", disks[i].name,
			       (unsigned long long)(disks[i].bytes / MIB), examine(&disks[i]).kind);
	for (char slot = 'a'; disk >= 0 && slot <= 'b'; slot++) {
		slot_image(disk, slot, id);
		printf("slot %c: %s%s%s\n", slot, *id ? id : "empty",
		       slot == slot_running() ? ", running" : "",
		       slot == slot_permanent(disk) ? ", permanent" : "");
	}
	if (!slot_running())
		puts("this machine was not booted from a slot");
}

static void print_disks(bool *first)
{
	struct disk disks[DISKS_MAX];

	json_open(first, "disks", '[');
	for (size_t i = 0, count = disk_list(disks); i < count; i++) {
		if (disks[i].read_only)
			continue;
		const struct content content = examine(&disks[i]);
		json_open(first, NULL, '{');
		json_string(first, "name", disks[i].name);
		json_string(first, "model", disks[i].model);
		json_number(first, "bytes", (int64_t)disks[i].bytes);
		json_number(first, "sector_bytes", (int64_t)disks[i].sector_bytes);
		json_number(first, "data_bytes", (int64_t)content.data_bytes);
		json_string(first, "content", content.kind);
		json_string(first, "fingerprint", content.fingerprint);
		json_close(first, '}');
	}
	json_close(first, ']');
}

static void print_slots(bool *first)
{
	char id[IMAGE_ID_BYTES] = "";
	const int disk = disk_open_system();

	json_string(first, "running", (char[]){slot_running(), 0});
	json_string(first, "permanent", disk < 0 ? "" : (char[]){slot_permanent(disk), 0});
	if (disk >= 0)
		slot_read_note(disk, id);
	json_string(first, "upgrade", id);
	json_open(first, "slots", '{');
	for (char slot = 'a'; slot <= 'b'; slot++) {
		if (disk >= 0)
			slot_image(disk, slot, id);
		json_string(first, (char[]){slot, 0}, id);
	}
	json_close(first, '}');
}

static void print_public_keys(bool *first)
{
	uint8_t tunnel_secret[KEY_BYTES], key[KEY_BYTES];
	char text[X25519_TEXT_BYTES];
	struct node_identity identity;

	worker_load_identity(&identity);
	x25519_public(key, identity.secret_key);
	json_string(first, "key", x25519_text(key, text));
	network_tunnel_secret(identity.secret_key, tunnel_secret);
	x25519_public(key, tunnel_secret);
	json_string(first, "tunnel_key", x25519_text(key, text));
}

void facts_print_json(void)
{
	char boot_id[40], options[1024];
	struct utsname system;
	bool first = true;

	small_file_read(AT_FDCWD, "/proc/sys/kernel/random/boot_id", boot_id, sizeof(boot_id));
	boot_id[strcspn(boot_id, "\n")] = '\0';
	json_open(&first, NULL, '{');
	json_bool(&first, "unjoined", access(MACHINE_SEED, F_OK) == 0);
	json_bool(&first, "held", hold_is_on());
	json_string(&first, "boot_id", boot_id);
	if (uname(&system) == 0)
		json_string(&first, "kernel", system.release);
	json_number(&first, "memory_mib", (int64_t)image_memory_mib());
	if (access(MACHINE_CONFIG "/node.conf", R_OK) == 0)
		print_public_keys(&first);
	if (small_file_read(AT_FDCWD, "/image/options", options, sizeof(options)) >= 0)
		json_string(&first, "image_options", options);
	print_disks(&first);
	print_slots(&first);
	json_close(&first, '}');
}
