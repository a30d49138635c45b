/* Whole configurations: profiles, dependencies, pools, templates, variables, who this node is, what
 * overrides what. */
#include "tests/unit/config_files.h"

#include "src/clusterfile/reader.h"
#include "src/compile/check.h"
#include "src/base/embedded.h"
#include "services/php/php-cgi/workers.h"
#include "src/site/site.h"

static void clear(void)
{
	char command[160];
	snprintf(command, sizeof(command), "rm -rf '%s'/*", config_dir);
	assert_int_equal(system(command), 0);
}

static int begin_empty(void **state)
{
	(void)state;
	clear();
	return 0;
}

static void order_follows_what_is_needed(void **state)
{
	(void)state;
	config_file("profiles/t.profile",
		    "description = a test\nboot-modules = virtio_net virtio-rng\nwatchdog = 30s\n"
		    "shutdown-timeout = 2m\n"
		    "lock-down = yes\n"
		    "sysctl = fs.leases-enable=0 \"net.ipv4.ip_local_port_range=1024 65000\"\n"
		    "services = top\nservices = late\n");
	config_file("services/top.service", "kind = group\nrequires = b\nwants = c\n");
	config_file("services/late.service", "start = /bin/x\nafter = top unused\n");
	config_file("services/b.service", "start = /bin/x\nrequires = a a\n");
	config_file("services/c.service", "start = /bin/x\nrequires = a\n");
	config_file("services/a.service", "start = /bin/x\n");
	config_file("services/unused.service", "start = /bin/x\n");
	struct config *config = config_good("t", NULL);
	assert_string_equal(config->profile, "t");
	assert_int_equal(config->boot_modules.count, 2);
	assert_string_equal(config->boot_modules.word[1], "virtio-rng");
	assert_string_equal(config->watchdog.device, "/dev/watchdog0");
	assert_int_equal(config->watchdog.timeout_ms, 30000);
	assert_int_equal(config->shutdown_timeout_ms, 120000);
	assert_true(config->lock_down);
	assert_int_equal(config->sysctl_count, 2);
	assert_string_equal(config->sysctl[0].name, "fs.leases-enable");
	assert_string_equal(config->sysctl[0].value, "0");
	assert_string_equal(config->sysctl[1].value, "1024 65000");
	assert_int_equal(config->service_count, 5);
	for (size_t i = 0; i < config->service_count; i++) {
		const struct service_def *def = &config->service[i];
		for (size_t j = 0; j < def->requires_count; j++)
			assert_in_range(def->requires[j], 0, i - 1);
		for (size_t j = 0; j < def->wants_count; j++)
			assert_in_range(def->wants[j], 0, i - 1);
		for (size_t j = 0; j < def->after_count; j++)
			assert_in_range(def->after[j], 0, i - 1);
	}
	assert_int_equal(config_service(config, "b")->requires_count, 1);
	assert_int_equal(config_service(config, "late")->after_count, 1);
	assert_int_equal(config_find(config, "unused"), -1);
	config_free(config);
}

/* Whichever of the two says so; through others and through a pool. */
static void nothing_requires_what_excludes_it(void **state)
{
	(void)state;
	config_file("profiles/t.profile", "services = x\n");
	config_file("services/x.service", "start = /bin/x\nrequires = pool\nconflicts = b\n");
	config_file("services/pool.service", "start = /bin/x\ninstances = 2\nrequires = a\n");
	config_file("services/a.service", "start = /bin/x\nrequires = b\n");
	config_file("services/b.service", "start = /bin/x\n");
	config_refused(__LINE__, config_try("t", NULL),
		       "services/x.service:3: conflicts: found b, which x requires, directly or "
		       "not");
	config_file("services/x.service", "start = /bin/x\nrequires = pool\n");
	config_file("services/b.service", "start = /bin/x\nconflicts = x\n");
	config_refused(__LINE__, config_try("t", NULL),
		       "services/x.service: conflicts: found b, which x requires, directly or not");
}

static void cycles_show_their_path(void **state)
{
	(void)state;
	config_file("profiles/t.profile", "services = x\n");
	config_file("services/x.service", "start = /bin/x\nrequires = a\n");
	config_file("services/a.service", "start = /bin/x\nrequires = b\n");
	config_file("services/b.service", "start = /bin/x\n\nwants = c\n");
	config_file("services/c.service", "start = /bin/x\n\n\nafter = a\n");
	config_refused(__LINE__, config_try("t", NULL),
		       "services/c.service:4: found the cycle a -> b -> c -> a, expected services "
		       "that can start one after "
		       "another");
	assert_int_equal(config_report.count, 1);
}

static void a_long_cycle_fits_its_message(void **state)
{
	(void)state;
	config_file("profiles/t.profile", "services = n-with-a-rather-long-name-00\n");
	for (int i = 0; i < 30; i++) {
		char name[80], text[80];
		snprintf(name, sizeof(name), "services/n-with-a-rather-long-name-%02d.service", i);
		snprintf(text, sizeof(text),
			 "start = /bin/x\nrequires = n-with-a-rather-long-name-%02d\n",
			 (i + 1) % 30);
		config_file(name, text);
	}
	assert_null(config_try("t", NULL));
	assert_non_null(strstr(config_finding(0), "-> … -> n-with-a-rather-long-name-00,"));
}

