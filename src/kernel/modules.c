#include "src/kernel/modules.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/small_file.h"

#define DIRECTORY	"/lib/modules"
#define INDEX_BYTES_MAX (4u << 20)
#define LINE_BYTES	4096 /* the kernel's own limit is half of that */

static char plain(char c)
{
	return c == '-' ? '_' : c;
}

/* How much of `text` is the name of this module; 0: it begins with another one. */
static size_t begins_with(const char *text, size_t length, const char *name)
{
	size_t i = 0;

	for (; i < length && name[i] != '\0'; i++)
		if (plain(text[i]) != plain(name[i]))
			return 0;
	return name[i] == '\0' ? i : 0;
}

/* "kernel/drivers/block/drbd/drbd.ko" is module "drbd"; also with .ko.xz and the like. */
static bool path_is_module(const char *path, size_t length, const char *name)
{
	size_t start = length;
	while (start > 0 && path[start - 1] != '/')
		start--;
	const size_t i = start + begins_with(path + start, length - start, name);
	return i > start && length - i >= 3 && memcmp(path + i, ".ko", 3) == 0 &&
	       (length - i == 3 || path[i + 3] == '.');
}

static int split_line(const char *line, const char *end, struct module_path *path, size_t max)
{
	const char *colon = memchr(line, ':', (size_t)(end - line));
	size_t count = 0;

	if (!colon || max == 0)
		return -1;
	path[count++] = (struct module_path){line, (size_t)(colon - line)};
	for (const char *p = colon + 1; p < end;) {
		while (p < end && *p == ' ')
			p++;
		const char *word = p;
		while (p < end && *p != ' ')
			p++;
		if (p == word)
			break;
		if (count == max)
			return -1;
		path[count++] = (struct module_path){word, (size_t)(p - word)};
	}
	return (int)count;
}

int modules_dep_find(const char *text, size_t size, const char *name, struct module_path *path,
		     size_t max)
{
	const char *end = text + size;

	for (const char *line = text; line < end;) {
		const char *newline = memchr(line, '\n', (size_t)(end - line));
		const char *stop = newline ? newline : end;
		const char *colon = memchr(line, ':', (size_t)(stop - line));
		if (colon && path_is_module(line, (size_t)(colon - line), name))
			return split_line(line, stop, path, max);
		line = stop + 1;
	}
	return 0;
}

/* A word ends at a space that is not between quotes. */
static size_t word_length(const char *word)
{
	bool quoted = false;
	size_t i = 0;

	for (; word[i] != '\0' && (quoted || !strchr(" \t\n", word[i])); i++)
		quoted ^= word[i] == '"';
	return i;
}

void modules_options(const char *line, const char *name, char *options, size_t bytes)
{
	size_t length, used = 0;

	options[0] = '\0';
	for (const char *word = line + strspn(line, " \t\n"); *word != '\0';
	     word += length, word += strspn(word, " \t\n")) {
		length = word_length(word);
		if (length == 2 && memcmp(word, "--", 2) == 0)
			return; /* what follows is for init */
		const size_t from = begins_with(word, length, name);
		if (from == 0 || word[from] != '.' || used + length - from + 1 > bytes)
			continue;
		used += (size_t)snprintf(options + used, bytes - used, "%s%.*s", used ? " " : "",
					 (int)(length - from - 1), word + from + 1);
	}
}

/* Of the module in this file. */
static void read_options(const char *path, char *options, size_t bytes)
{
	char line[LINE_BYTES], name[MODULE_NAME_BYTES];
	const char *slash = strrchr(path, '/'), *file = slash ? slash + 1 : path;

	small_file_read(AT_FDCWD, "/proc/cmdline", line, sizeof(line));
	snprintf(name, sizeof(name), "%.*s", (int)strcspn(file, "."), file);
	modules_options(line, name, options, bytes);
}

