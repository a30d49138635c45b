#include "services/web/nginx/blocks.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "services/web/nginx/feature.h"
#include "src/clusterfile/sections.h"
#include "src/syntax/values.h"

#define TEXT_MIN 3
#define TEXT_MAX 200

/* Without their versions: an outdated one is a good sign of a bot. */
#define BROWSERS                                                                                   \
	"Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) "        \
	"Chrome/ Mobile Safari/537.36 Edg/ Mozilla/5.0 (X11; Linux x86_64; Gecko/20100101 "        \
	"Firefox/ Mozilla/5.0 (Linux; Android 10; K) Mozilla/5.0 (iPhone; CPU iPhone OS like Mac " \
	"OS X) Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 Version/"

static struct blocks *blocks_at_top(const struct cluster *cluster)
{
	return feature_settings(&nginx_feature, KEYS_TOP, cluster->settings);
}

static struct blocks *blocks_of(const struct cluster_share *site)
{
	return feature_settings(&nginx_feature, KEYS_SITE, &site->settings);
}

static struct blocks *parser_blocks(const struct parser *parser)
{
	return parser->section == SECTION_TOP ? blocks_at_top(parser->cluster)
					      : blocks_of(parser_site(parser));
}

static bool has_any(const struct blocks *blocks)
{
	return blocks->networks.count || blocks->agents.count || blocks->queries.count;
}

bool site_has_blocks(const struct cluster_share *site)
{
	return has_any(blocks_of(site));
}

bool cluster_has_blocks(const struct cluster *cluster)
{
	return has_any(blocks_at_top(cluster)) || cluster_any_site(cluster, site_has_blocks);
}

/* nginx looks up ::ffff:192.0.2.1 among the IPv4 networks, and cannot read the broadcast address. */
static bool is_client_network(const struct place *place, const char *text)
{
	char address[INET6_ADDRSTRLEN];
	struct in6_addr ipv6;

	if (!value_network(place, text))
		return false;
	snprintf(address, sizeof(address), "%.*s", (int)strcspn(text, "/"), text);
	if (inet_pton(AF_INET6, address, &ipv6) == 1 && IN6_IS_ADDR_V4MAPPED(&ipv6))
		return place_expected(place, text, "an IPv4 address without ::ffff:");
	return strcmp(address, "255.255.255.255") != 0 ||
	       place_expected(place, text, "the address of a client");
}

static bool add_text(struct parser *parser, const struct place *place, struct words *patterns,
		     const char *text)
{
	char pattern[TEXT_MAX * sizeof("\\x00")], *end = pattern;

	if (strlen(text) < TEXT_MIN || strlen(text) > TEXT_MAX)
		return place_expected(place, text, "a text of %d to %d bytes", TEXT_MIN, TEXT_MAX);
	for (; *text; text++)
		end += sprintf(end, strchr(ALPHANUMERIC, *text) ? "%c" : "\\x%02x",
			       (unsigned char)*text);
	return cluster_add_word(parser, place, patterns, pattern);
}

static bool set_agents(struct parser *parser, const struct place *place, const char *value)
{
	struct words words;
	bool good = words_split(parser->arena, place, value, &words);

	for (size_t i = 0; good && i < words.count; i++)
		good = strcasestr(BROWSERS, words.word[i])
			       ? place_expected(place, words.word[i],
						"a text that ordinary browsers do not send; a text "
						"with spaces needs quotes")
			       : add_text(parser, place, &parser_blocks(parser)->agents,
					  words.word[i]);
	return good;
}

static bool set_queries(struct parser *parser, const struct place *place, const char *value)
{
	struct words words;
	bool good = words_split(parser->arena, place, value, &words);

	for (size_t i = 0; good && i < words.count; i++)
		good = add_text(parser, place, &parser_blocks(parser)->queries, words.word[i]);
	return good;
}

const struct key block_top_keys[] = {
	{"block", "none", "client addresses and networks that get status 403 from all sites",
	 REPEATS, .at = offsetof(struct blocks, networks), .each = is_client_network},
	{"block-agent", "none", "texts in a User-Agent that get status 403 from all sites",
	 REPEATS | COMMAS, .set = set_agents},
	{"block-query", "none", "texts in a query string that get status 403 from all sites",
	 REPEATS | COMMAS, .set = set_queries},
	{0},
};

const struct key block_site_keys[] = {
	{"block", "none", "client addresses and networks that get status 403", REPEATS | SAME_PAGES,
	 .at = offsetof(struct blocks, networks), .each = is_client_network},
	{"block-agent", "none", "texts in a User-Agent that get status 403",
	 REPEATS | COMMAS | SAME_PAGES, .set = set_agents},
	{"block-query", "none", "texts in a query string that get status 403",
	 REPEATS | COMMAS | SAME_PAGES, .set = set_queries},
	{0},
};
