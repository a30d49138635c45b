/* Skips a cmocka test with a reason. tests/run.sh counts these lines in its summary. */
#ifndef TESTS_UNIT_SKIP_H
#define TESTS_UNIT_SKIP_H

#include <stdio.h>

#define skip_because(reason) (puts("skipped: " reason), skip())

#endif
