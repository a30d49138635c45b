/* Messages between two nodes: whole, in order, and from nobody else. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>
#include <sodium.h>

#include "services/operation/settings/channel.h"
#include "src/base/x25519.h"

struct end {
	uint8_t secret[KEY_BYTES], public_key[KEY_BYTES];
	struct channel channel;
	int wire; /* what it sends comes out there, and what is put in there it gets */
};

static struct end a, b;

static void open_end(struct end *end, bool sealed)
{
	int pair[2];

	randombytes_buf(end->secret, KEY_BYTES);
	assert_int_equal(x25519_public(end->public_key, end->secret), 0);
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
	end->wire = pair[1];
	channel_open(&end->channel, pair[0], sealed ? end->public_key : NULL);
}

/* From one end's wire to the other's, so many bytes at most; returns them. */
static size_t carry(struct end *from, struct end *to, size_t most, uint8_t *copy)
{
	static uint8_t bytes[65536];
	size_t carried = 0;
	ssize_t n;

	while (carried < most &&
	       (n = read(from->wire, bytes,
			 most - carried < sizeof(bytes) ? most - carried : sizeof(bytes))) > 0) {
		if (copy)
			memcpy(copy + carried, bytes, (size_t)n);
		if (to)
			assert_int_equal(write(to->wire, bytes, (size_t)n), n);
		carried += (size_t)n;
	}
	return carried;
}

static void meet(void)
{
	struct channel_message message;

	carry(&a, &b, SIZE_MAX, NULL);
	carry(&b, &a, SIZE_MAX, NULL);
	assert_int_equal(channel_next(&a.channel, &message), CHANNEL_GREETED);
	assert_int_equal(channel_next(&b.channel, &message), CHANNEL_GREETED);
	assert_memory_equal(channel_peer_key(&a.channel), b.public_key, KEY_BYTES);
	assert_true(channel_trust(&a.channel, a.secret));
	assert_true(channel_trust(&b.channel, b.secret));
}

static int start(void **state)
{
	(void)state;
	assert_true(sodium_init() >= 0);
	open_end(&a, true);
	open_end(&b, true);
	return 0;
}

static int stop(void **state)
{
	(void)state;
	channel_close(&a.channel);
	channel_close(&b.channel);
	close(a.wire);
	close(b.wire);
	return 0;
}

static void send_word(struct end *end, int64_t number, const char *word)
{
	const struct channel_message message = {.type = 7,
						.good = true,
						.number = number,
						.data = (const uint8_t *)word,
						.bytes = strlen(word)};

	assert_true(channel_send(&end->channel, &message));
}

static void expect_word(struct end *end, int64_t number, const char *word)
{
	struct channel_message message;

	assert_int_equal(channel_next(&end->channel, &message), CHANNEL_MESSAGE);
	assert_int_equal(message.type, 7);
	assert_true(message.good);
	assert_int_equal(message.number, number);
	assert_int_equal(message.bytes, strlen(word));
	assert_memory_equal(message.data, word, strlen(word));
}

static void words_come_in_order_however_they_are_cut(void **state)
{
	struct channel_message message;

	(void)state;
	meet();
	send_word(&a, 1, "one");
	send_word(&a, 2, "");
	send_word(&b, 3, "back");
	for (int i = 0; i < 30; i++) {
		assert_int_equal(carry(&a, &b, 1, NULL), 1);
		assert_int_equal(channel_next(&b.channel, &message), CHANNEL_NOTHING);
	}
	carry(&a, &b, SIZE_MAX, NULL);
	expect_word(&b, 1, "one");
	expect_word(&b, 2, "");
	assert_int_equal(channel_next(&b.channel, &message), CHANNEL_NOTHING);
	carry(&b, &a, SIZE_MAX, NULL);
	expect_word(&a, 3, "back");
}

