/* What a reload compares: when two descriptions of a service ask for the same process, when two
 * cluster files say the same, and whether the files are those that were loaded. */
#include "tests/unit/config_files.h"

#include "src/clusterfile/reader.h"

static uint8_t digest[3][DIGEST_BYTES]; /* of the service before: digest, live; of the files */

/* Which of these a file's text changes: bits 1, 2, 4. */
static unsigned changes(const char *text)
{
	unsigned changed = 0;

	config_file("services/a.service", text);
	struct config *config = config_good("t", NULL);
	const struct service_def *def = config_service(config, "a");
	const uint8_t *now[] = {def->digest, def->live, config->sources};
	for (unsigned i = 0; i < 3; i++) {
		changed |= memcmp(digest[i], now[i], DIGEST_BYTES) != 0 ? 1u << i : 0;
		memcpy(digest[i], now[i], DIGEST_BYTES);
	}
	config_free(config);
	return changed;
}

#define SSH_KEY "AAAAC3NzaC1lZDI1NTE5AAAAIPJ4rGPwU4yMI2LzcJV4S4jZWU+UqUG1jYGYmXkfGG"

static void what_a_process_need_not_know(void **state)
{
	(void)state;
	config_file("profiles/t.profile", "services = a b\n");
	config_file("services/b.service", "start = /bin/b\n");
	config_file("services/a/x.in", "one\n");
	changes("start = /bin/x 1\n");
	assert_int_equal(changes("start = /bin/x 1\n"), 0);
	assert_int_equal(changes("# a word\nstart  =  /bin/x   1\n"), 4);
	assert_int_equal(changes("start = /bin/x 2\n"), 1 | 4);
	assert_int_equal(changes("start = /bin/x \"2\"\n"), 4);
	/* Words have ends. */
	changes("start = /bin/x 1 2\n");
	assert_int_equal(changes("start = /bin/x \"1 2\"\n"), 1 | 4);
	static const char *const live[] = {
		"requires = b\n",
		"wants = b\n",
		"after = b\n",
		"conflicts = b\n",
		"when-lost = keep\n",
		"when = path /tmp/x\n",
		"first = yes\n",
		"start-timeout = 1s\n",
		"stop-timeout = 1s\n",
		"stop-signal = INT\n",
		"restart = never\n",
		"restart-delay = 1ms\n",
		"healthy-after = 1s\n",
		"success-exit = 3\n",
		"description = x\n",
		"reload-signal = HUP\n",
		"check = tcp 127.0.0.1:1\n",
		"restart-limit = 3 1m\n",
		"reads-cluster = yes\n",
		"reads-cluster = shares times:later\n",
		"live-template = x.in -> /run/x\n",
		"control = all\n",
	};
	for (size_t i = 0; i < sizeof(live) / sizeof(live[0]); i++) {
		char text[128];
		changes("start = /bin/x\n");
		snprintf(text, sizeof(text), "start = /bin/x\n%s", live[i]);
		unsigned got = changes(text);
		if (got != (2 | 4))
			fail_msg("%s changes %u", live[i], got);
	}
	static const char *const own[] = {
		"user = anna\n",
		"nice = 3\n",
		"listen = tcp 127.0.0.1:1\n",
		"environment = A=1\n",
		"ready = notify\n",
		"root = empty\n",
		"seccomp = @start\n",
		"memory-max = 1M\n",
		"limit-core = 0\n",
		"umask = 077\n",
		"template = x.in -> /run/x\n",
	};
	for (size_t i = 0; i < sizeof(own) / sizeof(own[0]); i++) {
		char text[128];
		changes("start = /bin/x\n");
		snprintf(text, sizeof(text), "start = /bin/x\n%s", own[i]);
		unsigned got = changes(text);
		if (got != (1 | 4))
			fail_msg("%s changes %u", own[i], got);
	}
	/* What a template file says is part of it. */
	const char *with_template = "start = /bin/x\ntemplate = x.in -> /run/x\n";
	changes(with_template);
	config_file("services/a/x.in", "two\n");
	assert_int_equal(changes(with_template), 1);
	/* But for one that changes under it; likewise a list of ports. */
	const char *with_live = "start = /bin/x\nlive-template = x.in -> /run/x\n";
	changes(with_live);
	config_file("services/a/x.in", "three\n");
	assert_int_equal(changes(with_live), 2);
	changes("start = /bin/x\n");
	assert_int_equal(changes("start = /bin/x\ntcp-connect = 80\n"), 1 | 2 | 4);
	assert_int_equal(changes("start = /bin/x\ntcp-connect = 80 81\n"), 2 | 4);
}

