#include "services/operation/machine/seed.h"

#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/mount.h>
#include <unistd.h>

#include "services/operation/machine/feature.h"
#include "services/operation/machine/stored.h"
#include "services/node/network/card_line.h"
#include "services/operation/operator/feature.h"
#include "src/base/log.h"
#include "src/base/unpack.h"
#include "src/base/x25519.h"
#include "src/kernel/modules.h"
#include "src/syntax/file.h"
#include "src/syntax/lines.h"
#include "src/worker/worker.h"

#define PROFILE                                                                  \
	"watchdog = 30s\nlock-down = yes\nservices = log kernel agent operator " \
	"%{network-services}\n"
#define CLUSTER_FILE                                                               \
	"%s\ncluster = " UNJOINED "\nvoters = " UNJOINED "\n[node " UNJOINED "]\n" \
	"role = data\ndisk = /dev/null\naddress = 192.0.2.1/32\nkey = %s\n%s"
#define MOUNT_POINT "/mnt"

void identity_text(const char *name, const uint8_t secret_key[KEY_BYTES],
		   char text[IDENTITY_TEXT_BYTES])
{
	char key[X25519_TEXT_BYTES];

	snprintf(text, IDENTITY_TEXT_BYTES, "name = %s\nsecret-key = %s\n", name,
		 x25519_text(secret_key, key));
	explicit_bzero(key, sizeof(key));
}

const char *seed_cluster_file(struct arena *arena, const char *seed, size_t bytes,
			      const uint8_t public_key[KEY_BYTES], struct config_report *report)
{
	const char *keys = "", *cards = "";
	char key[X25519_TEXT_BYTES];
	struct lines lines;
	struct line line;
	struct cards parsed = {0};

	if (!lines_init(&lines, arena, report, "seed", seed, bytes))
		return NULL;
	for (int number = 1; keys && cards && lines_next(&lines, &line);) {
		const struct place place = {report, "seed", line.number, line.key};
		/* The keys stay on their lines, for the messages of the cluster file's parser. */
		for (; keys && number < line.number; number++)
			keys = arena_printf(arena, "%s\n", keys);
		if (keys && strcmp(line.key, "operator-key") == 0)
			keys = arena_printf(arena, "%soperator-key = %s", keys, line.value);
		else if (strcmp(line.key, "card") != 0)
			place_wrong(&place, "expected operator-key or card: a seed has no other "
					    "key, and no secret");
		else if (cards_add_line(&parsed, arena, &place, line.value))
			cards = arena_printf(arena, "%scard = %s\n", cards, line.value);
	}
	const char *text = keys && cards ? arena_printf(arena, CLUSTER_FILE, keys,
							x25519_text(public_key, key),
							*cards ? cards : "card = any dhcp\n")
					 : NULL;
	const struct cluster *cluster =
		text ? cluster_parse(arena, "seed", text, strlen(text), report) : NULL;
	if (cluster && !operator_settings(cluster)->keys)
		config_report_add(report, "seed", 0,
				  "found no operator-key, expected a line such as `operator-key = "
				  "admin ssh-ed25519 AAAA…`");
	return report->count == 0 ? text : NULL;
}

static bool put(const char *name, const char *data, size_t bytes)
{
	if (unpack_file(MACHINE_CONFIG,
			&(struct tar_file){.name = name, .data = data, .bytes = bytes}) == 0)
		return true;
	log_warn("write %s", name);
	return false;
}

/* The filesystem of a NoCloud disk or a config drive, by its label; NULL: it is neither. */
static const char *seed_filesystem(const char *device)
{
	static const struct {
		const char *type;
		off_t label;
	} kinds[] = {{"iso9660", 0x8028}, {"vfat", 0x2b}, {"vfat", 0x47}};
	const int fd = open(device, O_RDONLY | O_CLOEXEC);
	const char *type = NULL;

	for (size_t i = 0; fd >= 0 && i < sizeof(kinds) / sizeof(kinds[0]); i++) {
		char label[12] = "";
		if (pread(fd, label, sizeof(label) - 1, kinds[i].label) < 0)
			break;
		label[strcspn(label, " ")] = '\0';
		if (strcasecmp(label, "cidata") == 0 || strcasecmp(label, "config-2") == 0)
			type = kinds[i].type;
	}
	if (fd >= 0)
		close(fd);
	return type;
}

