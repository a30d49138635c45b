/*
 * The clients of an NFS server: their names, which they choose, and the file that keeps them,
 * whatever it holds. A script of what the kernel asks for, restarts, and slots that are
 * overwritten. Who was created and not removed is there; and a grace period can always be judged.
 * The source of the records itself, for the checksum of the slots.
 */
#include <stdlib.h>

#include "services/nfs/nfsd/grace.h"
#include "services/nfs/nfsd/records.c"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct script {
	const uint8_t *data;
	size_t size;
};

static uint8_t next_byte(struct script *script)
{
	if (script->size == 0)
		return 0;
	script->size--;
	return *script->data++;
}

/* As many as there are; eight for each that the length says, for names longer than are allowed. */
static const uint8_t *next_bytes(struct script *script, size_t *length)
{
	*length = 8u * next_byte(script);
	const uint8_t *bytes = script->data;
	if (*length > script->size)
		*length = script->size;
	script->data += *length;
	script->size -= *length;
	return bytes;
}

/* Something else wrote it, or a disk did; now and then with a checksum that is right. */
static void overwrite(uint8_t *file, struct script *script)
{
	size_t length;
	uint8_t how = next_byte(script), *slot = file + next_byte(script) * RECORDS_SLOT_BYTES;
	const uint8_t *bytes = next_bytes(script, &length);

	if (length > RECORDS_SLOT_BYTES - AT_KIND)
		length = RECORDS_SLOT_BYTES - AT_KIND;
	if (length > 0)
		memcpy(slot + AT_KIND, bytes, length);
	if (how & 1)
		put(slot, AT_KIND, how & 2 ? KIND_EPOCHS : KIND_CLIENT);
	if (how & 4)
		put(slot, 0, checksum(slot));
}

static bool is_connected(const struct cluster_node *node)
{
	return node->address.address.s_addr != 0;
}

static void judge(const struct records *records, const struct script *script)
{
	static struct cluster cluster;
	struct grace grace = {.cluster = &cluster, .dead = {true, script->size % 2, true}};
	static const char *const names[] = {"php1", "php2", "web1"};

	cluster.node_count = 3;
	for (size_t i = 0; i < 3; i++)
		strcpy(cluster.node[i].name, names[i]);
	cluster.node[2].address.address.s_addr = (in_addr_t)(script->size % 3);
	grace_judge(&grace, records, script->size % 5 * 1000, is_connected);
}

static void ask(struct records *records, uint8_t what, struct script *script)
{
	size_t length;
	const uint8_t *name = next_bytes(script, &length);

	if (what % 2) {
		records_remove(records, name, length);
		return;
	}
	int slot = records_create(records, name, length);
	if (slot >= RECORDS_SLOTS || (slot >= 0 && slot < RECORDS_FIRST_CLIENT) ||
	    (slot != RECORDS_FULL && !records_is_present(records, name, length)))
		abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static uint8_t file[RECORDS_BYTES];
	struct script script = {data, size};
	struct records records;

	records_make(file);
	if (!records_open(&records, file))
		abort();
	while (script.size > 0) {
		uint8_t what = next_byte(&script);
		switch (what % 8) {
		case 0:
			records_grace_start(&records);
			break;
		case 1:
			records_grace_done(&records);
			break;
		case 2:
			overwrite(file, &script);
			if (!records_open(&records, file)) /* the caller gives up */
				return 0;
			break;
		case 3:
			judge(&records, &script);
			break;
		default:
			ask(&records, what, &script);
		}
	}
	return 0;
}
