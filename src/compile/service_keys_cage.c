/* Setters of the keys that build a service's cage: docs/advanced/sandbox.md. */
#include "src/compile/service_keys.h"

#include <linux/securebits.h>
#include <sched.h>
#include <string.h>
#include <stdio.h>

/* Adds the bits of all words together. */
static bool set_bits(const struct place *place, const struct words *words,
		     const struct named *known, const char *expected, uint32_t *out)
{
	*out = 0;
	for (size_t i = 0; i < words->count; i++) {
		const struct named *found = find_named(known, words->word[i]);
		if (!found)
			return place_expected(place, words->word[i], "%s", expected);
		*out |= (uint32_t)found->value;
	}
	return true;
}

bool key_tcp_connections(struct service_reader *reader, const struct place *place,
			 const struct words *words, void *field)
{
	int64_t port, count;

	(void)field;
	if (words->count != 2)
		return place_wrong(place, "found %zu words, expected PORT COUNT", words->count);
	if (!value_number(place, words->word[0], 1, UINT16_MAX, &port) ||
	    !value_number(place, words->word[1], 1, UINT16_MAX, &count))
		return false;
	reader->draft->def.cage.counted_port = (uint32_t)port;
	reader->draft->def.cage.connections_max = (uint32_t)count;
	return true;
}

static bool read_endpoint(const struct place *place, const char *text, uint32_t *address,
			  uint32_t *port)
{
	struct listen_def found;
	struct sockaddr_in ipv4;

	if (*text == '[' || !internet_address(text, &found))
		return place_expected(place, text, "an address and a port, such as 127.0.0.1:25");
	memcpy(&ipv4, &found.address, sizeof(ipv4));
	*address = ipv4.sin_addr.s_addr;
	*port = ipv4.sin_port;
	return true;
}

bool key_tcp_redirect(struct service_reader *reader, const struct place *place,
		      const struct words *words, void *field)
{
	struct cage *cage = &reader->draft->def.cage;

	(void)field;
	if (words->count != 2)
		return words->count == 0 ||
		       place_wrong(place, "found %zu words, expected FROM TO", words->count);
	return read_endpoint(place, words->word[0], &cage->from_address, &cage->from_port) &&
	       read_endpoint(place, words->word[1], &cage->to_address, &cage->to_port);
}

bool key_proc_subset(struct service_reader *reader, const struct place *place,
		     const struct words *words, void *field)
{
	(void)reader;
	(void)field;
	return strcmp(words->word[0], "pid") == 0 || place_expected(place, words->word[0], "pid");
}

bool key_port(const struct place *place, const char *word)
{
	char first[8];
	int64_t port = 1;
	int length = 0;

	if (sscanf(word, "%7[0-9]-%n", first, &length) == 1 && length > 0 &&
	    !value_number(place, first, 1, 65535, &port))
		return false;
	return value_number(place, word + length, port, 65535, &port);
}

bool key_address_families(struct service_reader *reader, const struct place *place,
			  const struct words *words, void *field)
{
	static const struct named families[] = {
		{"AF_UNIX", AF_UNIX},
		{"AF_INET", AF_INET},
		{"AF_INET6", AF_INET6},
		{"AF_NETLINK", AF_NETLINK},
		{"AF_PACKET", AF_PACKET},
		{"AF_VSOCK", AF_VSOCK},
		{"AF_ALG", AF_ALG},
		{"AF_CAN", AF_CAN},
		{"AF_BLUETOOTH", AF_BLUETOOTH},
		{NULL, 0},
	};
	struct cage *cage = &reader->draft->def.cage;

	(void)field;
	for (size_t i = 0; i < words->count; i++) {
		const struct named *found = find_named(families, words->word[i]);
		if (!found || cage->family_count == CAGE_FAMILIES_MAX)
			return place_expected(place, words->word[i],
					      "none, or AF_UNIX, AF_INET, AF_INET6, AF_NETLINK …");
		cage->family[cage->family_count++] = (uint8_t)found->value;
	}
	return true;
}

bool key_namespaces(struct service_reader *reader, const struct place *place,
		    const struct words *words, void *field)
{
	static const struct named kinds[] = {
		{"mount", CLONE_NEWNS},	     {"pid", CLONE_NEWPID},
		{"net", CLONE_NEWNET},	     {"ipc", CLONE_NEWIPC},
		{"uts", CLONE_NEWUTS},	     {"user", CLONE_NEWUSER},
		{"cgroup", CLONE_NEWCGROUP}, {NULL, 0},
	};

	(void)reader;
	return set_bits(place, words, kinds, "none, or mount, pid, net, ipc, uts, user and cgroup",
			field);
}

/* Those of capabilities(7) that mean something here: all that is permitted is ambient anyway. */
bool key_securebits(struct service_reader *reader, const struct place *place,
		    const struct words *words, void *field)
{
	static const struct named bits[] = {
		{"noroot", SECBIT_NOROOT},
		{"noroot-locked", SECBIT_NOROOT_LOCKED},
		{"no-setuid-fixup", SECBIT_NO_SETUID_FIXUP},
		{"no-setuid-fixup-locked", SECBIT_NO_SETUID_FIXUP_LOCKED},
		{"keep-caps", SECBIT_KEEP_CAPS},
		{"keep-caps-locked", SECBIT_KEEP_CAPS_LOCKED},
		{NULL, 0},
	};

	(void)reader;
	return set_bits(place, words, bits,
			"none, or noroot, no-setuid-fixup and keep-caps, each also with -locked",
			field);
}

bool key_capabilities(struct service_reader *reader, const struct place *place,
		      const struct words *words, void *field)
{
	(void)field;
	struct service_def *def = &reader->draft->def;
	if (words->count == 1 && strcmp(words->word[0], "all") == 0) {
		def->all_capabilities = true;
		return true;
	}
	for (size_t i = 0; i < words->count; i++) {
		int capability;
		if (!value_capability(place, words->word[i], &capability))
			return false;
		def->capabilities |= UINT64_C(1) << capability;
	}
	return true;
}

/* Its names are checked where the filter is compiled (src/process/seccomp.c); here only what they
 * are made of. */
bool key_seccomp_word(const struct place *place, const char *word)
{
	const char *name = word + (word[0] == '~');

	name += name[0] == '@';
	const size_t length = strspn(name, ALPHANUMERIC "_-:.*");
	return (length > 0 && !name[length]) ||
	       place_expected(place, word,
			      "a system call, CALL.CONSTANT or @GROUP, perhaps with "
			      ":ERRNO or :log, or *:ERRNO");
}
