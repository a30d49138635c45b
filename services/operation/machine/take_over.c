/*
 * For client/installation/stock.py, as root on another Linux system. Neither step writes to a
 * disk.
 *
 *   supervisor worker take-over load COMMAND-LINE   loads vmlinuz, initrd and seed.conf of the
 *                                                   working directory; prints the new host key
 *   supervisor worker take-over boot                starts that kernel
 */
#include <fcntl.h>
#include <glob.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/reboot.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "services/operation/machine/feature.h"
#include "services/operation/machine/seed.h"
#include "services/operation/operator/feature.h"
#include "src/base/log.h"
#include "src/kernel/kernel_file.h"
#include "src/machine/finish.h"
#include "src/syntax/file.h"
#include "src/worker/worker.h"

#define CARD_DRIVER "/sys/bus/virtio/drivers/virtio_net"

static void align(FILE *initrd)
{
	for (long at = ftell(initrd); at % 4; at++)
		fputc(0, initrd);
}

/* Documentation/driver-api/early-userspace/buffer-format.rst */
static void append(FILE *initrd, const char *path, const char *data, size_t bytes)
{
	const size_t fields[13] = {
		[1] = S_IFREG | 0600, [4] = 1, [6] = bytes, [11] = strlen(path) + 1};

	align(initrd);
	fputs("070701", initrd);
	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++)
		fprintf(initrd, "%08zX", fields[i]);
	fwrite(path, 1, strlen(path) + 1, initrd);
	align(initrd);
	fwrite(data, 1, bytes, initrd);
	align(initrd);
}

static int load(const char *command_line)
{
	static struct config_report report;
	static struct arena arena;
	uint8_t secret_key[KEY_BYTES], public_key[KEY_BYTES];
	char identity[IDENTITY_TEXT_BYTES], host_key[HOST_KEY_TEXT_BYTES];
	struct file_text seed;
	FILE *initrd = fopen("initrd", "r+e");

	if (sodium_init() < 0 || !initrd || fseek(initrd, 0, SEEK_END) < 0 ||
	    file_read(&arena, "seed.conf", &seed) != 0)
		fatal("open initrd and seed.conf");
	crypto_box_keypair(public_key, secret_key);
	if (!seed_cluster_file(&arena, seed.text, seed.size, public_key, &report)) {
		config_report_log(&report);
		fatalx("the new system would not be reachable");
	}
	identity_text(UNJOINED, secret_key, identity);
	append(initrd, MACHINE_CONFIG "/node.conf", identity, strlen(identity));
	append(initrd, MACHINE_SEED, seed.text, seed.size);
	append(initrd, "TRAILER!!!", "", 0);
	if (ferror(initrd) || fclose(initrd) != 0)
		fatal("write initrd");
	if (syscall(SYS_kexec_file_load, open("vmlinuz", O_RDONLY | O_CLOEXEC),
		    open("initrd", O_RDONLY | O_CLOEXEC), strlen(command_line) + 1, command_line,
		    0UL) < 0)
		fatal("load the new kernel by kexec");
	return puts(operator_host_key(secret_key, host_key)) < 0;
}

/*
 * Debian 12's kernel does not reset virtio cards at kexec. When the new kernel does, QEMU completes
 * an unsent packet in the old queue, and overwrites whatever is in that memory by then.
 */
static void reset_cards(void)
{
	glob_t cards;

	if (glob(CARD_DRIVER "/virtio*", 0, NULL, &cards) != 0)
		return;
	for (size_t i = 0; i < cards.gl_pathc; i++)
		kernel_file_writef(strrchr(cards.gl_pathv[i], '/') + 1, CARD_DRIVER "/unbind");
	globfree(&cards);
}

int take_over_worker(int argc, char **argv)
{
	if (argc == 3 && strcmp(argv[1], "load") == 0)
		return load(argv[2]);
	if (argc != 2 || strcmp(argv[1], "boot") != 0)
		return worker_usage("expected `load COMMAND-LINE` or `boot`");
	if (!finish_can_kexec())
		fatalx("no kernel is loaded");
	sync();
	reset_cards();
	reboot(RB_KEXEC);
	reboot(RB_AUTOBOOT); /* without its cards, nobody could reach the old system */
	fatal("start the new kernel");
}
