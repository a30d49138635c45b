/* A site's text can come between the lines of a crash report. A system test cannot time that. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "services/sites/database/repair/error_log.h"

#define SIGNAL "[ERROR] /usr/sbin/mariadbd got signal 11 ;\n"
#define REAL   "\nConnection ID (thread ID): 8\n"
#define FORGED "\nConnection ID (thread ID): 5\n"
#define STATUS "Status: NOT_KILLED\n"
#define PART   "part" /* stands for the first part of a site's long message */

#define BLAMED(...) blamed((const char *[]){__VA_ARGS__, NULL})

/* 0: nobody. */
static uint64_t blamed(const char *const writes[])
{
	struct error_log log = {0};
	char part[ERROR_LOG_PART + 1] = "";
	uint64_t connection = 0;

	memset(part, '\n', ERROR_LOG_PART);
	for (; *writes; writes++) {
		const char *text = strcmp(*writes, PART) == 0 ? part : *writes;
		if (error_log_read(&log, text, strlen(text)) == LOG_CONNECTION)
			connection = log.connection;
	}
	return connection;
}

static void a_forged_id_is_never_believed(void **state)
{
	(void)state;
	assert_int_equal(BLAMED(SIGNAL, REAL, STATUS), 8);
	assert_int_equal(BLAMED(PART, SIGNAL, PART, FORGED, PART, STATUS), 0);
	assert_int_equal(BLAMED(SIGNAL, PART, REAL, FORGED, STATUS), 0);
	assert_int_equal(BLAMED(SIGNAL, REAL, STATUS, PART, FORGED, PART, STATUS), 8);
	/* The crash of one of the server's own threads has no id. */
	assert_int_equal(BLAMED(SIGNAL, PART, FORGED, PART, STATUS), 0);
	char middle[ERROR_LOG_PART + 1];
	snprintf(middle, sizeof(middle), "%-*s", ERROR_LOG_PART, FORGED);
	assert_int_equal(BLAMED(SIGNAL, PART, middle, STATUS), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_forged_id_is_never_believed),
	};
	return cmocka_run_group_tests_name("messages of the database server", tests, NULL, NULL);
}