static void a_pool_of_another_size(void **state)
{
	(void)state;
	config_file("profiles/t.profile", "services = p\n");
	config_file("services/p.service", "start = /bin/x\ninstances = 2\n");
	struct pool_size size[] = {{"other", 9}, {"p", 3}};
	struct config_source source = {.reader = &cluster_reader,
				       .directory = config_dir,
				       .profile = "t",
				       .accounts = config_dir,
				       .pool_size = size,
				       .pool_size_count = 2};
	struct config *plain = config_good("t", NULL),
		      *sized = config_load(&source, &config_report);
	assert_non_null(sized);
	assert_int_equal(plain->service_count, 3);
	assert_int_equal(sized->service_count, 4);
	assert_int_equal(config_service(sized, "p")->wants_count, 3);
	/* The files are the same, and so is who was there before. */
	assert_memory_equal(plain->sources, sized->sources, DIGEST_BYTES);
	assert_memory_equal(config_service(plain, "p:2")->digest,
			    config_service(sized, "p:2")->digest, DIGEST_BYTES);
	assert_memory_equal(config_service(plain, "p:2")->live, config_service(sized, "p:2")->live,
			    DIGEST_BYTES);
	config_free(plain);
	config_file("services/p.service", "start = /bin/x\ninstances = 4\n");
	plain = config_good("t", NULL);
	assert_memory_equal(config_service(plain, "p:2")->live, config_service(sized, "p:2")->live,
			    DIGEST_BYTES);
	config_free(plain);
	/* It is no pool by its file: no size makes it one. */
	config_file("services/p.service", "start = /bin/x\n");
	config_free(sized);
	sized = config_load(&source, &config_report);
	assert_non_null(sized);
	assert_int_equal(sized->service_count, 1);
	config_free(sized);
}

/* As the one before, which is in memory still, so that no address of it comes again. */
static struct config *before;

static bool same_cluster(const char *text)
{
	config_file("cluster.conf", text);
	struct config *config = config_good(NULL, "web1");
	bool same =
		before && memcmp(before->cluster_digest, config->cluster_digest, DIGEST_BYTES) == 0;
	if (before)
		config_free(before);
	before = config;
	return same;
}

/* --- what a change of the cluster file does to the services as they are shipped */

#define LIST_BYTES 8192
#define SITE	   "[share c.example]\naddress = nfs-a\nuser = 1003\n"

static void list(char text[LIST_BYTES], char sign, const char *name)
{
	const size_t used = strlen(text);

	snprintf(text + used, LIST_BYTES - used, "%s%c%s", used ? " " : "", sign, name);
}

/* "+NAME": it is new, "-NAME": gone, "~NAME": another process. */
static const char *difference(const struct config *old, const struct config *new)
{
	static char text[LIST_BYTES];

	text[0] = '\0';
	for (size_t i = 0; i < new->service_count; i++) {
		const struct service_def *def = &new->service[i];
		const int at = config_find(old, def->name);
		if (at < 0)
			list(text, '+', def->name);
		else if (memcmp(def->digest, old->service[at].digest, DIGEST_BYTES) != 0)
			list(text, '~', def->name);
	}
	for (size_t i = 0; i < old->service_count; i++)
		if (config_find(new, old->service[i].name) < 0)
			list(text, '-', old->service[i].name);
	return text;
}

static struct config *with_site(const char *node, const char *top, const char *site)
{
	static const char *const roles[] = {"data", "php", "web"};
	char text[16384];
	size_t role = 0;

	while (strncmp(roles[role], node, strlen(roles[role])) != 0)
		role++;
	snprintf(text, sizeof(text), "%s%s%s", top, CLUSTER_CONF, site);
	config_file("cluster.conf", text);
	return config_good(roles[role], node);
}

