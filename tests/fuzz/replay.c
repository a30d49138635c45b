/*
 * Runs a fuzz target on its corpus, without libFuzzer:  fuzz_NAME FOLDER...
 *
 * A target that makes its own seeds writes them into the first folder (seeds.h). Each input's path
 * is printed before it runs, so the last path before a sanitizer's report names the input.
 */
#include <err.h>
#include <glob.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
__attribute__((weak)) int LLVMFuzzerInitialize(int *argc, char ***argv);

/* The buffer has the input's exact size, so that the sanitizer sees a read past its end. */
static void replay(const char *path)
{
	struct stat status;
	FILE *file = fopen(path, "re");

	if (!file || fstat(fileno(file), &status) < 0)
		err(1, "open %s", path);
	const size_t size = (size_t)status.st_size;
	uint8_t *data = malloc(size);
	if (!data || fread(data, 1, size, file) != size)
		err(1, "read %s", path);
	fclose(file);
	fprintf(stderr, "input: %s\n", path);
	LLVMFuzzerTestOneInput(data, size);
	free(data);
}

int main(int argc, char **argv)
{
	if (LLVMFuzzerInitialize)
		LLVMFuzzerInitialize(&argc, &argv);
	replay("/dev/null");
	for (int i = 1; i < argc; i++) {
		char pattern[PATH_MAX];
		glob_t found;

		snprintf(pattern, sizeof(pattern), "%s/*", argv[i]);
		const int result = glob(pattern, GLOB_ERR, NULL, &found);
		if (result != 0 && result != GLOB_NOMATCH)
			err(1, "list %s", argv[i]);
		for (size_t k = 0; k < found.gl_pathc; k++)
			replay(found.gl_pathv[k]);
		globfree(&found);
	}
	return 0;
}
