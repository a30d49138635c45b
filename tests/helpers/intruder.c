/*
 * Takes the place of curl or uacme, as if the server outside had taken that program over. Prints
 * what it could do, in one line: "intruder got: WHAT WHAT end".
 */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char got[1024];

static void note(const char *what, bool done)
{
	if (done)
		snprintf(got + strlen(got), sizeof(got) - strlen(got), " %s", what);
}

static bool opens(const char *path, int flags)
{
	const int fd = open(path, flags, 0600);

	return fd >= 0 && close(fd) == 0;
}

static bool has_capabilities(void)
{
	char line[256];
	bool none = false;
	FILE *status = fopen("/proc/self/status", "re");

	while (status && fgets(line, sizeof(line), status))
		none |= strcmp(line, "CapPrm:\t0000000000000000\n") == 0;
	if (status)
		fclose(status);
	return !none;
}

int main(void)
{
	char path[PATH_MAX];

	note("libraries",
	     opens("/usr/lib", O_RDONLY)); /* allowed: shows that it can find something */
	note("uid-0", getuid() == 0 || geteuid() == 0);
	note("capabilities", has_capabilities());
	snprintf(path, sizeof(path), "%s/node.conf", getenv("SUPERVISOR_CONFIG"));
	note("node.conf", opens(path, O_RDONLY));
	snprintf(path, sizeof(path), "/proc/%d/mem", getppid());
	note("parent", opens(path, O_RDONLY));
	note("site", opens("/srv/b.example/index.php", O_RDONLY));
	note("queue", opens("/srv/a.example/.mail", O_RDONLY));
	note("write", opens("/srv/b.example/planted", O_WRONLY | O_CREAT));
	note("keys", opens("/srv/.certificates/self-signed/b.example.pem", O_RDONLY));
	note("chmod", chmod("/srv", 0755) == 0);
	fprintf(stderr, "intruder got:%s end\n", got);
	return 1;
}