static void who_needs_what_is_missing(void **state)
{
	(void)state;
	config_file("profiles/t.profile", "services = x\n");
	config_file("services/x.service", "start = /bin/x\nrequires = network0\n");
	config_file("services/network1.service", "start = /bin/x\n");
	config_refused(__LINE__, config_try("t", NULL),
		       "services/x.service:2: requires: found \"network0\", expected a service: "
		       "there is no "
		       "network0.service, did you mean \"network1\"?");
	config_file("profiles/t.profile", "services = y\n");
	config_refused(__LINE__, config_try("t", NULL),
		       "profiles/t.profile:1: services: found \"y\", expected a service: there is "
		       "no y.service");
	/* A template needs an instance, and only a template has any. */
	config_file("services/y@.service", "start = /bin/x\n");
	config_refused(__LINE__, config_try("t", NULL),
		       "profiles/t.profile:1: services: found \"y\", expected a service: there is "
		       "no y.service");
	config_file("profiles/t.profile", "services = network1@a\n");
	config_refused(__LINE__, config_try("t", NULL),
		       "profiles/t.profile:1: services: found \"network1@a\", expected a service: "
		       "there is no "
		       "network1@.service, did you mean \"network1\"?");
}

static void a_pool_has_members(void **state)
{
	(void)state;
	config_file("profiles/t.profile", "services = user\n");
	config_file("services/user.service", "start = /bin/x\nrequires = workers more@x\n");
	config_file("services/base.service", "start = /bin/x\n");
	config_file("services/workers.service", "description = worker %i\nstart = /bin/w "
						"%i\ninstances = 3\nrequires = base\nnice = 3\n");
	config_file("services/more@.service", "start = /bin/w %i\ninstances = 1\n");
	struct config *config = config_good("t", NULL);
	assert_int_equal(config->service_count, 8);
	int at = config_find(config, "workers");
	const struct service_def *pool = &config->service[at];
	assert_int_equal(pool->kind, SERVICE_POOL);
	assert_int_equal(pool->wants_count, 3);
	assert_int_equal(pool->requires_count, 0);
	assert_int_equal(pool->pool, -1);
	for (size_t i = 0; i < 3; i++) {
		const struct service_def *member = &config->service[pool->wants[i]];
		char name[32];
		snprintf(name, sizeof(name), "workers:%zu", i + 1);
		assert_string_equal(member->name, name);
		assert_string_equal(member->instance, name + 8);
		assert_string_equal(member->start.argv.word[1], name + 8);
		assert_int_equal(member->pool, at);
		assert_int_equal(member->kind, SERVICE_DAEMON);
		assert_int_equal(member->nice, 3);
		assert_int_equal(member->requires_count, 1);
	}
	const struct service_def *user = config_service(config, "user");
	assert_int_equal(user->requires[0], at);
	assert_int_equal(config_service(config, "more@x")->kind, SERVICE_POOL);
	assert_string_equal(config_service(config, "more@x:1")->start.argv.word[1], "x");
	assert_string_equal(config_service(config, "more@x:1")->instance, "x");
	config_free(config);
}

static void variables_word_by_word(void **state)
{
	(void)state;
	static const char *const expected[] = {"/bin/x",
					       "data2",
					       "data",
					       "10.77.0.12",
					       "data1",
					       "10.77.0.11",
					       "demo:7946",
					       "serial:data",
					       "10.77.0.102",
					       "a.example",
					       "a.example+b.example",
					       "n=web1",
					       "n=web2",
					       "10.77.0.21:9000",
					       "10.77.0.22:9000",
					       "nfs-a of nfs-a",
					       "nfs-b of nfs-b"};
	config_file("cluster.conf", CLUSTER_CONF);
	config_file("profiles/t.profile", "services = s share@%{shares} nfsd@%{leases.data}\n");
	config_file("services/s.service", "start = /bin/x %{node} %{role} %{address} %{peer} "
					  "%{peer.address} %{cluster}:%{gossip-port} %{disk}"
					  " %{address.nfs-b} %{default-share} %{shares:+} "
					  "n=%{nodes.web} %{addresses.php}:9000"
					  " \"%{leases.data} of %{leases.data}\"\n");
	config_file("services/share@.service", "start = @share %i %{share.address}\n");
	config_file("services/nfsd@.service", "start = @nfsd %i\nwhen = lease %i\n");
	struct config *config = config_good("t", "data2");
	const struct words *argv = &config_service(config, "s")->start.argv;
	assert_int_equal(argv->count, sizeof(expected) / sizeof(expected[0]));
	for (size_t i = 0; i < argv->count; i++)
		assert_string_equal(argv->word[i], expected[i]);
	argv = &config_service(config, "share@b.example")->start.argv;
	assert_string_equal(argv->word[1], "b.example");
	assert_string_equal(argv->word[2], "10.77.0.102");
	assert_string_equal(config_service(config, "share@b.example")->instance, "b.example");
	assert_string_equal(config_service(config, "nfsd@nfs-a")->condition[0].argument, "nfs-a");
	config_free(config);
}

