#include "src/process/template.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/replace.h"
#include "src/process/text.h"

/* One level. The write reports a failure. */
static void make_directory(char *file)
{
	char *slash = strrchr(file, '/');

	*slash = '\0';
	if (mkdir(file, 0700) == 0)
		chmod(file, 0755); /* whatever the umask */
	*slash = '/';
}

/* Beside its place first, then renamed: a pool's members write the same file at the same time, and
 * readers see a whole one. */
int template_write(const struct template_def *template, const char *service)
{
	char beside[PATH_MAX];
	struct text path = {.start = beside, .size = sizeof(beside)};
	text_add(&path, template->path);
	text_add(&path, ".new.");
	text_add(&path, service); /* with private-pid all have the same number */
	text_add(&path, ".");
	text_add_number(&path, (unsigned long)getpid());
	if (path.full) {
		errno = ENAMETOOLONG;
		return -1;
	}
	make_directory(beside);
	const struct replace_options options = {
		.draft = beside, .mode = 0644, .ignore_umask = true};
	return replace_file(AT_FDCWD, template->path, template->text, template->size, &options);
}
