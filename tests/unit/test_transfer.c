/* What a client of SSH may have run, and how what he sends by SFTP gets its name when it is whole.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "services/sites/ssh/command.h"
#include "services/sites/ssh/pump.h"

static char place[PATH_MAX];
static struct uploads uploads;
static uint8_t bytes[SFTP_MESSAGE_BYTES];
static struct sftp_message seen;

static void words(void **state)
{
	char line[] = " rsync  --server '' a\\ b 'c \"d' \"e 'f\\\"\" g\\\\ ",
	     *word[COMMAND_WORDS + 1];
	char many[2 * COMMAND_WORDS + 4];

	(void)state;
	assert_int_equal(command_split(line, word), 7);
	assert_string_equal(word[2], "");
	assert_string_equal(word[3], "a b");
	assert_string_equal(word[4], "c \"d");
	assert_string_equal(word[5], "e 'f\"");
	assert_string_equal(word[6], "g\\");
	assert_null(word[7]);
	for (size_t too_many = 0; too_many < 2; too_many++) {
		const size_t length = 2 * (COMMAND_WORDS + too_many);
		for (size_t i = 0; i < length; i++)
			many[i] = i % 2 ? ' ' : 'x';
		many[length] = '\0';
		assert_int_equal(command_split(many, word), too_many ? 0 : COMMAND_WORDS);
	}
}

static struct rsync_command rsync;

static const char *rsync_of(const char *text, char joined[1024])
{
	const struct rsync_site site = {"/srv/a", 33, false};
	char line[512], *word[COMMAND_WORDS + 1];

	snprintf(line, sizeof(line), "%s", text);
	command_split(line, word);
	const char *wrong = command_rsync(word, &site, &rsync);
	joined[0] = '\0';
	for (size_t i = 0; !wrong && rsync.argument[i]; i++)
		strcat(strcat(joined, i ? " " : ""), rsync.argument[i]);
	return wrong ? wrong : joined;
}

static void rsync_as_a_server_only(void **state)
{
	char joined[1024];

	(void)state;
	const char *run = rsync_of("rsync --server -a . x", joined);
	assert_true(strstr(run, "rsync --server --filter=P/ /srv/a/.sessions ") == run);
	assert_string_equal(run + strlen(run) - 7, " -a . x");
	run = rsync_of("rsync --server --sender --append . x", joined);
	assert_true(strstr(run, "rsync --server --filter=H/ /srv/a/.sessions ") == run);
	assert_non_null(strstr(run, " --sender --append . x"));
	assert_null(strstr(run, ".database"));
	run = rsync_of("rsync --server --sender . ~ ~/x ~a/y ~ab ./~", joined);
	assert_non_null(strstr(run, " . /srv/a /srv/a/x /srv/a/y ~ab ./~"));
	assert_non_null(strstr(rsync_of("rsync --server . /srv/ab", joined), "outside the site"));
	/* An option's value is not the dot. */
	assert_non_null(
		strstr(rsync_of("rsync --server --link-dest . --inplace . x", joined), "half a"));
	/* Behind the dot are names. */
	assert_non_null(
		strstr(rsync_of("rsync --server -a . --inplace", joined), " -a . --inplace"));
	assert_non_null(strstr(rsync_of("rsync --server --inplace . x", joined), "half a file"));
	assert_non_null(strstr(rsync_of("rsync --server --append-verify . x", joined), "half a"));
	assert_non_null(strstr(rsync_of("rsync --server --daemon .", joined), "modules"));
	static const char *const others[] = {"rsync -a . /x", "rsync", "sh -c id",
					     "/usr/bin/rsync --server"};
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		assert_non_null(strstr(rsync_of(others[i], joined), "no shell"));
}

