/*
 * Worker `@screen`: shows who this node is and how it is, for an operator who cannot reach it. The
 * text stays at the top of the screen. The serial port gets it when it changes.
 */
#include <arpa/inet.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <poll.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "services/operation/machine/feature.h"
#include "services/operation/operator/feature.h"
#include "src/base/log.h"
#include "src/cli/client.h"
#include "src/worker/worker.h"

#define LOOK_MS	   5000
#define CALM_MS	   60000 /* process 1 may have thousands of services to list */
#define LINE_BYTES 80
/* Saves the cursor, scrolls only from the fifth line on, and returns to the cursor. */
#define AT_THE_TOP "\0337\033[5r\033[H\033[7m%s\033[K\r\n%s\033[K\r\n%s\033[K\033[m\r\n\033[K\0338"

struct shown {
	char state[LINE_BYTES], addresses[LINE_BYTES], host_key[LINE_BYTES];
};

struct services {
	char first[SERVICE_NAME_BYTES], failed[SERVICE_NAME_BYTES];
};

static void hear(void *owner, const struct control_record *record)
{
	struct services *services = owner;

	if (record->type != CONTROL_SERVICE_RECORD)
		return;
	const char *state = record->service.state;
	if (strcmp(state, "failed") == 0 || strcmp(state, "backoff") == 0)
		snprintf(services->failed, SERVICE_NAME_BYTES, "%s", record->service.name);
	if (strcmp(state, "starting") == 0 && !*services->first)
		snprintf(services->first, SERVICE_NAME_BYTES, "%s", record->service.name);
}

static void describe_state(const char *node, char text[LINE_BYTES])
{
	struct services services = {0};
	const bool heard = client_ask(getenv("SUPERVISOR_RUN"),
				      &(struct control_request){.verb = CONTROL_STATUS}, LOOK_MS,
				      hear, &services);

	if (heard && *services.failed)
		snprintf(text, LINE_BYTES, "%.30s: %.30s has failed", node, services.failed);
	else if (heard && *services.first)
		snprintf(text, LINE_BYTES, "%.30s: waits for %.30s", node, services.first);
	else
		snprintf(text, LINE_BYTES, "%.30s: %s", node, heard ? "running" : "busy");
}

static void describe_addresses(char text[LINE_BYTES])
{
	char address[NI_MAXHOST];
	struct ifaddrs *all = NULL;
	size_t used = (size_t)snprintf(text, LINE_BYTES, "addresses:");

	if (getifaddrs(&all) < 0)
		return;
	for (const struct ifaddrs *one = all; one; one = one->ifa_next)
		if (one->ifa_addr && strncmp(one->ifa_name, "card", 4) == 0 &&
		    getnameinfo(one->ifa_addr, sizeof(struct sockaddr_in6), address,
				sizeof(address), NULL, 0, NI_NUMERICHOST) == 0 &&
		    strncmp(address, "fe80:", 5) != 0 && used + 1 + strlen(address) < LINE_BYTES)
			used += (size_t)snprintf(text + used, LINE_BYTES - used, " %s", address);
	freeifaddrs(all);
}

/* As ssh-keygen -l prints it. */
static void describe_host_key(const uint8_t secret_key[KEY_BYTES], char text[LINE_BYTES])
{
	uint8_t blob[HOST_KEY_TEXT_BYTES], hash[crypto_hash_sha256_BYTES];
	char key[HOST_KEY_TEXT_BYTES], digest[LINE_BYTES / 5 * 3];
	const char *base64 = strchr(operator_host_key(secret_key, key), ' ') + 1;
	size_t bytes = 0;

	if (sodium_base642bin(blob, sizeof(blob), base64, strlen(base64), NULL, &bytes, NULL,
			      sodium_base64_VARIANT_ORIGINAL) != 0)
		fatalx("the host key is not in base64");
	crypto_hash_sha256(hash, blob, bytes);
	snprintf(text, LINE_BYTES, "host key: SHA256:%s",
		 sodium_bin2base64(digest, sizeof(digest), hash, sizeof(hash),
				   sodium_base64_VARIANT_ORIGINAL_NO_PADDING));
}

int screen_worker(int argc, char **argv)
{
	struct shown now = {0}, before = {0};
	struct node_identity identity;
	const int screen = open("/dev/tty1", O_WRONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
	const int serial = open("/dev/ttyS0", O_WRONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);

	(void)argc;
	(void)argv;
	if (sodium_init() < 0)
		fatalx("cannot start libsodium");
	worker_load_identity(&identity);
	describe_host_key(identity.secret_key, now.host_key);
	explicit_bzero(identity.secret_key, sizeof(identity.secret_key));
	for (int wait_ms = 0;; poll(NULL, 0, wait_ms)) {
		describe_state(identity.name, now.state);
		describe_addresses(now.addresses);
		/* Each time: the kernel clears the screen when it finds a better driver for it. */
		dprintf(screen, AT_THE_TOP, now.state, now.addresses, now.host_key);
		const bool changed = strcmp(now.state, before.state) != 0 ||
				     strcmp(now.addresses, before.addresses) != 0;
		wait_ms = changed ? LOOK_MS : MIN(2 * wait_ms, CALM_MS);
		if (changed)
			dprintf(serial, "%s; %s; %s\n", now.state, now.addresses, now.host_key);
		before = now;
	}
}
