/* cluster.conf and node.conf: what is taken, and the exact message for each thing that is refused.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "services/web/certificates/feature.h"
#include "services/node/clock/feature.h"
#include "services/web/lighttpd/feature.h"
#include "services/sites/mail/feature.h"
#include "services/node/names/feature.h"
#include "services/php/php-cgi/feature.h"
#include "services/storage/quota/feature.h"
#include "services/sites/share-files/feature.h"
#include "services/sites/ssh/feature.h"
#include "src/clusterfile/parse.h"
#include "src/clusterfile/sections.h"

#define KEY_1 "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE="
#define KEY_2 "AgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgI="
#define KEY_3 "AwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwM="
#define KEY_4 "BAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQ="
#define KEY_5 "BQUFBQUFBQUFBQUFBQUFBQUFBQUFBQUFBQUFBQUFBQU="

#define TOP "cluster = demo\nvoters = data1 data2 web1\n"
#define DATA1                                                                          \
	"[node data1]\nrole = data\naddress = 10.77.0.11/24\nkey = " KEY_1 "\ndisk = " \
	"serial:data\n"
#define DATA2 \
	"[node data2]\nrole = data\naddress = 10.77.0.12/24\nkey = " KEY_2 "\ndisk = /dev/vdb\n"
#define WEB1  "[node web1]\nrole = web\naddress = 10.77.0.31/24\nkey = " KEY_3 "\n"
#define WEB   "[address web]\naddress = 10.77.0.100/24\nrole = web\nprefer = web1\n"
#define NFS_A "[address nfs-a]\naddress = 10.77.0.101/24\nrole = data\nprefer = data1\n"
#define SHARE "[share a.example]\naddress = nfs-a\nseed = /usr/share/supervisor/site/a.example\n"
#define PUBLIC_KEY \
	"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIPJ4rGPwU4yMI2LzcJV4S4jZWU+UqUG1jYGYmXkfGGzN\n"
#define SSH_KEY	   "ssh-key = " PUBLIC_KEY
#define BACKUP_KEY "backup-key = " PUBLIC_KEY
#define NODES	   DATA1 DATA2 WEB1
#define GOOD	   TOP NODES WEB NFS_A SHARE

static struct config_report report;
static struct arena arena;

static struct cluster *parse(const char *text)
{
	memset(&report, 0, sizeof(report));
	arena_free(&arena);
	return cluster_parse(&arena, "c", text, strlen(text), &report);
}

static void takes_a_whole_cluster(void **state)
{
	(void)state;
	struct cluster *cluster = parse(GOOD);
	if (report.count > 0)
		fail_msg("%s", report.finding[0]);
	assert_non_null(cluster);
	assert_string_equal(cluster->name, "demo");
	assert_int_equal(cluster->gossip_port, GOSSIP_PORT_DEFAULT);
	assert_int_equal(cluster->node_count, 3);
	assert_int_equal(cluster->voter_count, 3);

	const struct cluster_node *data1 = cluster_find_node(cluster, "data1");
	assert_string_equal(data1->role, "data");
	assert_int_equal(ntohl(data1->address.address.s_addr), 0x0a4d000b);
	assert_int_equal(data1->address.length, 24);
	assert_int_equal(data1->key[0][31], 1);
	assert_string_equal(data1->disk, "serial:data");
	assert_int_equal(data1->id, 1);
	assert_true(data1->voter);
	assert_string_equal(cluster_peer(cluster, data1)->name, "data2");
	assert_null(cluster_peer(cluster, cluster_find_node(cluster, "web1")));
	assert_null(cluster_find_node(cluster, "web9"));

	const struct cluster_address *nfs = cluster_find_address(cluster, "nfs-a");
	assert_ptr_equal(nfs->prefer, data1);
	assert_int_equal(nfs->id, 2);
	const struct cluster_share *share = cluster_find_share(cluster, "a.example");
	assert_ptr_equal(share->address, nfs);
	assert_string_equal(files_site(share)->seed, "/usr/share/supervisor/site/a.example");
}

static void takes_comments_and_a_port(void **state)
{
	(void)state;
	struct cluster *cluster =
		parse("# the demo\ngossip-port = 7000 # not the default\n\n" GOOD);
	assert_non_null(cluster);
	assert_int_equal(cluster->gossip_port, 7000);
	assert_int_equal(cluster->gateway.s_addr, 0);
	assert_int_equal(cluster->timers.drbd_timeout, 1000);
	assert_int_equal(cluster->timers.nfs_lease, 35000);
	assert_int_equal(cluster->timers.nfs_grace, 15000);
}

static void takes_two_keys_or_none(void **state)
{
	(void)state;
	struct cluster *cluster = parse(
		TOP DATA1 DATA2 "[node web1]\nrole = web\naddress = 10.77.0.31/24\nkey = " KEY_3
				" " KEY_4 "\n"
				"[node web2]\nrole = web\naddress = 10.77.0.32/24\nkey = none\n"
				"[node web3]\nrole = web\naddress = 10.77.0.33/24\nkey = none\n");
	assert_non_null(cluster);
	const struct cluster_node *web1 = cluster_find_node(cluster, "web1");
	assert_int_equal(web1->key_count, 2);
	assert_int_equal(web1->key[1][0], 4);
	const struct cluster_node *web2 = cluster_find_node(cluster, "web2");
	assert_int_equal(web2->key_count, 0);
	assert_true(cluster_has_key(web1, web1->key[0]) && cluster_has_key(web1, web1->key[1]));
	assert_false(cluster_has_key(web1, cluster->node[0].key[0]));
	assert_false(cluster_has_key(web2, web1->key[0]));
}

static void takes_a_gateway_and_timers(void **state)
{
	(void)state;
	struct cluster *cluster = parse("gateway = 10.77.0.254\ndrbd-timeout = 1500ms\n"
					"nfs-lease = 2m\nnfs-grace = 20s\n" GOOD);
	assert_non_null(cluster);
	assert_int_equal(ntohl(cluster->gateway.s_addr), 0x0a4d00fe);
	assert_int_equal(cluster->timers.drbd_timeout, 1500);
	assert_int_equal(cluster->timers.nfs_lease, 120000);
	assert_int_equal(cluster->timers.nfs_grace, 20000);
}

static void takes_who_knows_names(void **state)
{
	(void)state;
	struct cluster *cluster =
		parse("nameserver = 10.77.0.254 9.9.9.9\n"
		      "timeserver = 10.77.0.254 ntp.example\n"
		      "trusted-proxy = 10.77.0.1 192.0.2.0/24 2001:db8::/32\n" GOOD);
	assert_non_null(cluster);
	assert_int_equal(names_settings(cluster)->nameservers.count, 2);
	assert_string_equal(names_settings(cluster)->nameservers.word[1], "9.9.9.9");
	assert_int_equal(clock_settings(cluster)->timeservers.count, 2);
	assert_string_equal(clock_settings(cluster)->timeservers.word[1], "ntp.example");
	assert_int_equal(web_settings(cluster)->proxies.count, 3);
}

#define ROOT                                                                     \
	"MIIBoTCCAUigAwIBAgIUKAC0LZObcFTQGccwn/YbDmuu5R0wCgYIKoZIzj0EAwIwFzEVMB" \
	"MGA1UEAwwMcHJpdmF0ZSByb290MB4XDTI2MTIyMjAzNDQ0N1oXDTI3MDEyMTAzNDQ0N1ow" \
	"FzEVMBMGA1UEAwwMcHJpdmF0ZSByb290MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAErB" \
	"PxWc5I24e16ZMWRhdOK1ZvYQTAOYZzq6SIJ6C90O7t96TaasOzJnWWZZMNmFev0BjGlmzY" \
	"HchEoyrZqBnLo6NyMHAwHQYDVR0OBBYEFLHCaWhEnn71cee4wA89ZpbS4vUFMB8GA1UdIw" \
	"QYMBaAFLHCaWhEnn71cee4wA89ZpbS4vUFMA8GA1UdEwEB/wQFMAMBAf8wHQYDVR0RBBYw" \
	"FIIMYWNtZS5leGFtcGxlhwR/AAABMAoGCCqGSM49BAMCA0cAMEQCIFwSMXq+oxeSX41QgU" \
	"yxZtkrEovD0fwJZYa7c83LJi0jAiB7tkwJgy31n6JZxBn512KjxzIxdbuXdIWHrDXpJTMm" \
	"9Q=="

static void takes_whom_to_ask_for_certificates(void **state)
{
	(void)state;
	struct cluster *cluster = parse(GOOD);
	assert_string_equal(acme_settings(cluster)->directory, "");
	cluster = parse("acme = https://acme.example:14000/dir\nacme-contact = me@a.example\n"
			"acme-root = " ROOT "\n" GOOD);
	assert_non_null(cluster);
	assert_string_equal(acme_settings(cluster)->directory, "https://acme.example:14000/dir");
	assert_string_equal(acme_settings(cluster)->contact, "me@a.example");
	assert_string_equal(acme_settings(cluster)->root, ROOT);
}

static void takes_what_moves_and_who_may_move_it(void **state)
{
	(void)state;
	struct cluster *cluster = parse("lease = 2s\nstrict-reads = no\noperators = web1\n" GOOD);
	assert_non_null(cluster);
	assert_int_equal(cluster->timers.lease, 2000);
	assert_int_equal(cluster->timers.drbd_timeout, 2000);
	assert_false(cluster->strict_reads);
	assert_true(cluster_find_node(cluster, "web1")->operates);
	assert_false(cluster_find_node(cluster, "data1")->operates);
	assert_int_equal(cluster_find_address(cluster, "web")->failback_ms, 0);
	assert_int_equal(cluster_find_address(cluster, "web")->hold_ms, 3000);
	assert_int_equal(cluster_find_address(cluster, "web")->address6.length, 0);

	cluster = parse(TOP NODES WEB
			"failback = 1m\nhold = 10s\naddress6 = 2001:db8::64/56\n" NFS_A SHARE);
	assert_non_null(cluster);
	assert_int_equal(cluster->timers.lease, 1000);
	assert_false(cluster->strict_reads);
	assert_false(cluster_find_node(cluster, "web1")->operates);
	assert_true(cluster_find_node(cluster, "data1")->operates);
	assert_true(cluster_find_node(cluster, "data2")->operates);
	const struct cluster_address *web = cluster_find_address(cluster, "web");
	assert_int_equal(web->failback_ms, 60000);
	assert_int_equal(web->hold_ms, 10000);
	assert_int_equal(web->address6.length, 56);
	assert_int_equal(web->address6.address.s6_addr[15], 0x64);

	cluster = parse("operators = none\n" GOOD);
	assert_non_null(cluster);
	assert_false(cluster_find_node(cluster, "data1")->operates);
	assert_non_null(parse(TOP NODES WEB "failback = no\n" NFS_A SHARE));
	/* Of all sites, behind what sshd is told about such a key. */
	cluster = parse(BACKUP_KEY TOP NODES NFS_A SHARE SSH_KEY);
	assert_non_null(cluster);
	assert_int_equal(ssh_site(&cluster->share[0])->keys.count, 2);
	assert_true(strncmp(ssh_site(&cluster->share[0])->keys.word[0], "ssh-ed25519 ", 12) == 0);
	assert_true(strncmp(ssh_site(&cluster->share[0])->keys.word[1],
			    "command=\"read-only\" ssh-ed25519 ", 32) == 0);
}