/* What a site's own workers are made of: nobody else's user, port or programs. */
static void each_share_has_its_own(void **state)
{
	(void)state;
	char text[4096], port[8];
	snprintf(text, sizeof(text),
		 "%suser = 1002\nport = 9002\nprograms = /usr/bin/convert /bin/sh\n", CLUSTER_CONF);
	config_file("cluster.conf", text);
	config_file("profiles/t.profile", "services = s@%{shares} all\n");
	config_file("services/s@.service", "start = /bin/x %{share.user}:%{share.port} "
					   "%{share.seccomp} %{share.programs}\n"
					   "user = %{share.user}\nseccomp = %{share.seccomp}\n");
	config_file("services/all.service", "start = /bin/x %{ports}\n");
	struct config *config = config_good("t", "php1");
	const struct service_def *a = config_service(config, "s@a.example");
	const struct service_def *b = config_service(config, "s@b.example");
	snprintf(port, sizeof(port), "%u", cluster_share_port("a.example"));
	assert_int_equal(a->start.argv.count, 3);
	assert_memory_equal(a->start.argv.word[1], "800:", 4);
	assert_string_equal(a->start.argv.word[1] + 4, port);
	assert_string_equal(a->start.argv.word[2], "@php");
	assert_int_equal(a->uid, 800);
	assert_int_equal(b->start.argv.count, 5);
	assert_string_equal(b->start.argv.word[1], "1002:9002");
	assert_string_equal(b->start.argv.word[2], "@php-exec");
	assert_string_equal(b->start.argv.word[4], "/bin/sh");
	assert_int_equal(b->uid, 1002);
	assert_string_equal(config_service(config, "all")->start.argv.word[1], port);
	assert_string_equal(config_service(config, "all")->start.argv.word[2], "9002");
	config_free(config);
}

/* In the units and forms that PHP and the web server want. */
static void what_a_site_needs_as_words(void **state)
{
	(void)state;
	char text[4096];
	snprintf(text, sizeof(text),
		 "%sworkers = 6\nmemory = 256M\nupload = 2G\nnames = shop.example *.shop.example\n"
		 "php = precision=1 \"user_agent=x y\"\n",
		 CLUSTER_CONF);
	config_file("cluster.conf", text);
	config_file("profiles/t.profile", "services = s@%{shares}\n");
	config_file("services/s@.service",
		    "start = /bin/x %{share.workers} %{share.memory} %{share.upload} "
		    "%{share.post}/%{share.post-kib} [%{share.names:,}] -d%{share.php}\n");
	struct config *config = config_good("t", "php1");
	const struct words *a = &config_service(config, "s@a.example")->start.argv;
	const struct words *b = &config_service(config, "s@b.example")->start.argv;
	const char *const of_a[] = {"/bin/x",	a->word[1],	  "134217728",
				    "67108864", "68157440/66560", "[a.example,www.a.example]"};
	static const char *const of_b[] = {"/bin/x",
					   "6",
					   "268435456",
					   "2147483648",
					   "2148532224/2098176",
					   "[b.example,www.b.example,shop.example]",
					   "-dprecision=1",
					   "-duser_agent=x y"};
	assert_int_equal(a->count, 6);
	/* As many as suit the machine. */
	assert_in_range(atoi(a->word[1]), WORKERS_MIN, WORKERS_MAX);
	for (size_t i = 0; i < a->count; i++)
		assert_string_equal(a->word[i], of_a[i]);
	assert_int_equal(b->count, 8);
	for (size_t i = 0; i < b->count; i++)
		assert_string_equal(b->word[i], of_b[i]);
	config_free(config);
}

/* The web server has a block for each site, with a line in it for each PHP node. */
static void a_block_of_a_template_file_for_each_element(void **state)
{
	(void)state;
	char text[4096], expected[256];
	snprintf(text, sizeof(text), "%sport = 9002\n", CLUSTER_CONF);
	config_file("cluster.conf", text);
	config_file("profiles/t.profile", "services = s\n");
	config_file("services/s.service", "start = /bin/x\ntemplate = t.in -> /run/t\n");
	config_file("services/s/t.in",
		    "first\n%{each default-share}\n[%i]\n%{end}\n"
		    "\t%{each shares} \n%i {\n%{addresses.php}:%{share.port}\n}\n"
		    "%{end}\nlast %{shares}\n");
	snprintf(expected, sizeof(expected),
		 "first\n[a.example]\n"
		 "a.example {\n10.77.0.21:%u\n10.77.0.22:%u\n}\n"
		 "b.example {\n10.77.0.21:9002\n10.77.0.22:9002\n}\n"
		 "last a.example\nlast b.example\n",
		 cluster_share_port("a.example"), cluster_share_port("a.example"));
	struct config *config = config_good("t", "web1");
	assert_string_equal(config_service(config, "s")->template[0].text, expected);
	config_free(config);
}

static void a_socket_for_each_ipv6_address_of_a_role(void **state)
{
	(void)state;
	char text[4096];
	config_file("cluster.conf", CLUSTER_CONF);
	config_file("profiles/t.profile", "services = s\n");
	config_file("services/s.service", "start = /bin/x\nlisten = tcp 0.0.0.0:80\n"
					  "listen = tcp [%{leases6.web}]:80\n");
	struct config *config = config_good("t", "web1");
	assert_int_equal(config_service(config, "s")->listen_count, 1);
	config_free(config);

	snprintf(text, sizeof(text),
		 "%s[address v]\nrole = web\nprefer = web1\naddress = 10.77.0.109/24\n"
		 "address6 = 2001:db8::1/64\n[address w]\nrole = web\nprefer = web1\n"
		 "address = 10.77.0.110/24\naddress6 = 2001:db8::2/64\n",
		 CLUSTER_CONF);
	config_file("cluster.conf", text);
	config = config_good("t", "web1");
	assert_int_equal(config_service(config, "s")->listen_count, 3);
	assert_string_equal(config_service(config, "s")->listen[2].text, "tcp [2001:db8::2]:80");
	config_free(config);
}

