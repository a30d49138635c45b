/*
 * For client/installation/rescue.py, as root on another Linux system that sees a node's system
 * disk.
 *
 *   supervisor worker rescue read         prints the node's name, host key and cluster file as JSON
 *   supervisor worker rescue write FILE   replaces that cluster file
 */
#include <sodium.h>
#include <string.h>

#include "services/operation/machine/feature.h"
#include "services/operation/machine/stored.h"
#include "services/operation/operator/feature.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/clusterfile/current.h"
#include "src/clusterfile/parse.h"
#include "src/syntax/file.h"
#include "src/worker/worker.h"

struct found {
	struct tar_file cluster_file, node_file;
};

static struct arena arena;

static int pick(void *owner, const struct tar_file *file)
{
	struct found *found = owner;

	if (strcmp(file->name, "cluster.conf") == 0)
		found->cluster_file = *file;
	if (strcmp(file->name, "node.conf") == 0)
		found->node_file = *file;
	return 0;
}

static int print(const struct found *found)
{
	static struct config_report report;
	char host_key[HOST_KEY_TEXT_BYTES];
	struct node_identity identity = {0};
	bool first = true;

	if (!node_identity_parse(&identity, "node.conf", found->node_file.data,
				 found->node_file.bytes, &report)) {
		config_report_log(&report);
		return 1;
	}
	json_open(&first, NULL, '{');
	json_string(&first, "name", identity.name);
	json_string(&first, "host_key", operator_host_key(identity.secret_key, host_key));
	json_string(&first, "text",
		    arena_strndup(&arena, found->cluster_file.data, found->cluster_file.bytes));
	json_close(&first, '}');
	return 0;
}

static int replace(int disk, const char *path)
{
	struct file_text file;

	if (file_read(&arena, path, &file) != 0)
		fatalx("cannot read %s", path);
	return !current_parse(&arena, path, file.text) ||
	       !stored_replace(disk, "cluster.conf", file.text);
}

int rescue_worker(int argc, char **argv)
{
	const bool writes = argc == 3 && strcmp(argv[1], "write") == 0;

	if (!writes && (argc != 2 || strcmp(argv[1], "read") != 0))
		return worker_usage("expected `read` or `write FILE`");
	const int disk = disk_open_system();
	if (sodium_init() < 0 || disk < 0)
		fatalx("expected exactly one system disk of a node on this machine");
	struct stored *stored = stored_new();
	struct found found = {0};
	if (!stored_read(disk, stored))
		return 1;
	if (tar_each(stored->archive, stored->used + TAR_END_BYTES, pick, &found) ||
	    !found.cluster_file.data || !found.node_file.data)
		fatalx("this disk's node has joined no cluster");
	return writes ? replace(disk, argv[2]) : print(&found);
}