static void a_share_is_of_a_user_and_at_a_port(void **state)
{
	(void)state;
	struct cluster *cluster = parse(GOOD);
	assert_non_null(cluster);
	const struct cluster_share *a = cluster_find_share(cluster, "a.example");
	assert_int_equal(a->user, SHARE_USER_DEFAULT);
	assert_int_equal(php_site(a)->programs.count, 0);
	assert_string_equal(web_settings(cluster)->balance, "least-connection");
	const uint16_t port = a->port;
	assert_in_range(port, 20000, 29999);

	/* Another share before it does not move it. */
	cluster = parse(TOP "balance = sticky\n" NODES WEB NFS_A
			    "[share b.example]\naddress = nfs-a\nuser = 1000\nport = 9000\n"
			    "programs = /usr/bin/convert /bin/sh\n"
			    "balance = least-connection\n" SHARE);
	assert_non_null(cluster);
	assert_int_equal(cluster_find_share(cluster, "a.example")->port, port);
	const struct cluster_share *b = cluster_find_share(cluster, "b.example");
	assert_int_equal(b->user, 1000);
	assert_int_equal(b->port, 9000);
	assert_int_equal(php_site(b)->programs.count, 2);
	assert_string_equal(php_site(b)->programs.word[1], "/bin/sh");
	assert_string_equal(web_site(b)->balance, "least-connection");
	assert_string_equal(web_site(cluster_find_share(cluster, "a.example"))->balance, "sticky");
}

