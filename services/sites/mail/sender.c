#include "services/sites/mail/sender.h"

#include <string.h>
#include <strings.h>

#include "services/sites/mail/feature.h"
#include "services/web/lighttpd/site.h"
#include "src/syntax/mail.h"

#define BLANKS	       " \t\n"
#define DOMAIN_LETTERS ALPHANUMERIC "-._"

enum owner { OWNER_NONE, OWNER_SELF, OWNER_OTHER };

/* Of two claims to a domain the higher one wins. 0: `name` is neither the domain nor its parent. */
static size_t claim_by(const char *name, const char *domain)
{
	const size_t length = strlen(name), whole = strlen(domain);

	if (length > whole || strcasecmp(domain + whole - length, name) != 0)
		return 0;
	return length == whole || name[0] == '.' || domain[whole - length - 1] == '.' ? 2 * length
										      : 0;
}

static size_t claim_of(const struct words *names, const char *mail_from, const char *domain)
{
	size_t best = strcasecmp(strchr(mail_from, '@') + 1, domain) ? 0 : 2 * strlen(domain) - 1;

	for (size_t i = 0; i < names->count; i++) {
		const char *name = names->word[i];
		size_t claim = claim_by(name + (name[0] == '*'), domain);
		/* www.shop.example writes as shop.example, unless that is a site too. */
		if (claim == 0 && strncmp(name, "www.", 4) == 0 && claim_by(name + 4, domain) > 0)
			claim = claim_by(name + 4, domain) - 1;
		best = claim > best ? claim : best;
	}
	return best;
}

/* Of the domain at the start of `text`. */
static enum owner owner_of(const struct cluster *cluster, const struct cluster_share *site,
			   const char *text)
{
	size_t length = strspn(text, DOMAIN_LETTERS), own = 0, other = 0;
	struct arena arena = {0};

	while (length > 0 && text[length - 1] == '.')
		length--;
	const char *domain = arena_strndup(&arena, text, length);
	const bool granted =
		domain && strcasecmp(strchr(mail_site(site)->from, '@') + 1, domain) == 0;
	bool good = domain;
	for (size_t i = 0; good && !granted && i < cluster->share_count; i++) {
		const struct cluster_share *each = &cluster->share[i];
		size_t *best = each == site ? &own : &other;
		struct words names = {0};
		good = site_names(&arena, each, &names);
		const size_t claim = good ? claim_of(&names, mail_site(each)->from, domain) : 0;
		*best = claim > *best ? claim : *best;
	}
	arena_free(&arena);
	if (!good || other > own)
		return OWNER_OTHER;
	return granted || own > 0 ? OWNER_SELF : OWNER_NONE;
}

bool sender_is_own(const struct cluster *cluster, const struct cluster_share *site,
		   const char *address)
{
	const char *domain = mail_address_is_good(address) ? strchr(address, '@') + 1 : NULL;

	return domain && !domain[strspn(domain, DOMAIN_LETTERS)] &&
	       owner_of(cluster, site, domain) == OWNER_SELF;
}

/* Behind the quoted name at the start of `text`, if there is one. NULL: it has no end. */
static const char *skip_quoted(const char *text)
{
	if (*text != '"')
		return text;
	for (text++; *text && *text != '"'; text++)
		text += *text == '\\' && text[1];
	return *text ? text + 1 : NULL;
}

/* Only ">" and a comment may follow: a domain can go on behind blanks and comments. */
static bool ends_field(const char *text)
{
	text += strspn(text, BLANKS);
	text += *text == '>';
	text += strspn(text, BLANKS);
	if (*text == '(') {
		text += 1 + strcspn(text + 1, "()\\");
		if (*text++ != ')')
			return false;
	}
	return !text[strspn(text, BLANKS)];
}

bool sender_is_allowed(const struct cluster *cluster, const struct cluster_share *site,
		       const char *value)
{
	const char *rest = skip_quoted(value + strspn(value, BLANKS));
	const char *at = rest ? strpbrk(rest, "@,") : NULL, *in_name = strchr(value, '@');

	if (!at || *at != '@' || strchr(at + 1, '@'))
		return false;
	const size_t length = strspn(at + 1, DOMAIN_LETTERS);
	if (length == 0 || !ends_field(at + 1 + length))
		return false;
	if (in_name != at &&
	    (strchr(in_name + 1, '@') != at || owner_of(cluster, site, in_name + 1) == OWNER_OTHER))
		return false;
	return owner_of(cluster, site, at + 1) != OWNER_OTHER;
}
