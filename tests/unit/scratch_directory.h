/* A cmocka fixture: each test runs in an empty directory of its own. */
#ifndef SUPERVISOR_TESTS_UNIT_SCRATCH_DIRECTORY_H
#define SUPERVISOR_TESTS_UNIT_SCRATCH_DIRECTORY_H

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "src/base/tree.h"

static char top[32];

static int enter(void **state)
{
	(void)state;
	strcpy(top, "/tmp/test-base-XXXXXX");
	return mkdtemp(top) ? chdir(top) : -1;
}

static int leave(void **state)
{
	(void)state;
	return chdir("/") < 0 ? -1 : tree_remove(AT_FDCWD, top);
}

#endif