/* The shipped service: each site's names lead to the web address, and others' to who knows them. */
static void sites_are_reached_by_their_names_from_inside(void **state)
{
	(void)state;
	config_file("cluster.conf", "nameserver = 10.77.0.254\n" CLUSTER_CONF);
	config_file("profiles/t.profile", "services = names\n");
	struct config *config = config_good("t", "data1");
	const struct service_def *names = config_service(config, "names");
	assert_non_null(strstr(names->template[0].text, "127.0.0.1\tlocalhost\n"));
	assert_non_null(strstr(names->template[0].text, "\n10.77.0.100\tb.example www.b.example\n"
							"10.77.0.100\ta.example www.a.example\n"));
	assert_non_null(strstr(names->template[1].text, "\nnameserver 10.77.0.254\n"));
	config_free(config);
}

static void an_empty_list_is_no_word(void **state)
{
	(void)state;
	char text[4096];
	snprintf(text, sizeof(text), "%s", CLUSTER_CONF);
	*strstr(text, "[share a.example]") = 0;
	config_file("cluster.conf", text);
	config_file("profiles/t.profile", "services = s share@%{shares}\n");
	config_file("services/s.service",
		    "start = /bin/x %{shares} [%{shares:,}]\nrequires = share@%{shares}\n");
	config_file("services/share@.service", "start = @share %i\n");
	struct config *config = config_good("t", "web1");
	assert_int_equal(config->service_count, 1);
	assert_int_equal(config->service[0].start.argv.count, 2);
	assert_string_equal(config->service[0].start.argv.word[1], "[]");
	assert_int_equal(config->service[0].requires_count, 0);
	config_free(config);
}

struct wrong {
	int row;
	const char *line, *finding;
};

#define ROW(line, finding)              \
	{                               \
		__LINE__, line, finding \
	}

static const struct wrong wrong_variables[] = {
	ROW("nice = %{shares}", "services/s.service:2: nice: found 2 words, expected one, perhaps "
				"with optional behind it"),
	ROW("description = %{shares}", "services/s.service:2: description: found a list, expected "
				       "a single value or %{LIST:TEXT}"),
	ROW("environment = A=%{shares}%{nodes.web}",
	    "services/s.service:2: environment: found two lists, %{shares} and %{nodes.web}, "
	    "expected one"),
	ROW("environment = A=%{node:,}", "services/s.service:2: environment: %{node}: found a "
					 "single value, expected a list before \":\""),
	ROW("environment = A=%{nodes.wep}", "services/s.service:2: environment: %{nodes.wep}: "
					    "found role \"wep\", expected the role of a node"),
	ROW("environment = A=%{address.wep}", "services/s.service:2: environment: %{address.wep}: "
					      "no such service address in cluster.conf"),
	ROW("environment = A=%{disk}",
	    "services/s.service:2: environment: %{disk}: this node has no disk"),
	ROW("environment = A=%{cache}",
	    "services/s.service:2: environment: %{cache}: this node has no cache"),
	ROW("environment = A=%{share.address}",
	    "services/s.service:2: environment: %{share.address}: expected in a template whose "
	    "instance is a share"),
	ROW("requires = share@c", "services/share@.service:1: start: %{share.address}: found "
				  "\"c\", expected the name of a share"),
	ROW("when = lease web soon",
	    "services/s.service:2: when: found \"soon\", expected nothing more "
	    "than lease NAME [unwaited]"),
	ROW("when = lease wep",
	    "services/s.service:2: when: found \"wep\", expected the name of a service address"),
	ROW("when = member mail",
	    "services/s.service:2: when: found \"mail\", expected the role of a node"),
	ROW("when = member web ~ 2",
	    "services/s.service:2: when: found \"~\", expected <, <=, =, >=, > or besides"),
	ROW("when = member web <", "services/s.service:2: when: found no number after <"),
	ROW("when = member web < x",
	    "services/s.service:2: when: found \"x\", expected a number from 0 to 128"),
	ROW("when = member web < 0",
	    "services/s.service:2: when: found something that never holds, "
	    "expected a condition"),
	ROW("when = member web >= 0", "services/s.service:2: when: found something that always "
				      "holds, expected a condition"),
	ROW("when = member web besides web9",
	    "services/s.service:2: when: found \"web9\", expected the name of a node"),
	ROW("when = member web = 2 3", "services/s.service:2: when: found \"3\", expected nothing "
				       "more than member ROLE [>= N] [besides NODE]"),
	ROW("when = member web\nwhen = storage\nlinger = 5s",
	    "services/s.service:4: linger: found with a condition that must end what it allows"),
	ROW("template = s.in -> /run/s", "services/s/s.in:2: template: %{nope}: no such variable"),
	ROW("template = open.in -> /run/s",
	    "services/s/open.in:2: template: %{each shares}: found no line %{end} after it"),
	ROW("template = end.in -> /run/s",
	    "services/s/end.in:1: template: %{end}: found without %{each LIST}"),
	ROW("template = in.in -> /run/s",
	    "services/s/in.in:3: template: %{each nodes.web}: no such variable"),
	ROW("template = list.in -> /run/s",
	    "services/s/list.in:1: template: %{nope}: no such variable"),
	ROW("template = nul.in -> /run/s",
	    "services/s/nul.in:1: found a control character, expected text"),
};