#define ON_A TOP NODES NFS_A "[share a]\naddress = nfs-a\n"

static void a_share_that_says_nothing_gets_what_suits_most(void **state)
{
	(void)state;
	const struct cluster *cluster = parse(GOOD);
	assert_non_null(cluster);
	const struct cluster_share *a = cluster_find_share(cluster, "a.example");
	assert_int_equal(php_site(a)->workers, 0);
	assert_int_equal(php_site(a)->memory_bytes, 128 << 20);
	assert_int_equal(php_site(a)->upload_bytes, 64 << 20);
	assert_int_equal(php_site(a)->ini.count + web_site(a)->names.count +
				 web_site(a)->no_php.count + web_site(a)->redirects.count,
			 0);
	assert_int_equal(web_site(a)->cache_ms, 0);
	assert_false(web_site(a)->front_controller);
	assert_false(web_site(a)->https_only);
	assert_int_equal(web_site(a)->hsts_days, 0);
	assert_string_equal(cluster->certificates->name, ".certificates");
	assert_ptr_equal(cluster->certificates->address, cluster->share[0].address);
}

static void assert_words(const struct words *words, const char *const *expected)
{
	size_t i = 0;
	for (; expected[i]; i++) {
		assert_true(i < words->count);
		assert_string_equal(words->word[i], expected[i]);
	}
	assert_int_equal(words->count, i);
}

static void a_share_says_what_its_site_needs(void **state)
{
	(void)state;
	const struct cluster *cluster = parse(
		ON_A
		"workers = 12\nmemory = 256M\nupload = 2G\nquota = 20G\nrewrite = "
		"front-controller\n"
		"cache = 1h\nhttps = redirect\nhsts = 365\n"
		"php = max_execution_time=300 \"error_reporting=E_ALL & ~E_NOTICE\"\n"
		"php = date.timezone=Europe/Paris # where they live\n"
		"names = Shop.Example *.shop.example xn--mnchen-3ya.example\nnames = 192.0.2.7\n"
		"no-php = /uploads \"/Bilder und T\xc3\xb6ne\"\n"
		"root = /public\nclosed = /data\nclosed = /conf /inc\n"
		"redirect = /old.html /new\nredirect = /blog/* https://blog.example/*\n"
		"redirect = /caf\xc3\xa9 /coffee\nredirect = old.example a\n"
		"redirect = /sale /winter 302\nredirect = now.example a 302\n"
		"header = X-Frame-Options: SAMEORIGIN\nheader = \"X-A: \\\"b\\\" # c\"\n"
		"header = Content-Security-Policy: script-src 'self'; img-src *   # a remark\n"
		"header = X-Powered-By:\n"
		"password = /admin /.htpasswd\npassword = \"/my shop\" /private/.users\n"
		"password = / /.all\n");
	if (report.count > 0)
		fail_msg("%s", report.finding[0]);
	const struct cluster_share *a = cluster_find_share(cluster, "a");
	assert_int_equal(php_site(a)->workers, 12);
	assert_int_equal(php_site(a)->memory_bytes, 256 << 20);
	assert_true(php_site(a)->upload_bytes == 2ull << 30);
	assert_true(quota_site(a)->bytes == 20ull << 30);
	assert_true(web_site(a)->front_controller);
	assert_int_equal(web_site(a)->cache_ms, 3600 * 1000);
	assert_true(web_site(a)->https_only);
	assert_int_equal(web_site(a)->hsts_days, 365);
	assert_words(&php_site(a)->ini, (const char *const[]){"max_execution_time=300",
							      "error_reporting=E_ALL & ~E_NOTICE",
							      "date.timezone=Europe/Paris", NULL});
	assert_words(&web_site(a)->names,
		     (const char *const[]){"shop.example", "*.shop.example",
					   "xn--mnchen-3ya.example", "192.0.2.7", NULL});
	assert_words(&web_site(a)->no_php,
		     (const char *const[]){"/uploads", "/Bilder und T\xc3\xb6ne", NULL});
	assert_string_equal(web_site(a)->root, "/public");
	assert_words(&web_site(a)->closed, (const char *const[]){"/data", "/conf", "/inc", NULL});
	assert_words(&web_site(a)->redirects,
		     (const char *const[]){"/old.html", "/new", "/blog/*", "https://blog.example/*",
					   "/caf%C3%A9", "/coffee", "old.example", "a", "/sale",
					   "302:/winter", "now.example", "302:a", NULL});
	assert_words(&web_site(a)->headers,
		     (const char *const[]){"X-Frame-Options: SAMEORIGIN", "X-A: \"b\" # c",
					   "Content-Security-Policy: script-src 'self'; img-src *",
					   "X-Powered-By:", NULL});
}

/* Each host name has one site, however many there are. */
static void a_share_may_have_many_names(void **state)
{
	(void)state;
	static char text[65536];
	size_t used = (size_t)snprintf(text, sizeof(text), "%s", ON_A);
	for (int i = 0; i < 2000; i++)
		used += (size_t)snprintf(text + used, sizeof(text) - used, "names = n%d.example\n",
					 i);
	const struct cluster *cluster = parse(text);
	assert_non_null(cluster);
	assert_int_equal(web_site(&cluster->share[0])->names.count, 2000);
	assert_string_equal(web_site(&cluster->share[0])->names.word[1999], "n1999.example");
}

struct refused {
	int row;
	const char *text, *finding;
};

#define ROW(text, finding)              \
	{                               \
		__LINE__, text, finding \
	}