/* For backups: there is nothing that such a key could send. */
static void a_key_that_only_fetches(void **state)
{
	const struct rsync_site site = {"/srv/a", 33, true};
	char fetch[] = "rsync --server --sender -a . .", send[] = "rsync --server -a . .";
	char *word[COMMAND_WORDS + 1];

	(void)state;
	command_split(fetch, word);
	assert_null(command_rsync(word, &site, &rsync));
	command_split(send, word);
	assert_non_null(strstr(command_rsync(word, &site, &rsync), "changes none"));
}

/* ---- SFTP ---- */

static size_t put_text(size_t at, const char *text)
{
	const uint32_t length = htonl((uint32_t)strlen(text));

	memcpy(bytes + at, &length, 4);
	strcpy((char *)bytes + at + 4, text);
	return at + 4 + strlen(text);
}

static size_t put_number(size_t at, uint32_t number)
{
	number = htonl(number);
	memcpy(bytes + at, &number, 4);
	return at + 4;
}

/* A message with a text and a number behind it, and what `look` makes of it, in `seen`. */
static void tell(size_t (*look)(struct uploads *, uint8_t *, size_t), uint8_t type,
		 const char *text, uint32_t number)
{
	static uint32_t id;
	size_t length = 9;

	if (look == uploads_ask)
		id++;
	bytes[4] = type;
	put_number(5, id);
	if (type != SFTP_STATUS)
		length = put_text(length, text);
	length = put_number(length, number);
	length = put_number(length, 0);
	put_number(0, (uint32_t)length - 4);
	length = look(&uploads, bytes, length);
	assert_int_equal(sftp_length(bytes, length), length);
	assert_int_equal(sftp_length(bytes, length - 1), 0);
	assert_true(sftp_read(bytes, length, &seen));
	assert_int_equal(seen.id, id);
}

static void ask(uint8_t type, const char *text, uint32_t number)
{
	tell(uploads_ask, type, text, number);
}

static void answer(uint8_t type, const char *text, uint32_t number)
{
	tell(uploads_answer, type, text, number);
}

static void write_file(const char *path, const char *text)
{
	FILE *file = fopen(path, "w");

	assert_non_null(file);
	fputs(text, file);
	fclose(file);
}

static bool holds(const char *path, const char *text)
{
	char found[64] = "";
	FILE *file = fopen(path, "r");

	if (!file)
		return false;
	found[fread(found, 1, sizeof(found) - 1, file)] = '\0';
	fclose(file);
	return strcmp(found, text) == 0;
}

/* As the server would: opens what it is told, writes, and answers. */
static void begin(const char *name, uint32_t flags, const char *text)
{
	ask(SFTP_OPEN, name, flags);
	assert_non_null(strstr(seen.text, "/" PARTIAL "/"));
	write_file(seen.text, text);
	answer(SFTP_HANDLE, "h1", 0);
	ask(SFTP_WRITE, "h1", 0);
	answer(SFTP_STATUS, "", 0);
}

#define ANEW (SFTP_TO_WRITE | SFTP_CREATE | SFTP_TRUNCATE)
#define ON   (SFTP_TO_WRITE | SFTP_CREATE)

static int set_up(void **state)
{
	static char made[] = "/tmp/test-transfer-XXXXXX";

	(void)state;
	strcpy(made + strlen(made) - 6, "XXXXXX");
	memset(&uploads, 0, sizeof(uploads));
	if (!mkdtemp(made) || !realpath(made, place) || chdir(place) < 0)
		return -1;
	uploads.directory = place;
	return 0;
}

static int tear_down(void **state)
{
	char command[PATH_MAX + 16];

	(void)state;
	for (size_t i = 0; i < UPLOADS_MAX; i++)
		free(uploads.upload[i]);
	snprintf(command, sizeof(command), "rm -rf '%s'", place);
	return system(command);
}

