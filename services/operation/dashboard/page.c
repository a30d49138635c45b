/* The status page: one HTML file that fetches itself again. */
#include <sodium.h>
#include <string.h>

#include "services/operation/dashboard/markup.h"
#include "src/base/buffer.h"
#include "src/syntax/moment.h"

#define PROBLEMS_SHOWN 100
#define TICK_S 5 /* the page changes at least so often, by which its script knows that it lives */

static bool lacks_php(const struct view *view)
{
	size_t php = 0, ready = 0;

	for (size_t i = 0; i < view->members; i++)
		if (strcmp(view->member[i].view.role, "php") == 0) {
			php++;
			ready += view->member[i].view.said.ready;
		}
	return php > 0 && ready == 0;
}

/* The policy allows this one script, whatever a mistake here might let a site add. */
static const char *head(void)
{
	static struct buffer script, text;
	uint8_t hash[crypto_hash_sha256_BYTES];
	char base64[2 * sizeof(hash)];

	if (text.text)
		return text.text;
	markup_file(buffer_begin(&script), "page.js.in");
	buffer_end(&script);
	crypto_hash_sha256(hash, (const uint8_t *)script.text, script.size);
	sodium_bin2base64(base64, sizeof(base64), hash, sizeof(hash),
			  sodium_base64_VARIANT_ORIGINAL);
	fprintf(buffer_begin(&text),
		"<!DOCTYPE html><html lang='en'><meta charset='utf-8'>"
		"<meta name='viewport' content='width=device-width'>"
		"<meta http-equiv='Content-Security-Policy' content=\"default-src 'none'; "
		"connect-src 'self'; style-src 'unsafe-inline'; script-src 'sha256-%s'\">"
		"<script type='module'>%s</script><style>",
		base64, script.text);
	markup_file(text.stream, "page.css.in");
	fputs("</style>", text.stream);
	buffer_end(&text);
	return text.text;
}

void page_print(FILE *to, const struct picture *picture, const char *tables)
{
	const struct view *view = picture->view;
	const char *name = picture->cluster->name;
	const bool outage = picture->problems->outage || lacks_php(view);
	const struct digest *digest = picture->problems;
	char state[64] = "✓ No problems", now[MOMENT_BYTES];

	if (digest->lines > 0)
		snprintf(state, sizeof(state), "%s %zu problem%s", outage ? "✕ Outage:" : "▲",
			 digest->lines, digest->lines > 1 ? "s" : "");
	fprintf(to,
		"%s<title>%s: %s</title><p class='stale' role='alert' hidden>No connection to the "
		"cluster. This page is out of date.</p>"
		"<main><header><h1>%s</h1><p class='%s' "
		"role='status'>%s</p></header><section><h2>Nodes</h2>",
		head(), name, state, name,
		outage		? "bad"
		: digest->lines ? "warn"
				: "good",
		state);
	diagram_print(to, picture);
	fprintf(to, "</section><aside><section%s><h2>Problems</h2><ul>",
		digest->lines ? "" : " hidden");
	for (size_t i = 0; i < digest->lines && i < PROBLEMS_SHOWN; i++) {
		markup_text(to, "<li><b class='warn'>▲ ", digest->line[i].title, "</b>");
		markup_text(to, "<small>", digest->line[i].text, "</small>");
	}
	fprintf(to, "</ul></section>%s<footer>", tables);
	for (size_t i = 0; i < view->members; i++)
		if (view->member[i].self)
			markup_text(to, "As seen by ", view->member[i].view.name, "");
	fprintf(to, " at %.8s UTC</footer></main></html>",
		moment_text(time(NULL) / TICK_S * TICK_S, now) + strlen("2026-01-31T"));
}