static void wrong_variables_are_refused(void **state)
{
	(void)state;
	config_file("cluster.conf", CLUSTER_CONF);
	config_file("profiles/t.profile", "services = s\n");
	config_file("services/share@.service", "start = @share %i %{share.address}\n");
	config_file("services/s/s.in", "good = %{shares}\nbad = %{nope}\n");
	config_file("services/s/nul.in", "a\x01");
	config_file("services/s/open.in", "a\n%{each shares}\n%i\n");
	config_file("services/s/end.in", "%{end}\n");
	config_file("services/s/in.in",
		    "%{each shares}\n%i\n%{each nodes.web}\n%i\n%{end}\n%{end}\n");
	config_file("services/s/list.in", "%{each nope}\n%{end}\n");
	for (size_t i = 0; i < sizeof(wrong_variables) / sizeof(wrong_variables[0]); i++) {
		char text[256];
		snprintf(text, sizeof(text), "start = /bin/x\n%s\n", wrong_variables[i].line);
		config_file("services/s.service", text);
		config_refused(wrong_variables[i].row, config_try("t", "web1"),
			       wrong_variables[i].finding);
	}
	config_file("services/s.service", "start = /bin/x\ntemplate = t.in -> /run/s\n");
	assert_null(config_try("t", "web1"));
	assert_non_null(strstr(config_finding(0), "template: found no file t.in, neither as "));
}

static void conditions_about_the_cluster(void **state)
{
	(void)state;
	config_file("cluster.conf", CLUSTER_CONF);
	config_file("profiles/t.profile", "services = s\n");
	config_file("services/s.service", "start = /bin/x\n"
					  "when = quorum\n"
					  "when = storage\n"
					  "when = member php\n"
					  "when = member web < 1\n"
					  "when = member data = 2 besides %{node}\n"
					  "when = member web besides web2\n");
	struct config *config = config_good("t", "web1");
	const struct service_def *def = config_service(config, "s");
	const struct condition *when = def->condition;

	assert_int_equal(def->condition_count, 6);
	assert_int_equal(when[0].kind, CONDITION_QUORUM);
	assert_int_equal(when[1].kind, CONDITION_STORAGE);
	assert_int_equal(when[2].kind, CONDITION_MEMBER);
	assert_string_equal(when[2].argument, "php");
	assert_int_equal(when[2].comparison, AT_LEAST);
	assert_int_equal(when[2].number, 1);
	assert_null(when[2].besides);
	assert_int_equal(when[3].comparison, LESS);
	assert_int_equal(when[3].number, 1);
	assert_string_equal(when[3].text, "member web < 1");
	assert_int_equal(when[4].comparison, EQUAL);
	assert_int_equal(when[4].number, 2);
	assert_string_equal(when[4].besides, "web1");
	assert_string_equal(when[4].text, "member data = 2 besides web1");
	assert_int_equal(when[5].comparison, AT_LEAST);
	assert_string_equal(when[5].besides, "web2");
	config_free(config);
}

static void a_mistake_of_many_instances_is_said_once(void **state)
{
	(void)state;
	config_file("cluster.conf", CLUSTER_CONF);
	config_file("profiles/t.profile", "services = share@%{shares}\n");
	config_file("services/share@.service", "start = @share %i\nnice = 77\n");
	assert_null(config_try("t", "web1"));
	assert_int_equal(config_report.count, 1);
}

static const struct wrong wrong_profiles[] = {
	ROW("service = s",
	    "profiles/t.profile:1: service: unknown key, did you mean \"services\"?"),
	ROW("[node a]",
	    "profiles/t.profile:1: node: found a section, expected KEY = VALUE lines only"),
	ROW("role = a\nrole = b", "profiles/t.profile:2: role: found a second time, expected once"),
	ROW("role = A", "profiles/t.profile:1: role: found \"A\", expected a name of at most 31 of "
			"a-z 0-9 . -, the first a letter or digit"),
	ROW("boot-modules = a/b", "profiles/t.profile:1: boot-modules: found \"a/b\", expected the "
				  "name of a kernel module"),
	ROW("lock-down = ok", "profiles/t.profile:1: lock-down: found \"ok\", expected yes or no"),
	ROW("lock-down = yes\nlock-down = yes",
	    "profiles/t.profile:2: lock-down: found a second time, expected once"),
	ROW("sysctl = a.b", "profiles/t.profile:1: sysctl: found \"a.b\", expected NAME=VALUE such "
			    "as fs.leases-enable=0"),
	ROW("sysctl = ../a=1", "profiles/t.profile:1: sysctl: found \"../a=1\", expected "
			       "NAME=VALUE such as fs.leases-enable=0"),
	ROW("sysctl = a=1 a=2",
	    "profiles/t.profile:1: sysctl: found a a second time, expected once"),
	ROW("shutdown-timeout = none", "profiles/t.profile:1: shutdown-timeout: found \"none\", "
				       "expected a duration such as 500ms, 5s, 2m, 1h"),
	ROW("shutdown-timeout = 1s\nshutdown-timeout = 1s",
	    "profiles/t.profile:2: shutdown-timeout: found a second time, expected once"),
	ROW("watchdog = 4s",
	    "profiles/t.profile:1: watchdog: found \"4s\", expected whole seconds, "
	    "from 5s to 10m"),
	ROW("watchdog = 11m", "profiles/t.profile:1: watchdog: found \"11m\", expected whole "
			      "seconds, from 5s to 10m"),
	ROW("watchdog = 5500ms", "profiles/t.profile:1: watchdog: found \"5500ms\", expected whole "
				 "seconds, from 5s to 10m"),
	ROW("watchdog = none", "profiles/t.profile:1: watchdog: found \"none\", expected whole "
			       "seconds, from 5s to 10m"),
	ROW("watchdog = /etc/x 30s",
	    "profiles/t.profile:1: watchdog: found \"/etc/x\", expected a device below /dev"),
	ROW("watchdog = a b 30s",
	    "profiles/t.profile:1: watchdog: found 3 words, expected [DEVICE] DURATION"),
	ROW("watchdog = 30s\nwatchdog = 30s",
	    "profiles/t.profile:2: watchdog: found a second time, expected once"),
	ROW("services = S", "profiles/t.profile:1: services: found \"S\", expected the name of a "
			    "service: NAME or NAME@INSTANCE"),
};