static void has_its_name_when_it_is_closed(void **state)
{
	(void)state;
	write_file("old", "old");
	assert_int_equal(chmod("old", 0640), 0);
	for (int i = 0; i < 2; i++) {
		const char *name = i ? "old" : "new";
		begin(name, ANEW, "whole");
		assert_true(i ? holds("old", "old") : access("new", F_OK) < 0);
		/* To its client it is as long as what has arrived. */
		ask(SFTP_STAT, name, 0);
		assert_true(holds(seen.text, "whole"));
		ask(SFTP_CLOSE, "h1", 0);
		assert_non_null(uploads.asked);
		answer(SFTP_STATUS, "", 0);
		assert_null(uploads.asked);
		assert_true(seen.number == 0 && holds(name, "whole"));
		ask(SFTP_STAT, name, 0);
		assert_string_equal(seen.text, name);
	}
	struct stat st;
	assert_true(stat("old", &st) == 0 && (st.st_mode & 0777) == 0640);
}

static void who_comes_again_goes_on(void **state)
{
	char partial[PATH_MAX];

	(void)state;
	begin("file", ANEW, "ha");
	strcpy(partial, uploads.upload[0]->partial);
	free(uploads.upload[0]); /* another connection, another process */
	memset(&uploads, 0, sizeof(uploads));
	uploads.directory = place;
	ask(SFTP_OPEN, "./file", ON);
	assert_string_equal(seen.text, partial);
	assert_true(holds(partial, "ha"));
	answer(SFTP_STATUS, "", 4);
	/* What has changed since in another way is not mixed with it. */
	write_file("file", "other");
	const struct timespec times[2] = {{.tv_sec = 1}, {.tv_sec = 1}};
	assert_int_equal(utimensat(AT_FDCWD, partial, times, 0), 0);
	ask(SFTP_STAT, "file", 0);
	assert_string_equal(seen.text, "file");
	/* To change a part of a file is to change a copy. */
	ask(SFTP_OPEN, "file", SFTP_TO_WRITE);
	assert_string_equal(seen.text, partial);
	assert_true(holds(partial, "other") && holds("file", "other"));
}

static void what_is_not_whole_has_no_name(void **state)
{
	(void)state;
	/* A write that failed, which the client has heard of, and closes the file all the same. */
	begin("file", ANEW, "some");
	ask(SFTP_WRITE, "h1", 0);
	answer(SFTP_STATUS, "", 4);
	ask(SFTP_CLOSE, "h1", 0);
	answer(SFTP_STATUS, "", 0);
	assert_true(seen.type == SFTP_STATUS && seen.number == 4 && access("file", F_OK) < 0);
	/* The file server says at the end only that its disk is full. */
	begin("file", ANEW, "some");
	ask(SFTP_CLOSE, "h1", 0);
	answer(SFTP_STATUS, "", 4);
	assert_true(seen.number == 4 && access("file", F_OK) < 0);
	assert_int_equal(rmdir(PARTIAL), 0);
}

/* Two connections sent the same file. The first to finish published the other's fragment. */
static void another_upload_is_not_published(void **state)
{
	(void)state;
	begin("file", ANEW, "first");
	write_file("other", "seco");
	assert_int_equal(rename("other", uploads.upload[0]->partial), 0);
	ask(SFTP_CLOSE, "h1", 0);
	answer(SFTP_STATUS, "", 0);
	assert_true(seen.number == 4 && access("file", F_OK) < 0);
}