static void a_large_one_goes_through_in_many_parts(void **state)
{
	char *large = malloc(CHANNEL_DATA_MAX);
	struct channel_message message = {
		.type = 1, .data = (uint8_t *)large, .bytes = CHANNEL_DATA_MAX};
	enum channel_event event;

	(void)state;
	meet();
	randombytes_buf(large, CHANNEL_DATA_MAX);
	assert_true(channel_send(&a.channel, &message));
	assert_true(channel_is_full(&a.channel));
	while ((event = channel_next(&b.channel, &message)) == CHANNEL_NOTHING) {
		assert_true(channel_flush(&a.channel));
		carry(&a, &b, 65536, NULL);
	}
	assert_int_equal(event, CHANNEL_MESSAGE);
	assert_int_equal(message.bytes, CHANNEL_DATA_MAX);
	assert_memory_equal(message.data, large, CHANNEL_DATA_MAX);
	message.bytes++;
	assert_false(channel_send(&a.channel, &message));
	free(large);
}

static void what_was_said_is_not_believed_again(void **state)
{
	struct channel_message message;
	uint8_t copy[256];

	(void)state;
	meet();
	send_word(&a, 1, "once");
	const size_t bytes = carry(&a, &b, SIZE_MAX, copy);
	expect_word(&b, 1, "once");
	assert_int_equal(write(b.wire, copy, bytes), bytes);
	assert_int_equal(channel_next(&b.channel, &message), CHANNEL_BROKEN);
}

static void a_changed_bit_is_seen(void **state)
{
	struct channel_message message;
	uint8_t copy[256];

	(void)state;
	meet();
	send_word(&a, 1, "word");
	const size_t bytes = carry(&a, NULL, SIZE_MAX, copy);
	copy[bytes - 1] ^= 1;
	assert_int_equal(write(b.wire, copy, bytes), bytes);
	assert_int_equal(channel_next(&b.channel, &message), CHANNEL_BROKEN);
}

/* Whoever greets with the key of another node cannot say anything. */
static void a_borrowed_key_is_no_use(void **state)
{
	struct channel_message message;
	struct end thief = a;

	(void)state;
	carry(&a, &b, SIZE_MAX, NULL);
	carry(&b, &a, SIZE_MAX, NULL);
	assert_int_equal(channel_next(&a.channel, &message), CHANNEL_GREETED);
	assert_int_equal(channel_next(&b.channel, &message), CHANNEL_GREETED);
	randombytes_buf(thief.secret, KEY_BYTES);
	assert_true(channel_trust(&a.channel, thief.secret));
	assert_true(channel_trust(&b.channel, b.secret));
	send_word(&a, 1, "believe me");
	carry(&a, &b, SIZE_MAX, NULL);
	assert_int_equal(channel_next(&b.channel, &message), CHANNEL_BROKEN);
}

static void nonsense_ends_it_and_takes_no_memory(void **state)
{
	static const char other[] =
		"GET / HTTP/1.1\r\nHost: data1.example.org\r\nUser-Agent: nobody "
		"that we know of\r\n\r\n";
	static const uint8_t long_one[] = {0x7f, 0xff, 0xff, 0xff}, empty[4];
	struct channel_message message;
	struct end plain;

	(void)state;
	assert_int_equal(write(a.wire, other, sizeof(other)), sizeof(other));
	assert_int_equal(channel_next(&a.channel, &message), CHANNEL_BROKEN);
	assert_true(a.channel.in.size <= CHANNEL_GREETING_BYTES);
	for (int i = 0; i < 2; i++) {
		open_end(&plain, false);
		assert_int_equal(write(plain.wire, i ? empty : long_one, 4), 4);
		assert_int_equal(channel_next(&plain.channel, &message), CHANNEL_BROKEN);
		channel_close(&plain.channel);
		close(plain.wire);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(words_come_in_order_however_they_are_cut, start,
						stop),
		cmocka_unit_test_setup_teardown(a_large_one_goes_through_in_many_parts, start,
						stop),
		cmocka_unit_test_setup_teardown(what_was_said_is_not_believed_again, start, stop),
		cmocka_unit_test_setup_teardown(a_changed_bit_is_seen, start, stop),
		cmocka_unit_test_setup_teardown(a_borrowed_key_is_no_use, start, stop),
		cmocka_unit_test_setup_teardown(nonsense_ends_it_and_takes_no_memory, start, stop),
	};
	return cmocka_run_group_tests_name("settings_channel", tests, NULL, NULL);
}