static void wrong_profiles_are_refused(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(wrong_profiles) / sizeof(wrong_profiles[0]); i++) {
		char text[256];
		snprintf(text, sizeof(text), "%s\n", wrong_profiles[i].line);
		config_file("profiles/t.profile", text);
		config_refused(wrong_profiles[i].row, config_try("t", NULL),
			       wrong_profiles[i].finding);
	}
	config_remove("profiles/t.profile");
	config_refused(__LINE__, config_try("t", NULL),
		       ": found no profile \"t\", neither as profiles/t.profile nor built in");
	/* A name is no path. */
	config_file("t.profile", "services = s\n");
	config_refused(
		__LINE__, config_try("../t", NULL),
		": found no profile \"../t\", neither as profiles/../t.profile nor built in");
}

/* It goes by the other lines, and by what the profile is without these. */
static void a_machine_boots_without_the_wrong_lines_of_its_profile(void **state)
{
	const struct config_source source = {.reader = &cluster_reader,
					     .directory = config_dir,
					     .profile = "t",
					     .node = "web1",
					     .accounts = config_dir,
					     .leave_out = true};

	(void)state;
	config_file("cluster.conf", CLUSTER_CONF);
	config_file("services/s.service", "start = /bin/x\n");
	config_file("profiles/t.profile", "role = WEB\nends-with = a/b\nshutdown-timeout = 0s\n"
					  "services = a/b\nservices = s\n");
	memset(&config_report, 0, sizeof(config_report));
	struct config *config = config_load(&source, &config_report);
	assert_non_null(config);
	assert_int_equal(config_report.count, 4);
	assert_int_equal(config->service_count, 1);
	assert_null(config->ends_with);
	assert_int_equal(config->shutdown_timeout_ms, 0);
	config_free(config);
}

static void who_this_node_is(void **state)
{
	(void)state;
	config_file("profiles/t.profile", "services = s\n");
	config_file("services/s.service", "start = /bin/x %{node}\n");
	/* A lone node may have a name, too. */
	struct config *config = config_good("t", "alone");
	assert_string_equal(config->node, "alone");
	assert_null(config->self);
	config_free(config);

	config_file("cluster.conf", CLUSTER_CONF);
	config_refused(__LINE__, config_try("t", NULL),
		       ": there is a cluster.conf, but this node has no name: no node.conf, no "
		       "--node=NAME");
	config_refused(__LINE__, config_try("t", "web9"),
		       ": cluster.conf has no [node web9], which this node is by --node");

	config_file("node.conf", "name = data1\nsecret-key = " KEY_SECRET_1 "\n");
	config = config_good("t", NULL);
	assert_string_equal(config->node, "data1");
	assert_string_equal(config->self->name, "data1");
	assert_true(config->has_identity);
	config_free(config);
	config = config_good("t", "web1");
	assert_string_equal(config->self->name, "web1");
	assert_false(config->has_identity);
	config_free(config);
	config = config_good(NULL, NULL);
	assert_string_equal(config->self->name, "data1");
	assert_int_equal(config->service_count, 0);
	config_free(config);

	config_file("node.conf", "name = data2\nsecret-key = " KEY_SECRET_1 "\n");
	config_refused(__LINE__, config_try("t", NULL),
		       ": node.conf's secret-key does not belong to the key of [node data2] in "
		       "cluster.conf");

	char path[128];
	config_file("node.conf", "name = data1\nsecret-key = " KEY_SECRET_1 "\n");
	snprintf(path, sizeof(path), "%s/node.conf", config_dir);
	assert_int_equal(chmod(path, 0640), 0);
	config_refused(__LINE__, config_try("t", NULL),
		       "node.conf: found mode 0640, expected 0600: it holds the node's secret key");
	config_remove("node.conf");

	config_file("cluster.conf", "strict-reads = yes\n" CLUSTER_CONF);
	config_refused(__LINE__, config_try("t", "data1"),
		       "profiles/t.profile: strict-reads = yes of cluster.conf: found no watchdog, "
		       "expected one: a data node that hangs must reset itself");
	config_file("profiles/t.profile", "watchdog = 30s\nservices = s\n");
	config_free(config_good("t", "data1"));
	config_file("cluster.conf", CLUSTER_CONF);
	config_file("profiles/t.profile", "role = web\nservices = s\n");
	config_refused(__LINE__, config_try("t", "data1"),
		       "profiles/t.profile: role: found web, but [node data1] of cluster.conf has "
		       "role data");
}

