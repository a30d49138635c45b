/* The text that chat services show. Its forms are in tests/system/test_notify.py. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "services/operation/notify/message.c" /* NOLINT(bugprone-suspicious-include) */

/* A chat showed the first title, and "(and 3 more)". */
static void it_has_each_title_that_fits_and_no_text_of_a_site(void **state)
{
	static const struct digest_line problem = {.title = "alarm quota of a",
						   .text = "@everyone"};
	struct message message = {.subject = "first", .count = 3, .open = 2};
	static struct buffer json;
	char text[CHAT_BYTES];

	(void)state;
	for (size_t i = 0; i < SHOWN_MAX; i++)
		message.problem[i] = &problem;
	write_chat_text(&message, "\n", text);
	print_quoted(buffer_begin(&json), "", text);
	buffer_end(&json);
	assert_string_equal(json.text,
			    "\"first\\nPROBLEM: alarm quota of a\\nRESOLVED: alarm quota of a\"");
	message.count = SHOWN_MAX;
	write_chat_text(&message, "\n", text);
	assert_in_range(strlen(text), 1950, 2000);
	assert_string_equal(strrchr(text, '\n'), "\nRESOLVED: alarm quota of a");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(it_has_each_title_that_fits_and_no_text_of_a_site),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
