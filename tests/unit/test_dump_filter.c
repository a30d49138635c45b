/* Dumps of other servers, as customers bring them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "services/sites/database/dumps/dump_filter.h"

/* What becomes of a whole dump; NULL: it is refused. */
static char *translated(const char *dump)
{
	char *text = NULL;
	size_t bytes;
	FILE *from = fmemopen((char *)(uintptr_t)dump, strlen(dump), "r");
	FILE *to = open_memstream(&text, &bytes);
	struct dump_filter filter = {.database = "new", .statement_limit = 1000};
	int result = dump_filter_check(&filter, from);

	rewind(from);
	if (result == 0)
		result = dump_filter_copy(&filter, from, to);
	dump_filter_free(&filter);
	fclose(from);
	fclose(to);
	if (result == 0)
		return text;
	free(text);
	return NULL;
}

static void expect(const char *dump, const char *expected)
{
	char *text = translated(dump);

	assert_non_null(text);
	assert_string_equal(text, expected);
	free(text);
}

static void the_collations_of_mysql_8_have_other_names(void **state)
{
	(void)state;
	expect(") ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci;\n",
	       ") ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_uca1400_nopad_ai_ci;\n");
	expect("  `a` text COLLATE utf8mb4_0900_bin;\n", "  `a` text COLLATE utf8mb4_nopad_bin;\n");
	expect("COLLATE utf8mb4_de_pb_0900_as_cs", "COLLATE utf8mb4_uca1400_nopad_as_cs");
	expect("COLLATE utf8mb4_unicode_520_ci;\n", "COLLATE utf8mb4_unicode_520_ci;\n");
}

static void what_belonged_to_an_old_user_belongs_to_the_sites(void **state)
{
	(void)state;
	expect("/*!50001 CREATE */\n/*!50013 DEFINER=`root`@`localhost` SQL SECURITY DEFINER */\n",
	       "/*!50001 CREATE */\n/*!50013 SQL SECURITY DEFINER */\n");
	expect("/*!50003 CREATE*/ /*!50017 DEFINER=`shop`@`%`*/ /*!50003 TRIGGER t\n",
	       "/*!50003 CREATE*/ /*!50017 */ /*!50003 TRIGGER t\n");
	expect("CREATE DEFINER=`o``dd`@`10.0.0.%` PROCEDURE `p`()\n", "CREATE PROCEDURE `p`()\n");
	expect("CREATE DEFINER=root@localhost VIEW v\n", "CREATE VIEW v\n");
	expect("CREATE DEFINER = CURRENT_USER() EVENT e", "CREATE EVENT e");
}

/* Each leaves an empty line, so that a message about line 7 is about line 7. */
static void the_old_database_and_server_are_left_out(void **state)
{
	(void)state;
	expect("CREATE DATABASE /*!32312 IF NOT EXISTS*/ `shop`;\n\nUSE `shop`;\nSELECT 1;\n",
	       "\n\n\nSELECT 1;\n");
	expect("SET @@GLOBAL.GTID_PURGED=/*!80000 '+'*/ '3e11fa47:1-5,\n4f22:1-7';\nSELECT 1;\n",
	       "\n\nSELECT 1;\n");
}

static void what_is_in_the_rows_stays(void **state)
{
	static const char mysqldump[] =
		"INSERT INTO `t` VALUES (1,'DEFINER=x utf8mb4_0900_ai_ci');\nSELECT 1;\n";
	static const char php_my_admin[] =
		"INSERT INTO `t` (`a`) VALUES\n(1, 'utf8mb4_0900_ai_ci'),\n(2, 'DEFINER=x');\n";

	(void)state;
	expect(mysqldump, mysqldump);
	expect(php_my_admin, php_my_admin);
}

static void a_second_database_is_refused(void **state)
{
	(void)state;
	expect("USE `a`;\nUSE `a`;\nSELECT 1;\n", "\n\nSELECT 1;\n");
	assert_null(translated("USE `a`;\nSELECT 1;\nUSE `ab`;\nSELECT 2;\n"));
}

static void only_statements_are_left_out(void **state)
{
	static const char *const kept[] = {
		"INSERT INTO t VALUES ('a;\nuse b;\n', \"\\\";\nsystem c;\", 'd'';\nUSE e');\n",
		"/* a;\nUSE b; */ SELECT 1; # it's\n-- it's\nSELECT 1--1, \\N\\G\n",
		"DELIMITER $$\nCREATE PROCEDURE p() BEGIN DO 1; DO t\nUSE INDEX (k); END$$\n",
		"SET sql_mode = 'NO_BACKSLASH_ESCAPES';\nSELECT 'a\\', ';\nUSE b;';\n",
		"CREATE TABLE t (definer TEXT COMMENT 'DEFINER=x utf8mb4_0900_bin');",
	};

	(void)state;
	for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++)
		expect(kept[i], kept[i]);
	expect("DO 1; use a\nDO 2;", "DO 1;\nDO 2;");
}

static void the_old_name_means_the_sites_database(void **state)
{
	(void)state;
	expect("ALTER DATABASE `a` CHARACTER SET latin1 COLLATE latin1_bin ;\nDELETE FROM a.t;",
	       "ALTER DATABASE CHARACTER SET latin1 COLLATE latin1_bin;\nDELETE FROM `new`.t;");
	/* A table may have the name of its database. */
	expect("USE a;CREATE TABLE a (n INT);SELECT a.n, a.a.n, 'a.a.n' FROM (a.a);",
	       "CREATE TABLE a (n INT);SELECT a.n, `new`.a.n, 'a.a.n' FROM (`new`.a);");
	/* Only a table of the dump itself shows which database was its own. */
	expect("CREATE TABLE t (n INT);CREATE VIEW v AS SELECT b.u.n FROM b.u JOIN a.t;",
	       "CREATE TABLE t (n INT);CREATE VIEW v AS SELECT b.u.n FROM b.u JOIN `new`.t;");
}

static void what_is_incomplete_or_no_sql_is_refused(void **state)
{
	static const char *const refused[] = {
		"\n",
		"-- only a comment\n",
		"INSERT INTO t VALUES ('a",
		"INSERT INTO t VALUES (1),",
		"INSERT INTO t VALUES (1",
		"DO 1; /* a",
		"-- MariaDB dump 10.19\nDO 1;\n",
		"/*!40111 SET @OLD_SQL_NOTES=@@SQL_NOTES, SQL_NOTES=0 */;\nDO 1;\n",
		"/*M!100616 SET @OLD_NOTE_VERBOSITY=@@NOTE_VERBOSITY */;\nDO 1;\n",
		"-- phpMyAdmin SQL Dump\nSTART TRANSACTION;\nDO 1;\n",
		"DO 1; \\! true\n",
		"DO 1; SYSTEM true;\n",
		"USE mysql;\n",
		"DELIMITER //\nUSE a; DO 1//\n",
	};

	(void)state;
	for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++)
		assert_null(translated(refused[i]));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_collations_of_mysql_8_have_other_names),
		cmocka_unit_test(what_belonged_to_an_old_user_belongs_to_the_sites),
		cmocka_unit_test(the_old_database_and_server_are_left_out),
		cmocka_unit_test(what_is_in_the_rows_stays),
		cmocka_unit_test(a_second_database_is_refused),
		cmocka_unit_test(only_statements_are_left_out),
		cmocka_unit_test(the_old_name_means_the_sites_database),
		cmocka_unit_test(what_is_incomplete_or_no_sql_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