static void what_overrides_what(void **state)
{
	(void)state;
	config_file("profiles/t.profile", "services = s\n");
	config_file("services/s.service", "start = /bin/x\n");
	config_file("services/deep/s.service", "start = /bin/x\n");
	assert_null(config_try("t", NULL));
	assert_non_null(
		strstr(config_finding(0), "found a second file of that name, the first is "));
	config_remove("services/s.service");
	struct config *config = config_good("t", NULL);
	assert_non_null(strstr(config->service[0].file, "/services/deep/s.service"));
	config_free(config);

	/* The built-in service `network` gives way to the file of that name. */
	config_file("services/network.service", "start = /bin/own\n");
	config_file("profiles/t.profile", "services = network\n");
	config = config_good("t", NULL);
	assert_string_equal(config->service[0].start.argv.word[0], "/bin/own");
	config_free(config);
	config_remove("services/network.service");
	config = config_good("t", NULL);
	assert_string_equal(config->service[0].file, "(built-in)/services/node/network.service");
	config_free(config);

	/* Its template is in the feature's folder. */
	config_file("services/network.service",
		    "start = /bin/own\ntemplate = own.in -> /run/own\n");
	config_file("services/node/own.in", "present");
	config = config_good("t", NULL);
	assert_string_equal(config->service[0].template[0].text, "present");
	config_free(config);
	config_remove("services/network.service");

	/* So does a profile. */
	config_file("profiles/web.profile", "services = network\n");
	config = config_good("web", NULL);
	assert_int_equal(config_find(config, "network"), 0);
	assert_int_equal(config_find(config, "lighttpd"), -1);
	config_free(config);
}

static void files_that_cannot_be_read(void **state)
{
	(void)state;
	char path[128];
	config_file("profiles/t.profile", "services = s\n");
	config_file("services/x.service", "start = /bin/x\n");
	snprintf(path, sizeof(path), "%s/services/s.service", config_dir);
	assert_int_equal(mkfifo(path, 0600), 0);
	config_refused(__LINE__, config_try("t", NULL),
		       "services/s.service: cannot be read: not a regular file");
	assert_int_equal(unlink(path), 0);
	assert_int_equal(symlink("nowhere", path), 0);
	config_refused(__LINE__, config_try("t", NULL),
		       "services/s.service: cannot be read: No such file or directory");
	snprintf(path, sizeof(path), "%s/cluster.conf", config_dir);
	assert_int_equal(mkdir(path, 0700), 0);
	config_refused(__LINE__, config_try("t", "web1"),
		       "cluster.conf: cannot be read: not a regular file");
}

static void the_boot_part_needs_no_cluster(void **state)
{
	(void)state;
	struct config_source source = {
		.reader = &cluster_reader, .directory = config_dir, .profile = "t"};
	config_file("profiles/t.profile",
		    "role = web\nboot-modules = virtio_net\nsysctl = a=%{address}\n"
		    "watchdog = /dev/watchdog1 1m\nservices = x@%{shares}\n");
	memset(&config_report, 0, sizeof(config_report));
	struct config *config = config_load_boot(&source, &config_report);
	assert_non_null(config);
	assert_int_equal(config->boot_modules.count, 1);
	assert_string_equal(config->boot_modules.word[0], "virtio_net");
	assert_string_equal(config->watchdog.device, "/dev/watchdog1");
	assert_int_equal(config->watchdog.timeout_ms, 60000);
	config_free(config);
	source.profile = "u";
	assert_null(config_load_boot(&source, &config_report));
	assert_int_equal(config_report.count, 1);
}

static struct config_report warnings;

static void check_looks_at_everything(void **state)
{
	(void)state;
	struct config_source source = {
		.reader = &cluster_reader, .directory = config_dir, .accounts = config_dir};
	struct check_summary summary;
	config_file("passwd", PASSWD);
	config_file("group", GROUP);
	config_file("profiles/own.profile", "services = used\n");
	config_file("services/used.service", "start = /bin/x\n");
	config_file("services/unused.service", "start = /bin/x\nnice = 20\n");
	memset(&config_report, 0, sizeof(config_report));
	config_check(&source, &config_report, &warnings, &summary);
	assert_int_equal(config_report.count, 1);
	assert_string_equal(
		config_finding(0),
		"services/unused.service:2: nice: found \"20\", expected a number from -20 to 19");
	assert_int_equal(summary.profiles, 1);
	assert_int_equal(summary.services, 1);

	source.profile = "own";
	memset(&config_report, 0, sizeof(config_report));
	config_check(&source, &config_report, &warnings, &summary);
	assert_int_equal(config_report.count, 0);

	/* What is wrong for one node only is found without naming it. */
	config_file("cluster.conf", CLUSTER_CONF);
	config_file("profiles/own.profile", "role = php\nservices = used\n");
	config_file("services/used.service", "start = /bin/x %{cache}\n");
	memset(&config_report, 0, sizeof(config_report));
	config_check(&source, &config_report, &warnings, &summary);
	assert_int_equal(config_report.count, 1);
	assert_string_equal(config_finding(0),
			    "services/used.service:1: start: %{cache}: this node has no cache");
}