static const struct refused refused[] = {
	ROW(TOP "acme = http://acme.example/dir\n" NODES,
	    "c:3: acme: found \"http://acme.example/dir\", expected the address of an ACME "
	    "server's directory, https://\xe2\x80\xa6"),
	ROW(TOP "acme-contact = -v\n" NODES,
	    "c:3: acme-contact: found \"-v\", expected one e-mail address"),
	ROW(TOP "acme-root = /etc/ssl/root.pem\n" NODES,
	    "c:3: acme-root: found no certificate, expected the lines of one in PEM as a single "
	    "word, without BEGIN and END"),
	ROW(ON_A "https = yes\n", "c:23: https: found \"yes\", expected both or redirect"),
	ROW(ON_A "hsts = 1y\n",
	    "c:23: hsts: found \"1y\", expected none, or a number of days from 1 to 730"),
	ROW("", "c:1: the top: found no key \"cluster\", expected one"),
	ROW("cluster = Demo\nvoters = data1\n" DATA1,
	    "c:1: cluster: found \"Demo\", expected a name of at most 31 of a-z 0-9 . -, the first "
	    "a letter or digit"),
	ROW("cluster = demo\ncluster = demo\nvoters = data1\n" DATA1,
	    "c:2: cluster: found a second time, expected once"),
	ROW("cluster = demo\nvoter = data1\n" DATA1,
	    "c:2: voter: unknown key in the top, did you mean \"voters\"?"),
	ROW("cluster = demo\nvoters = data1\ncolour = red\n" DATA1,
	    "c:3: colour: unknown key in the top"),
	ROW("cluster = demo\nvoters = data1\n" DATA1 "tags = rack=a drain=done\n",
	    "c:8: tags: found \"drain=done\", expected another name: a node says itself whether it "
	    "drains"),
	ROW("cluster = demo\nvoters = data1 data2\n" DATA1 DATA2,
	    "c:2: voters: found 2 nodes, expected an odd number: an even one survives no more "
	    "losses"),
	ROW("cluster = demo\nvoters = data9\n" DATA1,
	    "c:2: voters: found \"data9\", expected the name of a node"),
	ROW("cluster = demo\nvoters = data1 data1 data2\n" DATA1 DATA2,
	    "c:2: voters: found \"data1\" a second time, expected once"),
	ROW("cluster = demo\nvoters = data1\ngossip-port = 0\n" DATA1,
	    "c:3: gossip-port: found \"0\", expected a number from 1 to 65535"),
	ROW("cluster = demo\nvoters = data1\ngossip-port = 080\n" DATA1,
	    "c:3: gossip-port: found \"080\", expected a number from 1 to 65535"),
	ROW(TOP "gateway = 10.77.1.254\n" NODES,
	    "c:3: gateway: expected an address in the network of node data1"),
	ROW(TOP "database = db\n" NODES,
	    "c:3: database: found \"db\", expected the name of a service address"),
	ROW(TOP "trusted-proxy = 192.0.2.0/24 2001:db8::/129\n" NODES,
	    "c:3: trusted-proxy: found \"2001:db8::/129\", expected addresses or networks such as "
	    "192.0.2.0/24"),
	ROW(TOP "trusted-proxy = proxy.example\n" NODES,
	    "c:3: trusted-proxy: found \"proxy.example\", expected addresses or networks such as "
	    "192.0.2.0/24"),
	ROW(TOP "timeserver = ntp_one\n" NODES,
	    "c:3: timeserver: found \"ntp_one\", expected a host name: at most 253 letters, "
	    "digits, hyphens and dots"),
	ROW(TOP "nameserver = ns.example\n" NODES,
	    "c:3: nameserver: found \"ns.example\", expected an IPv4 address of a host"),
	ROW(TOP "nameserver = 10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4\n" NODES,
	    "c:3: nameserver: found 4 words, expected at most 3"),
	ROW(TOP "gateway = router\n" NODES,
	    "c:3: gateway: found \"router\", expected an IPv4 address of a host"),
	ROW(TOP "drbd-timeout = 450ms\n" NODES,
	    "c:3: drbd-timeout: found \"450ms\", expected 500ms to 1m in steps of 100ms"),
	/* Shorter than a stall that a lease survives, and longer than addresses take to move. */
	ROW(TOP "lease = 2s\ndrbd-timeout = 600ms\n" NODES,
	    "c:4: drbd-timeout: a write that a stalled peer does not take costs no link before the "
	    "lease: "
	    "hold = 1600ms, drbd-timeout + ping-timeout = 1600ms, expected the first below the "
	    "second"),
	ROW(TOP "drbd-timeout = 1600ms\n" NODES,
	    "c:3: drbd-timeout: a lost replication link is noticed while the addresses move: "
	    "drbd-timeout + ping-timeout = 2100ms, 2 * lease = 2000ms, expected the first no more "
	    "than the second"),
	ROW(TOP "lease = 400ms\n" NODES,
	    "c:3: lease: found \"400ms\", expected 500ms to 30s in steps of 100ms"),
	ROW(TOP "strict-reads = 1\n" NODES, "c:3: strict-reads: found \"1\", expected yes or no"),
	ROW(TOP "operators = web9\n" NODES,
	    "c:3: operators: found \"web9\", expected the name of a node"),
	ROW(TOP "operators = web1 web1\n" NODES,
	    "c:3: operators: found \"web1\" a second time, expected once"),
	ROW(TOP NODES WEB "failback = 2s\n",
	    "c:17: failback: found 2000ms, expected at least three times the lease, 3000ms, or no: "
	    "it would go to and fro"),
	ROW(TOP NODES WEB "failback = yes\n",
	    "c:21: failback: found \"yes\", expected a duration such as 500ms, 5s, 2m, 1h, or "
	    "none"),
	ROW(TOP NODES WEB "hold = none\n", "c:21: hold: found \"none\", expected 500ms to 10m"),
	ROW(TOP NODES WEB "address6 = 10.0.0.1/24\n",
	    "c:21: address6: found \"10.0.0.1/24\", expected an IPv6 address with its prefix "
	    "length such as 2001:db8::1/64"),
	ROW(TOP NODES WEB "address6 = ff02::1/64\n",
	    "c:21: address6: found \"ff02::1/64\", expected an IPv6 address with its prefix "
	    "length such as 2001:db8::1/64"),
	ROW(TOP NODES WEB "address6 = fe80::1/64\n",
	    "c:21: address6: found \"fe80::1/64\", expected an IPv6 address with its prefix "
	    "length such as 2001:db8::1/64"),
	ROW(TOP NODES WEB "address6 = ::1/128\n",
	    "c:21: address6: found \"::1/128\", expected an IPv6 address with its prefix "
	    "length such as 2001:db8::1/64"),
	ROW(TOP NODES WEB "address6 = ::ffff:10.0.0.1/128\n",
	    "c:21: address6: found \"::ffff:10.0.0.1/128\", expected an IPv6 address with its "
	    "prefix "
	    "length such as 2001:db8::1/64"),
	ROW(TOP NODES WEB "address6 = 2001:db8::1\n",
	    "c:21: address6: found \"2001:db8::1\", expected an IPv6 address with its prefix "
	    "length such as 2001:db8::1/64"),
	ROW(TOP NODES WEB NFS_A "address6 = 2001:db8::1/64\n",
	    "c:21: address6: found one of role data, expected none: the file service speaks IPv4 "
	    "only"),
	ROW(TOP NODES WEB "address6 = 2001:db8::1/64\n[address web6]\naddress = 10.77.0.99/24\n"
			  "role = web\nprefer = web1\naddress6 = 2001:db8::1/48\n",
	    "c:22: address6: found the same as of address web, expected addresses to differ"),
	ROW(TOP "nfs-lease = 5s\n" NODES,
	    "c:3: nfs-lease: found \"5s\", expected 10s to 1h in steps of 1s"),
	ROW(TOP "nfs-grace = none\n" NODES,
	    "c:3: nfs-grace: found \"none\", expected 10s to 1h in steps of 1s"),
	ROW(TOP NODES "[node web1]\nrole = web\n",
	    "c:17: node: found \"web1\" a second time, expected names to differ"),
	ROW(TOP NODES "[host web2]\n",
	    "c:17: section: found \"host\", expected node, address or site"),
	ROW(TOP NODES "[node web2\n", "c:17: section: found \"[node web2\", expected [KIND NAME]"),
	ROW(TOP NODES "[node a b]\n", "c:17: section: found \"[node a b]\", expected [KIND NAME]"),
	ROW(TOP NODES "[node]\n", "c:17: section: found \"[node]\", expected [KIND NAME]"),
	ROW(TOP NODES "[node web2]\n", "c:17: node: found no key \"role\", expected one"),
	ROW(TOP NODES "[node web2]\nrole = web\naddress = 10.77.0.32/24\n",
	    "c:17: node: found no key \"key\", expected one"),
	ROW(TOP NODES "[node web2]\nrole = web\naddress = 10.77.0.31/24\nkey = "
		      "BAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQ=\n",
	    "c:17: address: found the same as of node web1, expected addresses to differ"),
	ROW(TOP NODES "[node web2]\nrole = web\naddress = 10.77.0.32/24\nkey = " KEY_3 "\n",
	    "c:17: key: found the same as of node web1, expected a key of its own"),
	ROW(TOP NODES "[node web2]\nrole = web\naddress = 10.77.0.32\nkey = " KEY_3 "\n",
	    "c:19: address: found \"10.77.0.32\", expected an IPv4 address with its prefix length "
	    "such as 10.0.0.1/24"),
	ROW(TOP NODES "[node web2]\nrole = web\naddress = 10.77.0.32/33\nkey = " KEY_3 "\n",
	    "c:19: address: found \"10.77.0.32/33\", expected an IPv4 address with its prefix "
	    "length such as 10.0.0.1/24"),
	ROW(TOP NODES "[node web2]\nrole = web\naddress = 224.0.0.1/24\nkey = " KEY_3 "\n",
	    "c:19: address: found \"224.0.0.1/24\", expected an IPv4 address with its prefix "
	    "length such as 10.0.0.1/24"),
	ROW(TOP NODES "[node web2]\nrole = web\naddress = 10.77.0.32/24\nkey = AAAA\n",
	    "c:20: key: found no such key, expected 32 bytes in base64 (supervisor keygen)"),
	ROW(TOP NODES "[node web2]\nrole = web\naddress = 10.77.0.32/24\nkey = " KEY_4 " " KEY_4
		      "\n",
	    "c:20: key: found the same key twice"),
	ROW(TOP NODES "[node web2]\nrole = web\naddress = 10.77.0.32/24\nkey = " KEY_4 " " KEY_5
		      " " KEY_1 "\n",
	    "c:20: key: found 3 keys, expected one, or an old and a new one"),
	ROW(TOP NODES "[node web2]\nrole = web\naddress = 10.77.0.32/24\nkey = " KEY_4 " " KEY_2
		      "\n",
	    "c:17: key: found the same as of node data2, expected a key of its own"),
	ROW(TOP NODES "[node web2]\nrole = web\naddress = 10.77.0.32/24\nkey = " KEY_4 " none\n",
	    "c:20: key: found no such key, expected 32 bytes in base64 (supervisor keygen)"),
	ROW(TOP NODES "[node web2]\nrole = web\naddress = 10.77.0.32/24\nkey = "
		      "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\n",
	    "c:20: key: found no such key, expected 32 bytes in base64 (supervisor keygen)"),
	ROW(TOP DATA1 DATA2 WEB1 "disk = serial:data\n",
	    "c:13: node: found \"disk\" in role web, expected it in role data only"),
	ROW("cluster = demo\nvoters = data1\n[node data1]\nrole = data\naddress = "
	    "10.77.0.11/24\nkey = " KEY_1 "\n",
	    "c:3: node: found role data without \"disk\", expected one"),
	ROW("cluster = demo\nvoters = data1\n[node data1]\nrole = data\naddress = "
	    "10.77.0.11/24\nkey = " KEY_1 "\ndisk = sda\n",
	    "c:7: disk: found \"sda\", expected /dev/PATH, serial:NAME or partition:NAME"),
	ROW("cluster = demo\nvoters = web1\n" WEB1,
	    "c: found 0 nodes of role data, expected 1 or 2"),
	ROW(TOP NODES "[node data3]\nrole = data\naddress = 10.77.0.13/24\nkey = "
		      "BAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQ=\ndisk = serial:data\n",
	    "c: found 3 nodes of role data, expected 1 or 2"),
	ROW(TOP NODES "[address web]\naddress = 10.77.0.31/24\nrole = web\nprefer = web1\n",
	    "c:17: address: found the same as of node web1, expected addresses to differ"),
	ROW(TOP NODES WEB "[address web2]\naddress = 10.77.0.100/24\nrole = web\nprefer = web1\n",
	    "c:21: address: found the same as of address web, expected addresses to differ"),
	ROW(TOP NODES "[address web]\naddress = 10.77.0.100/24\nrole = web\nprefer = web7\n",
	    "c:20: prefer: found \"web7\", expected the name of a node"),
	ROW(TOP NODES "[address web]\naddress = 10.77.0.100/24\nrole = web\nprefer = data1\n",
	    "c:20: prefer: found node \"data1\" of role data, expected one of role web"),
	ROW(TOP NODES WEB "[share a]\n", "c:21: site: found no key \"address\", expected one"),
	ROW(TOP NODES WEB "[share a]\naddress = web\n",
	    "c:22: address: found address \"web\" of role web, expected one of role data"),
	ROW(TOP NODES WEB "[share a]\naddress = nfs-x\n",
	    "c:22: address: found \"nfs-x\", expected the name of a service address"),
	ROW(TOP NODES NFS_A "[share a]\naddress = nfs-a\nseed = site/../a\n",
	    "c:23: seed: found \"site/../a\", expected an absolute path without //, . and .."),
	ROW(TOP NODES NFS_A "[share a]\naddress = nfs-a\nnfs = next\n",
	    "c:23: nfs: found \"next\", expected one-server or nearest"),
	ROW(TOP NODES NFS_A "[share a]\naddress = nfs-a\nwarm-up = / /about-us\n",
	    "c:23: warm-up: found \"/about-us\", expected / or the path of a script, such as "
	    "/shop/index.php"),
	ROW(TOP NODES NFS_A "[share a]\naddress = nfs-a\nwarm-up = https://a/index.php\n",
	    "c:23: warm-up: found \"https://a/index.php\", expected / or the path of a script, "
	    "such as /shop/index.php"),
	ROW(TOP NODES NFS_A "[share a]\naddress = nfs-a\nwarm-up = /../b/index.php\n",
	    "c:23: warm-up: found \"/../b/index.php\", expected an absolute path without //, . and "
	    ".."),
	ROW(TOP NODES NFS_A "[share a]\naddress = nfs-a\ncron = @reboot php x\n",
	    "c:23: cron: found \"@reboot\", expected @hourly, @daily, @weekly, @monthly, @yearly, "
	    "or five fields"),
	ROW(TOP NODES NFS_A "[share a]\naddress = nfs-a\nssh-key = id_ed25519.pub\n",
	    "c:23: ssh-key: found \"id_ed25519.pub\", expected what is in that file, the line of "
	    "the "
	    ".pub file: ssh-ed25519 AAAA…, as ssh-keygen has made it"),
	ROW("ssh-port = 443\n" TOP NODES,
	    "c:1: ssh-port: found \"443\", expected a port that is not the web server's"),
	ROW("ssh-port = 2222\n" TOP NODES NFS_A "[share a]\naddress = nfs-a\nport = 2222\n" SSH_KEY,
	    "c:22: port: found 2222, given or made from the name, which is the ssh-port as well, "
	    "expected ports to differ"),
	ROW(TOP NODES NFS_A "[share a]\naddress = nfs-a\nprograms = /bin/sh\n"
			    "cron = @daily /bin/shred x\n",
	    "c:21: cron: found \"/bin/shred\", expected php, or a program that the key programs "
	    "allows"),
	ROW(TOP NODES NFS_A "[share a]\naddress = nfs-a\nnfs = nearest\ncron = @daily php x\n",
	    "c:21: cron: found it beside \"nfs = nearest\", expected one file server, whose locks "
	    "keep a task from running twice"),
	/* The web server's, the gossip process's, nobody's. */
	ROW(TOP NODES NFS_A "[share a]\naddress = nfs-a\nuser = 33\n",
	    "c:23: user: found \"33\", expected 800, or a number from 1000 to 59999"),
	ROW(TOP NODES NFS_A "[share a]\naddress = nfs-a\nuser = 801\n",
	    "c:23: user: found \"801\", expected 800, or a number from 1000 to 59999"),
	ROW(TOP NODES NFS_A "[share a]\naddress = nfs-a\nuser = 65534\n",
	    "c:23: user: found \"65534\", expected 800, or a number from 1000 to 59999"),
	ROW(TOP NODES NFS_A "[share a]\naddress = nfs-a\nport = 80\n",
	    "c:23: port: found \"80\", expected a number from 1024 to 32767"),
	ROW(TOP NODES NFS_A "[share a]\naddress = nfs-a\nprograms = convert\n",
	    "c:23: programs: found \"convert\", expected an absolute path without //, . and .."),
	ROW(TOP NODES NFS_A "[share a]\naddress = nfs-a\nport = 9001\n"
			    "[share b]\naddress = nfs-a\nport = 9001\n",
	    "c:24: port: found 9001, given or made from the name, as of site a, expected ports to "
	    "differ; set `port`, or `ports = by-user` at the top"),
	ROW(TOP NODES NFS_A
	    "[share site30.example]\naddress = nfs-a\n[share site100.example]\naddress = nfs-a\n",
	    "c:23: port: found 21653, given or made from the name, as of site site30.example, "
	    "expected ports to "
	    "differ; set `port`, or `ports = by-user` at the top"),
	ROW(ON_A "workers = 0\n", "c:23: workers: found \"0\", expected a number from 1 to 64"),
	ROW(ON_A "memory = 1M\n", "c:23: memory: found \"1M\", expected 16M to 64G"),
	ROW(ON_A "upload = 3G\n", "c:23: upload: found \"3G\", expected 1M to 2G"),
	ROW(ON_A "quota = 100K\n", "c:23: quota: found \"100K\", expected 1M to 1048576G"),
	ROW(TOP NODES NFS_A "[share a]\naddress = nfs-a\n[share b]\naddress = nfs-a\nquota = 5G\n",
	    "c:23: quota: found user 800, who owns the files of a as well, expected a user of its "
	    "own"),
	ROW(ON_A "upload = much\n",
	    "c:23: upload: found \"much\", expected a size such as 64K, 1M, 2G"),
	ROW(ON_A "php = display_errors\n",
	    "c:23: php: found \"display_errors\", expected NAME=VALUE, as php.ini has it"),
	ROW(ON_A "php = \"a b=1\"\n",
	    "c:23: php: found \"a b=1\", expected NAME=VALUE, as php.ini has it"),
	ROW(ON_A "php = memory_limit=1G\n",
	    "c:23: php: found \"memory_limit=1G\", expected the key memory"),
	ROW(ON_A "php = precision=1\nphp = precision=2\n",
	    "c:24: php: found precision a second time, expected once"),
	ROW(ON_A "php = memroy_limti=1\n",
	    "c:23: php: found \"memroy_limti\", which is no setting of PHP, did you mean "
	    "\"memory_limit\"?"),
	ROW(ON_A "php = extension=imagick extension=x imagick.progress_monitor=1 "
		 "session.gc_maxlifetme=1\n",
	    "c:23: php: found \"session.gc_maxlifetme\", which is no setting of PHP, did you mean "
	    "\"session.gc_maxlifetime\"?"),
	ROW(ON_A "names = shop_1.example\n",
	    "c:23: names: found \"shop_1.example\", expected a host name: at most 253 letters, "
	    "digits, hyphens and dots"),
	ROW(ON_A "names = a.*.example\n",
	    "c:23: names: found \"a.*.example\", expected a host name: at most 253 letters, "
	    "digits, hyphens and dots"),
	ROW(ON_A "names = b.example\n[share b.example]\naddress = nfs-a\n",
	    "c:24: site: found host name b.example, as of site a, expected each host name once"),
	ROW(ON_A "names = old.example\nredirect = old.example a\n",
	    "c:21: site: found host name old.example, as of site a, expected each host name "
	    "once"),
	ROW(ON_A "rewrite = yes\n",
	    "c:23: rewrite: found \"yes\", expected none or front-controller"),
	ROW(ON_A "no-php = a/uploads\n", "c:23: no-php: found \"a/uploads\", expected a path such "
					 "as /private, or a name such as *.sql"),
	ROW(ON_A "no-php = /a\\Eb\n",
	    "c:23: no-php: found \"/a\\Eb\", expected no \" and no \\ in it"),
	ROW(ON_A "redirect = /old\n", "c:23: redirect: found \"/old\", expected two words: the old "
				      "path or host, the new one; behind them 302 if that is "
				      "not for ever"),
	ROW(ON_A "redirect = /old /new 303\n",
	    "c:23: redirect: found \"/old /new 303\", expected two words: the old path or host, "
	    "the new one; behind them 302 if that is not for ever"),
	ROW(ON_A "redirect = /old new\n",
	    "c:23: redirect: found \"new\", expected /PATH or http://… or https://…"),
	ROW(ON_A "redirect = /*/old /new\n",
	    "c:23: redirect: found \"/*/old\", expected a path, with * at its end alone"),
	ROW(ON_A "redirect = /old /new/*\n",
	    "c:23: redirect: found \"/new/*\", expected an address with * at its end alone, and "
	    "only after a path that ends with *"),
	ROW(ON_A "redirect = old.example /new\n",
	    "c:23: redirect: found \"/new\", expected a host name: at most 253 letters, digits, "
	    "hyphens and dots"),
	ROW(ON_A "password = /admin\n",
	    "c:23: password: found \"/admin\", expected two words: the path that visitors ask "
	    "for, and the file of the share that has the passwords"),
	ROW(ON_A "password = /admin/ /.htpasswd\n",
	    "c:23: password: found \"/admin/\", expected an absolute path without //, . and .."),
	ROW(ON_A "password = /admin/index.php /.htpasswd\n",
	    "c:23: password: found \"/admin/index.php\", expected the directory that this is the "
	    "page of"),
	ROW(ON_A "password = /admin /admin/users.txt\n",
	    "c:23: password: found \"/admin/users.txt\", expected a name that begins with a dot, "
	    "such as /.htpasswd, for no visitor gets these; at most 200 bytes, no colon"),
	ROW(ON_A "password = /admin /.a\npassword = /admin /.b\n",
	    "c:24: password: found /admin a second time, expected once"),
	ROW(ON_A "header = X-Frame-Options SAMEORIGIN\n",
	    "c:23: header: found \"X-Frame-Options SAMEORIGIN\", expected NAME: VALUE, such as "
	    "X-Frame-Options: SAMEORIGIN"),
	ROW(ON_A "header = strict-transport-security: max-age=31536000\n",
	    "c:23: header: found \"strict-transport-security: max-age=31536000\", expected the key "
	    "hsts"),
	ROW(ON_A "header = Content-Length: 5\n",
	    "c:23: header: found \"Content-Length: 5\", expected none of what each answer says for "
	    "itself"),
	ROW(ON_A "header = X-A: b\nheader = x-a: c\n",
	    "c:24: header: found x-a a second time, expected once"),
	ROW(ON_A "header = Content-Security-Policy: script-src \u2019self\u2019\n",
	    "c:23: header: found something that is not ASCII, such as a word processor's quote, "
	    "expected ASCII alone"),
	ROW(ON_A "header = \"X-A: b\\\\\"\n",
	    "c:23: header: found \"X-A: b\\\", expected no \\ at its end"),
	ROW(ON_A "cache = 500ms\n",
	    "c:23: cache: found \"500ms\", expected none, or 1s to 24h in steps of 1s"),
	ROW(TOP "balance = random\n" NODES,
	    "c:3: balance: found \"random\", expected least-connection or sticky"),
};