/* The whole of a small file, NUL-terminated, for the caller to free; NULL with errno. */
static char *read_index(const char *path, size_t *size)
{
	char *text = malloc(INDEX_BYTES_MAX + 1);
	const ssize_t n = text ? small_file_read(AT_FDCWD, path, text, INDEX_BYTES_MAX + 1) : -1;

	if (n >= 0 && n < INDEX_BYTES_MAX) {
		*size = (size_t)n;
		return text;
	}
	const int error = n < 0 ? errno : EFBIG;
	free(text);
	errno = error;
	return NULL;
}

static int load_file(const char *path)
{
	char options[LINE_BYTES];

	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0) {
		log_warn("kernel module %s: open", path);
		return -1;
	}
	read_options(path, options, sizeof(options));
	long rc = syscall(SYS_finit_module, fd, options, 0);
	int saved = errno;
	close(fd);
	if (rc == 0 || saved == EEXIST)
		return 0;
	errno = saved;
	log_warn("kernel module %s%s%s: finit_module", path, *options ? " " : "", options);
	return -1;
}

/* Built into the kernel, or loaded from elsewhere: it has a place in sysfs or is listed in
 * modules.builtin. */
bool modules_present(const char *name)
{
	struct utsname kernel;
	char path[PATH_MAX], place[MODULE_NAME_BYTES];
	size_t i, size = 0;

	for (i = 0; i < sizeof(place) - 1 && name[i] != '\0'; i++)
		place[i] = plain(name[i]);
	place[i] = '\0';
	snprintf(path, sizeof(path), "/sys/module/%s", place);
	if (access(path, F_OK) == 0)
		return true;

	uname(&kernel);
	snprintf(path, sizeof(path), DIRECTORY "/%s/modules.builtin", kernel.release);
	char *text = read_index(path, &size);
	bool found = false;
	for (char *line = text; line && *line && !found;) {
		size_t length = strcspn(line, "\n");
		found = path_is_module(line, length, name);
		line += length + (line[length] == '\n');
	}
	free(text);
	return found;
}

/* kernel.modules_disabled: it stays so until the next boot. */
static bool kernel_is_closed(void)
{
	char said[2];

	small_file_read(AT_FDCWD, "/proc/sys/kernel/modules_disabled", said, sizeof(said));
	return said[0] == '1';
}

int modules_load(const char *name)
{
	struct utsname kernel;
	struct module_path module[MODULE_DEPENDENCIES_MAX];
	char path[PATH_MAX];
	size_t size = 0;

	if (strlen(name) >= MODULE_NAME_BYTES || strchr(name, '/')) {
		log_warnx("kernel module %s: not a module's name", name);
		return -1;
	}
	uname(&kernel);
	if (kernel_is_closed()) {
		if (modules_present(name))
			return 0;
		log_warnx("kernel module %s: the kernel takes no more modules since it was locked "
			  "down (lock-down of the profile): name module@%s in the profile, and "
			  "reboot",
			  name, name);
		return -1;
	}
	snprintf(path, sizeof(path), DIRECTORY "/%s/modules.dep", kernel.release);
	char *text = read_index(path, &size);
	if (!text) {
		if (modules_present(name))
			return 0;
		log_warn("kernel module %s: read %s", name, path);
		return -1;
	}
	int count = modules_dep_find(text, size, name, module, MODULE_DEPENDENCIES_MAX);
	int rc = 0;
	if (count < 0) {
		log_warnx("kernel module %s: its line in %s is broken or too long", name, path);
		rc = -1;
	} else if (count == 0 && !modules_present(name)) {
		log_warnx("kernel module %s: neither in %s nor part of the kernel", name, path);
		rc = -1;
	}
	for (int i = count - 1; i >= 0 && rc == 0; i--) {
		if (module[i].length > 0 && module[i].text[0] == '/')
			snprintf(path, sizeof(path), "%.*s", (int)module[i].length, module[i].text);
		else
			snprintf(path, sizeof(path), DIRECTORY "/%s/%.*s", kernel.release,
				 (int)module[i].length, module[i].text);
		rc = load_file(path);
	}
	free(text);
	return rc;
}