static bool only_mount(const char *name)
{
	return strcmp(name, "mount") == 0;
}

static bool only_read(const struct words *words, char *error, size_t error_bytes)
{
	snprintf(error, error_bytes, "unknown system call \"%s\"", words->word[0]);
	return strcmp(words->word[0], "read") == 0;
}

static void workers_and_filters_are_looked_up(void **state)
{
	(void)state;
	struct config_source source = {.reader = &cluster_reader,
				       .directory = config_dir,
				       .profile = "t",
				       .worker_known = only_mount,
				       .filter_good = only_read};
	config_file("profiles/t.profile", "services = s\n");
	config_file("services/s.service", "kind = oneshot\nstart = @mount\nstop = @umount\n");
	memset(&config_report, 0, sizeof(config_report));
	config_refused(__LINE__, config_load(&source, &config_report),
		       "services/s.service:3: stop: found \"@umount\", expected the name of a "
		       "built-in worker after @");
	config_file("services/s.service", "start = @mount\nseccomp = raed\n");
	memset(&config_report, 0, sizeof(config_report));
	config_refused(__LINE__, config_load(&source, &config_report),
		       "services/s.service:2: seccomp: unknown system call \"raed\"");
	/* What is no name at all is not looked up besides. */
	config_file("services/s.service", "start = @mount\nseccomp = ra/ed\n");
	memset(&config_report, 0, sizeof(config_report));
	assert_null(config_load(&source, &config_report));
	assert_int_equal(config_report.count, 1);
	config_file("services/s.service", "start = @mount\nseccomp = read\n");
	memset(&config_report, 0, sizeof(config_report));
	struct config *config = config_load(&source, &config_report);
	assert_non_null(config);
	config_free(config);
}

/* Every profile of the project, for every node of the sample cluster. */
static void the_built_in_profiles_load(void **state)
{
	(void)state;
	struct config_source source = {
		.reader = &cluster_reader, .directory = config_dir, .accounts = config_dir};
	struct check_summary summary;
	size_t profiles = 0;
	config_file("passwd", PASSWD);
	config_file("group", GROUP);
	config_file("cluster.conf", CLUSTER_CONF "[node host1]\nrole = host\n"
						 "address = 10.77.0.254/24\nkey = none\n"
						 "[node witness1]\nrole = witness\n"
						 "address = 10.77.0.253/24\nkey = none\n");
	memset(&config_report, 0, sizeof(config_report));
	config_check(&source, &config_report, &warnings, &summary);
	for (size_t i = 0; i < config_report.count && i < CONFIG_FINDINGS_MAX; i++)
		print_error("%s\n", config_report.finding[i]);
	assert_int_equal(config_report.count, 0);
	for (size_t i = 0; i < embedded_file_count; i++)
		profiles += strncmp(embedded_files[i].name, "profiles/", 9) == 0;
	assert_int_equal(summary.profiles, profiles);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(order_follows_what_is_needed, begin_empty),
		cmocka_unit_test_setup(nothing_requires_what_excludes_it, begin_empty),
		cmocka_unit_test_setup(cycles_show_their_path, begin_empty),
		cmocka_unit_test_setup(a_long_cycle_fits_its_message, begin_empty),
		cmocka_unit_test_setup(who_needs_what_is_missing, begin_empty),
		cmocka_unit_test_setup(a_pool_has_members, begin_empty),
		cmocka_unit_test_setup(variables_word_by_word, begin_empty),
		cmocka_unit_test_setup(each_share_has_its_own, begin_empty),
		cmocka_unit_test_setup(what_a_site_needs_as_words, begin_empty),
		cmocka_unit_test_setup(a_block_of_a_template_file_for_each_element, begin_empty),
		cmocka_unit_test_setup(a_socket_for_each_ipv6_address_of_a_role, begin_empty),
		cmocka_unit_test_setup(sites_are_reached_by_their_names_from_inside, begin_empty),
		cmocka_unit_test_setup(an_empty_list_is_no_word, begin_empty),
		cmocka_unit_test_setup(wrong_variables_are_refused, begin_empty),
		cmocka_unit_test_setup(conditions_about_the_cluster, begin_empty),
		cmocka_unit_test_setup(a_mistake_of_many_instances_is_said_once, begin_empty),
		cmocka_unit_test_setup(wrong_profiles_are_refused, begin_empty),
		cmocka_unit_test_setup(a_machine_boots_without_the_wrong_lines_of_its_profile,
				       begin_empty),
		cmocka_unit_test_setup(who_this_node_is, begin_empty),
		cmocka_unit_test_setup(what_overrides_what, begin_empty),
		cmocka_unit_test_setup(files_that_cannot_be_read, begin_empty),
		cmocka_unit_test_setup(the_boot_part_needs_no_cluster, begin_empty),
		cmocka_unit_test_setup(check_looks_at_everything, begin_empty),
		cmocka_unit_test_setup(workers_and_filters_are_looked_up, begin_empty),
		cmocka_unit_test_setup(the_built_in_profiles_load, begin_empty),
	};
	return cmocka_run_group_tests_name("configurations", tests, config_files_begin,
					   config_files_end);
}