/* "web1" and so on -> the address through which that node reaches the share. */
static const char *reached_through(const struct cluster *cluster, const char *share,
				   const char *node)
{
	return cluster_share_address(cluster, cluster_find_share(cluster, share),
				     cluster_find_node(cluster, node))
		->name;
}

static void the_nearest_server_is_another_one_for_each_node_of_a_role(void **state)
{
	(void)state;
	struct cluster *cluster = parse(
		TOP NODES "[node web2]\nrole = web\naddress = 10.77.0.32/24\nkey = none\n"
			  "[node web3]\nrole = web\naddress = 10.77.0.33/24\nkey = none\n" WEB NFS_A
			  "[address nfs-b]\naddress = 10.77.0.102/24\nrole = data\nprefer = data2\n"
			  "[share a]\naddress = nfs-b\nnfs = nearest\n"
			  "[share b]\naddress = nfs-b\nnfs = one-server\n");
	assert_non_null(cluster);
	assert_string_equal(reached_through(cluster, "a", "web1"), "nfs-b");
	assert_string_equal(reached_through(cluster, "a", "web2"), "nfs-a");
	assert_string_equal(reached_through(cluster, "a", "web3"), "nfs-b");
	assert_string_equal(reached_through(cluster, "b", "web1"), "nfs-b");
	assert_string_equal(reached_through(cluster, "b", "web2"), "nfs-b");
}