static void copy_from_drive(struct arena *arena, const char *device)
{
	static const char *const modules[] = {"isofs", "vfat", "nls_cp437", "nls_ascii",
					      "nls_utf8"};
	const char *type = seed_filesystem(device);
	struct file_text file;

	if (!type)
		return;
	for (size_t i = 0; i < sizeof(modules) / sizeof(modules[0]); i++)
		modules_load(modules[i]);
	if (mount(device, MOUNT_POINT, type, MS_RDONLY | MS_NODEV | MS_NOEXEC | MS_NOSYMFOLLOW,
		  NULL) < 0) {
		log_warn("mount %s", device);
		return;
	}
	if (file_read(arena, MOUNT_POINT "/user-data", &file) == 0 ||
	    file_read(arena, MOUNT_POINT "/openstack/latest/user_data", &file) == 0)
		put("seed.conf", file.text, file.size);
	umount(MOUNT_POINT);
}

static int copy_if_seed(void *owner, const struct tar_file *file)
{
	(void)owner;
	return file->data && strcmp(file->name, "seed.conf") == 0 &&
	       put(file->name, file->data, file->bytes);
}

/* That of take_over.c is there already. Then comes the disk image's own, then a drive's. */
static bool find_seed(struct arena *arena, int disk, struct file_text *seed)
{
	struct disk disks[DISKS_MAX];
	struct partition boot;
	char *archive = arena_alloc(arena, MIB);

	if (access(MACHINE_SEED, F_OK) < 0 && archive && partition_exists(disk, "boot", &boot) &&
	    partition_read(&boot, 0, archive, MIB))
		tar_each(archive, MIB, copy_if_seed, NULL);
	if (access(MACHINE_SEED, F_OK) < 0)
		modules_load("sr_mod");
	for (size_t i = 0, count = disk_list(disks); i < count && access(MACHINE_SEED, F_OK) < 0;
	     i++)
		copy_from_drive(arena, disks[i].path);
	if (file_read(arena, MACHINE_SEED, seed) == 0)
		return true;
	log_warnx("found no seed, expected user data on a NoCloud disk or a config drive, or an "
		  "image made with --seed");
	return false;
}

static bool make_identity(int disk)
{
	uint8_t secret_key[KEY_BYTES];
	char text[IDENTITY_TEXT_BYTES];
	struct stored *stored = stored_new();

	randombytes_buf(secret_key, sizeof(secret_key));
	identity_text(UNJOINED, secret_key, text);
	const bool made = put("node.conf", text, strlen(text)) &&
			  stored_add_file(stored, "node.conf") && stored_write(disk, stored);
	stored_free(stored);
	return made;
}

bool seed_put_profile(void)
{
	return put("profiles/" UNJOINED ".profile", PROFILE, strlen(PROFILE));
}

bool seed_configure(int disk)
{
	static struct config_report report;
	static struct arena arena;
	struct node_identity identity;
	uint8_t public_key[KEY_BYTES];
	char host_key[HOST_KEY_TEXT_BYTES];
	struct file_text seed;

	if (sodium_init() < 0 ||
	    (access(MACHINE_CONFIG "/node.conf", F_OK) < 0 && !make_identity(disk)) ||
	    !find_seed(&arena, disk, &seed))
		return false;
	worker_load_identity(&identity);
	x25519_public(public_key, identity.secret_key);
	const char *text = seed_cluster_file(&arena, seed.text, seed.size, public_key, &report);
	config_report_log(&report);
	log_info("this node has not joined a cluster; its host key is %s",
		 operator_host_key(identity.secret_key, host_key));
	return text && put("cluster.conf", text, strlen(text)) && seed_put_profile();
}
