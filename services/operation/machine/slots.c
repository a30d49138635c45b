#include "services/operation/machine/slots.h"

#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/operation/machine/disk.h"
#include "src/base/log.h"
#include "src/base/small_file.h"

/* The first file of a tar archive: "grubenv" in the boot partition, "id" in a slot. */
#define FIRST_FILE  SECTOR_BYTES
#define NOTE	    "\nupgrade="
#define CHUNK_BYTES (2 * MIB)

const char *boot_parameter(const char *name)
{
	static char line[2048];
	char key[64];

	snprintf(key, sizeof(key), " supervisor.%s=", name);
	small_file_read(AT_FDCWD, "/proc/cmdline", line, sizeof(line));
	char *value = strstr(line, key);
	if (!value)
		return "";
	value += strlen(key);
	value[strcspn(value, " \n")] = '\0';
	return value;
}

char slot_running(void)
{
	return boot_parameter("slot")[0];
}

static bool read_variables(int disk, char variables[SECTOR_BYTES + 1])
{
	struct partition boot;

	memset(variables, 0, SECTOR_BYTES + 1);
	return partition_find(disk, "boot", &boot) &&
	       partition_read(&boot, FIRST_FILE, variables, SECTOR_BYTES);
}

char slot_permanent(int disk)
{
	char variables[SECTOR_BYTES + 1];

	if (!read_variables(disk, variables))
		return 0;
	return strstr(variables, "\nslot=b\n") ? 'b' : 'a';
}

void slot_read_note(int disk, char note[SLOT_NOTE_BYTES])
{
	char variables[SECTOR_BYTES + 1];
	const char *line = read_variables(disk, variables) ? strstr(variables, NOTE) : NULL;
	const char *value = line ? line + strlen(NOTE) : "";

	snprintf(note, SLOT_NOTE_BYTES, "%.*s", (int)strspn(value, SLOT_NOTE_LETTERS), value);
}

static bool write_variables(int disk, char permanent, char trial, unsigned seconds,
			    const char *note)
{
	char variables[SECTOR_BYTES];
	struct partition boot;
	const size_t used = (size_t)snprintf(
		variables, sizeof(variables),
		"# GRUB Environment Block\nslot=%c\ntrial=%s\nseconds=%u" NOTE "%s\n", permanent,
		(char[]){trial, 0}, seconds, note);

	memset(variables + used, '#', sizeof(variables) - used);
	return partition_find(disk, "boot", &boot) &&
	       partition_write(&boot, FIRST_FILE, variables, sizeof(variables));
}

bool slot_choose(int disk, char permanent, char trial, unsigned seconds)
{
	char note[SLOT_NOTE_BYTES];

	slot_read_note(disk, note);
	return write_variables(disk, permanent, trial, seconds, note);
}

bool slot_write_note(int disk, const char *note)
{
	const char permanent = slot_permanent(disk);

	return permanent && write_variables(disk, permanent, 0, 0, note);
}

static bool find_slot(int disk, char slot, struct partition *partition)
{
	return partition_find(disk, (char[]){slot, 0}, partition);
}

void slot_image(int disk, char slot, char id[IMAGE_ID_BYTES])
{
	char start[FIRST_FILE + IMAGE_ID_BYTES] = "";
	struct partition partition;

	id[0] = '\0';
	if (find_slot(disk, slot, &partition) &&
	    partition_read(&partition, 0, start, sizeof(start) - 1) && strcmp(start, "id") == 0)
		memcpy(id, start + FIRST_FILE, IMAGE_ID_BYTES);
}

bool slot_clear(int disk, char slot)
{
	static const char zeros[SECTOR_BYTES];
	struct partition partition;

	return find_slot(disk, slot, &partition) &&
	       partition_write(&partition, 0, zeros, sizeof(zeros));
}

/* All that follows the first header. The checksum is of what the disk returns. */
static bool copy_rest(const struct partition *partition, int input, uint8_t *chunk,
		      crypto_generichash_state *state)
{
	for (uint64_t at = SECTOR_BYTES;;) {
		const ssize_t bytes = small_file_fill(input, chunk, CHUNK_BYTES);
		if (bytes < 0)
			log_warn("read the image");
		if (bytes <= 0)
			return bytes == 0;
		if (!partition_write(partition, at, chunk, (size_t)bytes) ||
		    !partition_read(partition, at, chunk, (size_t)bytes))
			return false;
		crypto_generichash_update(state, chunk, (size_t)bytes);
		at += (uint64_t)bytes;
	}
}

bool slot_write(int disk, char slot, int input, const char *checksum)
{
	uint8_t header[SECTOR_BYTES], found[CHECKSUM_BYTES];
	crypto_generichash_state state;
	struct partition partition;

	if (small_file_fill(input, header, sizeof(header)) != sizeof(header) ||
	    memcmp(header, "id", 3) != 0) {
		log_warnx("expected the file slot.tar of `supervisor image --disk` as input");
		return false;
	}
	uint8_t *chunk = allocated(malloc(CHUNK_BYTES));
	crypto_generichash_init(&state, NULL, 0, sizeof(found));
	crypto_generichash_update(&state, header, sizeof(header));
	const bool copied = find_slot(disk, slot, &partition) && slot_clear(disk, slot) &&
			    copy_rest(&partition, input, chunk, &state);
	free(chunk);
	crypto_generichash_final(&state, found, sizeof(found));
	return copied && checksum_matches(found, checksum) &&
	       partition_write(&partition, 0, header, sizeof(header));
}
