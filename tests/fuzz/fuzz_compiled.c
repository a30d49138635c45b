/*
 * The compiler's result, with any bytes in it. What process 1 accepts must encode to the same
 * bytes, and must be safe to hand to the gossip process.
 */
#include <assert.h>
#include <stdlib.h>
#include <unistd.h>

#include "src/clusterfile/reader.h"
#include "src/compile/compile.h"
#include "src/config/compiled.h"
#include "src/init/cluster_setup.h"
#include "tests/fuzz/seeds.h"

static const char *const files[][2] = {
	{"cluster.conf", "cluster = c\nvoters = d\n"
			 "[node d]\nrole = data\naddress = 10.0.0.1/24\ndisk = /dev/a\nkey = none\n"
			 "[address n]\naddress = 10.0.0.9/24\nrole = data\nprefer = d\n"},
	{"profiles/t.profile", "services = a b\nsysctl = a.b=1\n"},
	{"services/a.service", "start = /a\ninstances = 1\nready = fd 9\nlimit-nofile = 9\n"},
	{"services/b.service", "start = @b\nafter = a\nwhen = lease n\nlisten = unix /run/b\n"
			       "check = tcp 127.0.0.1:1\nslice = s\nenvironment-file = /e\n"},
};
#define FILES (sizeof(files) / sizeof(files[0]))

static void write_seed(const char *folder, const char *directory, const char *profile)
{
	static struct config_report report;
	const struct config_source source = {
		.reader = &cluster_reader, .directory = directory, .profile = profile, .node = "d"};
	struct config *config = config_load(&source, &report);
	uint8_t *bytes = malloc(compiled_encode(config, &report, NULL));

	assert(bytes && !config == (strcmp(profile, "missing") == 0));
	seed_write(folder, profile, bytes, compiled_encode(config, &report, bytes));
	free(bytes);
	config_free(config);
}

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	const char *folder = seeds_folder(*argc, *argv);
	char directory[] = "/tmp/fuzz-compiled-XXXXXX", profiles[64], services[64], path[64];

	if (!folder)
		return 0;
	if (!mkdtemp(directory))
		abort();
	snprintf(profiles, sizeof(profiles), "%s/profiles", directory);
	snprintf(services, sizeof(services), "%s/services", directory);
	mkdir(profiles, 0700);
	mkdir(services, 0700);
	for (size_t i = 0; i < FILES; i++)
		seed_write(directory, files[i][0], files[i][1], strlen(files[i][1]));
	write_seed(folder, directory, "t");
	write_seed(folder, directory, "missing");
	for (size_t i = 0; i < FILES; i++) {
		snprintf(path, sizeof(path), "%s/%s", directory, files[i][0]);
		unlink(path);
	}
	rmdir(profiles);
	rmdir(services);
	rmdir(directory);
	return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct config_report report;
	static struct cluster_setup setup;
	struct config *config;

	if (compiled_decode(data, size, &config, &report)) {
		assert(!config);
		return 0;
	}
	uint8_t *again = malloc(size);
	assert(again && compiled_encode(config, &report, NULL) == size);
	compiled_encode(config, &report, again);
	assert(memcmp(again, data, size) == 0);
	free(again);
	if (config && config->self)
		cluster_setup_make(&setup, config, 0);
	config_free(config);
	return 0;
}