static void refuses_what_is_wrong(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) {
		const struct refused *r = &refused[i];
		struct cluster *cluster = parse(r->text);
		if (cluster || report.count == 0)
			fail_msg("%s:%d: taken", __FILE__, r->row);
		if (strcmp(report.finding[0], r->finding) != 0)
			fail_msg("%s:%d: reported\n  %s\nexpected\n  %s", __FILE__, r->row,
				 report.finding[0], r->finding);
	}
}

static void a_refused_section_hides_only_itself(void **state)
{
	(void)state;
	assert_null(parse(TOP NODES "[host web2]\nspeed = 3\n" WEB));
	assert_int_equal(report.count, 1);
}

static void reads_the_node_file(void **state)
{
	(void)state;
	struct node_identity identity;
	const char *text = "name = web1\nsecret-key = " KEY_2 "\n";
	memset(&report, 0, sizeof(report));
	assert_true(node_identity_parse(&identity, "n", text, strlen(text), &report));
	assert_string_equal(identity.name, "web1");
	assert_int_equal(identity.secret_key[0], 2);
	assert_string_equal(mail_secrets(&identity.secrets)->password, "");

	static const char *const passwords[][2] = {{"se\"cret", "se\"cret"},
						   {"\"a #b\"", "a #b"},
						   {"'a \"b'", "a \"b"},
						   {"a b", "a b"},
						   {"\"a\\\"\\\\ #b\"", "a\"\\ #b"}};
	for (size_t i = 0; i < sizeof(passwords) / sizeof(passwords[0]); i++) {
		char file[256];
		snprintf(file, sizeof(file), "%smail-password = %s\n", text, passwords[i][0]);
		if (!node_identity_parse(&identity, "n", file, strlen(file), &report))
			fail_msg("%s", report.latest);
		assert_string_equal(mail_secrets(&identity.secrets)->password, passwords[i][1]);
	}
}

