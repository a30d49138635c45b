/*
 * In a cluster whose sites all rested at boot, no site could wake: the lock-down had dropped a
 * capability of share@. Whatever a node boots with, it must be able to run any other cluster file.
 */
#include "tests/unit/config_files.h"

#include <linux/capability.h>

#include "src/base/embedded.h"
#include "src/init/lock_down.h"

#define BIT(capability) (UINT64_C(1) << (capability))
#define SSH_KEY "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB"
#define NODES                                                                                    \
	"cluster = demo\nvoters = data php web\nnetwork = wireguard\n" NODE(                     \
		"data", "11", KEY_2) "disk = serial:data\n" NODE("php", "21",                    \
								 KEY_3) NODE("web", "31", KEY_4) \
		NODE("witness", "41", KEY_5) "[address nfs]\naddress = 10.77.0.101/24\nrole = "  \
					     "data\nprefer = data\n"
#define NODE(role, number, key)                                                             \
	"[node " role "]\nrole = " role "\naddress = 10.77.0." number "/24\nkey = " key     \
	"\ntunnel-key = " key "\nendpoint = 192.0.2." number "\ncard = any 192.0.2." number \
	"/24\n"
#define SITE "[site a.example]\naddress = nfs\nuser = 1001\n"

static const char *const roles[] = {"data", "php", "web", "witness"};
static const char *const smallest[] = {
	NODES SITE,
	NODES SITE "suspended = yes\n",
	"idle-stop = 15m\nports = by-user\n" NODES SITE,
};
static const char everything[] =
	"database = db\nmail-relay = smtp.example.org:587\nnameserver = 192.0.2.53\n"
	"syslog = 192.0.2.54\nmetrics-from = 192.0.2.55\nnotify = admin@example.org\n"
	"health-port = 7980\nbackup = rest:https://example.org/\noperator-key = admin " SSH_KEY
	"\n" NODES "[address db]\naddress = 10.77.0.103/24\nrole = data\nprefer = data\n"
	"[address www]\naddress = 10.77.0.100/24\nrole = web\nprefer = web\n" SITE
	"database = yes\ncron = * * * * * php cron.php\npage-cache = 1m\nwarm-up = /\n"
	"quota = 1G\nssh-key = " SSH_KEY "\n"
	"[site b.example]\naddress = nfs\nuser = 1002\nidle-stop = 15m\n";

/* As at boot: no resting site is awake. */
static struct config *compile(const char *role, const char *cluster)
{
	const struct config_source source = {.reader = &cluster_reader,
					     .directory = config_dir,
					     .accounts = config_dir,
					     .profile = role,
					     .node = role,
					     .awake = ""};

	config_file("cluster.conf", cluster);
	config_free(config_good(role, role));
	return config_load(&source, &config_report);
}

static void assert_can_follow(const struct config *boot, const struct config *later)
{
	for (size_t i = 0; i < later->service_count; i++) {
		const struct service_def *def = &later->service[i];
		if (strncmp(def->name, "module@", strlen("module@")) == 0
			    ? config_find(boot, def->name) < 0
			    : (def->capabilities & ~lock_down_capabilities(boot)) != 0)
			fail_msg("%s cannot start %s after this:\n%s", boot->profile, def->name,
				 boot->cluster_text);
	}
}

static void test_each_role_can_start_everything_after_the_smallest_boot(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(roles) / sizeof(*roles); i++) {
		struct config *later = compile(roles[i], everything);
		for (size_t k = 0; k < sizeof(smallest) / sizeof(*smallest); k++) {
			struct config *boot = compile(roles[i], smallest[k]);
			assert_can_follow(boot, later);
			assert_false(lock_down_capabilities(boot) &
				     (BIT(CAP_SYS_MODULE) | BIT(CAP_SYS_RAWIO)));
			config_free(boot);
		}
		config_free(later);
	}
}

/* So that the test above knows of a new feature. */
static void test_everything_has_each_service_that_needs_a_module(void **state)
{
	struct config *config[sizeof(roles) / sizeof(*roles)];
	const size_t count = sizeof(roles) / sizeof(*roles);

	(void)state;
	for (size_t i = 0; i < count; i++)
		config[i] = compile(roles[i], everything);
	for (size_t n = 0; n < embedded_file_count; n++) {
		const struct embedded_file *file = &embedded_files[n];
		bool used = false;
		for (size_t i = 0; i < count; i++)
			for (size_t k = 0; k < config[i]->service_count; k++)
				used |= strcmp(config[i]->service[k].file, file->shown) == 0;
		if (!used && strstr(file->name, ".service") && strstr(file->text, "module@"))
			fail_msg("no key of everything[] turns on %s", file->name);
	}
	for (size_t i = 0; i < count; i++)
		config_free(config[i]);
}

static void test_a_new_service_file_that_needs_more_asks_for_a_reboot(void **state)
{
	static struct supervisor sv = {.locked_down = true};
	char text[160];

	(void)state;
	config_file("profiles/php.profile", "lock-down = yes\nservices = log\n");
	config_file("services/broken.service", "capabilities = \"\n");
	struct config *boot = compile("php", NODES SITE);
	sv.dropped_capabilities = ~lock_down_capabilities(boot);
	assert_string_equal(lock_down_obstacle(&sv, boot, text, sizeof(text)), "");

	config_file("services/own@.service",
		    "start = /bin/true\nCapabilities = net_raw, ipc_lock\n");
	struct config *later = compile("php", NODES SITE);
	assert_string_equal(lock_down_obstacle(&sv, later, text, sizeof(text)),
			    "a reboot is needed before a service can have ipc_lock");
	config_free(later);

	config_file("profiles/php.profile", "lock-down = yes\nservices = module@absent\n");
	later = compile("php", NODES SITE);
	assert_string_equal(lock_down_obstacle(&sv, later, text, sizeof(text)),
			    "a reboot is needed to load the kernel module absent");
	config_free(later);
	config_free(boot);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_each_role_can_start_everything_after_the_smallest_boot),
		cmocka_unit_test(test_everything_has_each_service_that_needs_a_module),
		cmocka_unit_test(test_a_new_service_file_that_needs_more_asks_for_a_reboot),
	};

	return cmocka_run_group_tests(tests, config_files_begin, config_files_end);
}