static void leaves_all_else_to_the_server(void **state)
{
	static const struct {
		const char *path;
		uint32_t flags;
	} as_they_are[] = {
		{"dir", ANEW},
		{"none/file", ANEW},
		{"../elsewhere", ANEW},
		{"/etc/x", ANEW},
		{"file", ON | SFTP_EXCLUSIVE},
		{"nothing", SFTP_TO_WRITE},
		{"file", 1},
		{PARTIAL "/file.00000000", ANEW},
	};

	(void)state;
	assert_int_equal(mkdir("dir", 0755) | mkdir(PARTIAL, 0700), 0);
	write_file("file", "x");
	for (size_t i = 0; i < sizeof(as_they_are) / sizeof(as_they_are[0]); i++) {
		ask(SFTP_OPEN, as_they_are[i].path, as_they_are[i].flags);
		assert_string_equal(seen.text, as_they_are[i].path);
		assert_null(uploads.asked);
	}
	/* A link leads to the file that changes, and stays. */
	assert_int_equal(symlink("file", "link"), 0);
	begin("link", ANEW, "new");
	ask(SFTP_CLOSE, "h1", 0);
	answer(SFTP_STATUS, "", 0);
	struct stat st;
	assert_true(lstat("link", &st) == 0 && S_ISLNK(st.st_mode) && holds("file", "new"));
}

/* A server that says what it is asked, and a client who asks faster than he reads: each of his
 * questions grows on the way. */
static void keeps_order_and_room(void **state)
{
	enum { ASKED = 20000 };
	int client[2], to[2], from[2]; /* the server */
	char partial[PATH_MAX];

	(void)state;
	begin("file", ANEW, "x");
	strcpy(partial, uploads.upload[0]->partial);
	assert_int_equal(
		socketpair(AF_UNIX, SOCK_STREAM, 0, client) | pipe2(to, O_CLOEXEC) | pipe(from), 0);
	pid_t pumps = fork();
	if (pumps == 0) {
		close(client[0]);
		close(to[0]);
		close(from[1]);
		pump(&uploads, (const int[]){client[1], dup(client[1])},
		     (const int[]){from[0], to[1]});
		free(uploads.upload[0]);
		uploads.upload[0] = NULL;
		_exit(0);
	}
	pid_t serves = fork();
	if (serves == 0) {
		close(client[0]);
		close(client[1]);
		close(to[1]);
		close(from[0]);
		for (ssize_t got; (got = read(to[0], bytes, sizeof(bytes))) > 0;)
			if (write(from[1], bytes, (size_t)got) != got)
				_exit(1);
		_exit(0);
	}
	close(client[1]);
	for (int i = 0; i < 2; i++) {
		close(to[i]);
		close(from[i]);
	}
	pid_t asks = fork();
	if (asks == 0) {
		for (uint32_t i = 0; i < ASKED; i++) {
			bytes[4] = SFTP_STAT;
			put_number(5, i);
			const size_t length = put_text(9, "file");
			put_number(0, (uint32_t)length - 4);
			if (write(client[0], bytes, length) != (ssize_t)length)
				_exit(1);
		}
		shutdown(client[0], SHUT_WR);
		_exit(0);
	}
	size_t there = 0;
	uint32_t next = 0;
	for (ssize_t got; (got = read(client[0], bytes + there, 4096)) > 0;) {
		there += (size_t)got;
		for (size_t length; (length = sftp_length(bytes, there)) > 0; there -= length) {
			assert_true(sftp_read(bytes, length, &seen));
			assert_int_equal(seen.id, next++);
			assert_string_equal(seen.text, partial);
			memmove(bytes, bytes + length, there - length);
		}
	}
	assert_int_equal(next, ASKED);
	close(client[0]);
	for (int status = 0; wait(&status) > 0;)
		assert_int_equal(status, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(words),
		cmocka_unit_test(rsync_as_a_server_only),
		cmocka_unit_test(a_key_that_only_fetches),
		cmocka_unit_test_setup_teardown(has_its_name_when_it_is_closed, set_up, tear_down),
		cmocka_unit_test_setup_teardown(who_comes_again_goes_on, set_up, tear_down),
		cmocka_unit_test_setup_teardown(what_is_not_whole_has_no_name, set_up, tear_down),
		cmocka_unit_test_setup_teardown(another_upload_is_not_published, set_up, tear_down),
		cmocka_unit_test_setup_teardown(leaves_all_else_to_the_server, set_up, tear_down),
		cmocka_unit_test_setup_teardown(keeps_order_and_room, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