static const struct refused refused_node[] = {
	ROW("name = web1\n", "n: found no key \"secret-key\", expected one"),
	ROW("secret-key = " KEY_1 "\n", "n: found no key \"name\", expected one"),
	ROW("name = web1\nname = web2\nsecret-key = " KEY_1 "\n",
	    "n:2: name: found a second time, expected once"),
	ROW("name = web1\nsecret-key = " KEY_1 "x\n",
	    "n:2: secret-key: found no such key, expected 32 bytes in base64 (supervisor keygen)"),
	ROW("name = web1\nkey = " KEY_1 "\nsecret-key = " KEY_1 "\n",
	    "n:2: key: unknown key, expected name, secret-key, backup-password, backup-user, "
	    "backup-secret, backup-ssh-key, database-key, mail-password, acme-eab or "
	    "hetzner-token"),
	ROW("name = web1\nsecret-key = " KEY_1 "\nacme-eab = c2VjcmV0\n",
	    "n:3: acme-eab: found something else, expected KEYID:KEY with the key in base64url"),
	ROW("[node a]\nname = web1\nsecret-key = " KEY_1 "\n",
	    "n:1: node: found a section, expected KEY = VALUE lines only"),
};

static void refuses_a_wrong_node_file(void **state)
{
	(void)state;
	static const struct node_identity nothing;
	for (size_t i = 0; i < sizeof(refused_node) / sizeof(refused_node[0]); i++) {
		const struct refused *r = &refused_node[i];
		struct node_identity identity;
		memset(&report, 0, sizeof(report));
		if (node_identity_parse(&identity, "n", r->text, strlen(r->text), &report))
			fail_msg("%s:%d: taken", __FILE__, r->row);
		if (strcmp(report.finding[0], r->finding) != 0)
			fail_msg("%s:%d: reported\n  %s\nexpected\n  %s", __FILE__, r->row,
				 report.finding[0], r->finding);
		assert_memory_equal(&identity, &nothing, sizeof(identity));
	}
}

static int cleanup(void **state)
{
	(void)state;
	arena_free(&arena);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(takes_a_whole_cluster),
		cmocka_unit_test(takes_comments_and_a_port),
		cmocka_unit_test(takes_two_keys_or_none),
		cmocka_unit_test(takes_a_gateway_and_timers),
		cmocka_unit_test(takes_who_knows_names),
		cmocka_unit_test(takes_whom_to_ask_for_certificates),
		cmocka_unit_test(takes_what_moves_and_who_may_move_it),
		cmocka_unit_test(a_share_is_of_a_user_and_at_a_port),
		cmocka_unit_test(a_share_that_says_nothing_gets_what_suits_most),
		cmocka_unit_test(a_share_says_what_its_site_needs),
		cmocka_unit_test(a_share_may_have_many_names),
		cmocka_unit_test(the_nearest_server_is_another_one_for_each_node_of_a_role),
		cmocka_unit_test(refuses_what_is_wrong),
		cmocka_unit_test(a_refused_section_hides_only_itself),
		cmocka_unit_test(reads_the_node_file),
		cmocka_unit_test(refuses_a_wrong_node_file),
	};
	return cmocka_run_group_tests_name("cluster.conf and node.conf", tests, NULL, cleanup);
}