/* What a data, a php and a web node do when the cluster file changes: each has its top and a site.
 */
static void expect_on_each(const char *about, const char *const expected[3],
			   const char *const was[2], const char *const is[2])
{
	static const char *const node[] = {"data1", "php1", "web1"};

	for (size_t i = 0; i < 3; i++) {
		struct config *old = with_site(node[i], was[0], was[1]),
			      *new = with_site(node[i], is[0], is[1]);
		const char *got = difference(old, new);
		if (strcmp(got, expected[i]) != 0)
			fail_msg("%s on %s: found \"%s\", expected \"%s\"", about, node[i], got,
				 expected[i]);
		config_free(old);
		config_free(new);
	}
}

static void a_site_is_nobody_elses_business(void **state)
{
	static const struct {
		const char *top, *before, *after; /* lines of the file, and of the section */
		const char *data, *php, *web;
	} row[] = {
		{"", "", SITE, "+share-owner@c.example",
		 "+share@c.example +php-cgi@c.example +command@c.example",
		 "+share@c.example +access-log@c.example"},
		{"", SITE, "", "-share-owner@c.example",
		 "-share@c.example -php-cgi@c.example -command@c.example",
		 "-share@c.example -access-log@c.example"},
		{"", SITE, SITE "names = d.example\n", "", "", ""},
		{"", SITE, SITE "redirect = /a /b\nredirect = e.example c.example\n", "", "", ""},
		{"", SITE,
		 SITE "rewrite = front-controller\nroot = /public\nclosed = /x\nno-php = /y\n"
		      "cache = 1h\nhttps = redirect\nhsts = 30\nheader = X-A: b\n",
		 "", "", ""},
		{"", SITE, SITE "balance = sticky\n", "", "~share@c.example ~php-cgi@c.example",
		 "~share@c.example"},
		{"", SITE, SITE "password = /a /.b\n", "", "", "+passwords"},
		{"", SITE, SITE "upload = 1G\n", "", "~php-cgi@c.example", ""},
		{"", SITE, SITE "memory = 1G\n", "", "~php-cgi@c.example ~command@c.example", ""},
		{"", SITE, SITE "workers = 3\n", "", "~php-cgi@c.example", ""},
		{"", SITE, SITE "php = date.timezone=UTC\n", "",
		 "~php-cgi@c.example ~command@c.example", ""},
		{"", SITE, SITE "cron = @daily php x.php\n", "", "+cron@c.example", ""},
		{"", SITE, SITE "warm-up = / /a.php\n", "",
		 "+warm-up@c.example +keep-warm@c.example", ""},
		{"", SITE, SITE "port = 2345\n", "", "~php-cgi@c.example", "~access-log@c.example"},
		{"", "[share c.example]\naddress = nfs-a\nuser = 1004\n", SITE,
		 "~share-owner@c.example", "~php-cgi@c.example ~command@c.example", ""},
		{"", "[share c.example]\naddress = nfs-b\nuser = 1003\n", SITE, "",
		 "~share@c.example", "~share@c.example"},
		{"mail-relay = mail.example:25\n", SITE, SITE "mail = none\n", "",
		 "~php-cgi@c.example ~command@c.example", ""},
	};
	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		char about[32];
		snprintf(about, sizeof(about), "row %zu", i);
		expect_on_each(about, (const char *const[]){row[i].data, row[i].php, row[i].web},
			       (const char *const[]){row[i].top, row[i].before},
			       (const char *const[]){row[i].top, row[i].after});
	}
}

/* Each site has fewer workers then, unless the machine is a very large one: when it starts next. */
static void many_sites_restart_nobody(void **state)
{
	char sites[8192] = "";
	(void)state;

	for (int i = 0; i < 60; i++) {
		const size_t used = strlen(sites);
		snprintf(sites + used, sizeof(sites) - used,
			 "[share s%d.example]\naddress = nfs-a\nport = %d\n", i, 5000 + i);
	}
	struct config *old = with_site("php1", "", ""), *new = with_site("php1", "", sites);
	assert_null(strchr(difference(old, new), '~'));
	config_free(old);
	config_free(new);
}

/* What the whole cluster shares, and can be changed while it runs. */
static void settings_restart_whom_they_are_about(void **state)
{
	static const struct {
		const char *top, *data, *php, *web;
	} row[] = {
		{"nameserver = 192.0.2.1\n", "+nameserver@192.0.2.1", "+nameserver@192.0.2.1", ""},
		{"timeserver = 192.0.2.1\n", "~clock-server", "~clock", "~clock"},
		{"mail-relay = mail.example:25\n", "+mail",
		 "~php-cgi@a.example ~php-cgi@b.example ~command@a.example ~command@b.example", ""},
		{"acme = https://acme.example/dir\n", "~certificates", "", ""},
		{"trusted-proxy = 192.0.2.1\n", "", "", ""},
		{"balance = sticky\n", "",
		 "~share@a.example ~share@b.example ~php-cgi@a.example ~php-cgi@b.example",
		 "~share@a.example ~share@b.example"},
	};
	(void)state;
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		expect_on_each(
			row[i].top, (const char *const[]){row[i].data, row[i].php, row[i].web},
			(const char *const[]){"", ""}, (const char *const[]){row[i].top, ""});
	}
}

static void what_the_cluster_file_says(void **state)
{
	(void)state;
	same_cluster(CLUSTER_CONF);
	assert_true(same_cluster(CLUSTER_CONF));
	assert_true(same_cluster("# a word to people\n\n" CLUSTER_CONF));
	static const char *const more[] = {
		"[share c.example]\naddress = nfs-a\n",
		"[share c.example]\naddress = nfs-b\n",
		"[share c.example]\naddress = nfs-b\nseed = /a\n",
		"[share c.example]\naddress = nfs-b\nseed = /b\n",
		"[share c.example]\naddress = nfs-b\ncron = @daily php a\n",
		"[share c.example]\naddress = nfs-b\ncron = @daily php b\n",
		"[share c.example]\naddress = nfs-b\nssh-key = ssh-ed25519 " SSH_KEY "zN\n",
		"[share c.example]\naddress = nfs-b\nssh-key = ssh-ed25519 " SSH_KEY "zM\n",
		"[address x]\naddress = 10.77.0.103/24\nrole = data\nprefer = data1\n",
		"[address x]\naddress = 10.77.0.103/24\nrole = data\nprefer = data2\n",
		"[address x]\naddress = 10.77.0.104/24\nrole = data\nprefer = data2\n",
		"[node php3]\nrole = php\naddress = 10.77.0.23/24\nkey = none\ncache = serial:a\n",
		"[node php3]\nrole = php\naddress = 10.77.0.23/24\nkey = none\ncache = serial:b\n",
	};
	for (size_t i = 0; i < sizeof(more) / sizeof(more[0]); i++) {
		char text[4096];
		snprintf(text, sizeof(text), "%s%s", CLUSTER_CONF, more[i]);
		if (same_cluster(text))
			fail_msg("no change: %s", more[i]);
		assert_true(same_cluster(text));
	}
	assert_false(
		same_cluster("nameserver = 9.9.9.9\ntrusted-proxy = 192.0.2.1\n" CLUSTER_CONF));
	assert_true(same_cluster(
		"# They know it.\nnameserver = 9.9.9.9\ntrusted-proxy = 192.0.2.1\n" CLUSTER_CONF));
	assert_false(
		same_cluster("nameserver = 9.9.9.8\ntrusted-proxy = 192.0.2.1\n" CLUSTER_CONF));
	config_free(before);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(what_a_process_need_not_know, config_files_begin,
						config_files_end),
		cmocka_unit_test_setup_teardown(a_pool_of_another_size, config_files_begin,
						config_files_end),
		cmocka_unit_test_setup_teardown(a_site_is_nobody_elses_business, config_files_begin,
						config_files_end),
		cmocka_unit_test_setup_teardown(many_sites_restart_nobody, config_files_begin,
						config_files_end),
		cmocka_unit_test_setup_teardown(settings_restart_whom_they_are_about,
						config_files_begin, config_files_end),
		cmocka_unit_test_setup_teardown(what_the_cluster_file_says, config_files_begin,
						config_files_end),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
