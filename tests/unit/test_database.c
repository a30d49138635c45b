/* The sites' databases in the configuration: where they are, who is told of them, and by which
 * password. */
#include "tests/unit/config_files.h"

#include "services/sites/database/accounts/credentials.h"

#define TOP "cluster = demo\nvoters = php1\n"
#define REST                                                                       \
	"[node data1]\nrole = data\naddress = 10.77.0.11/24\nkey = " KEY_2         \
	"\ndisk = serial:data\n"                                                   \
	"[node php1]\nrole = php\naddress = 10.77.0.21/24\nkey = " KEY_1 "\n"      \
	"[node web1]\nrole = web\naddress = 10.77.0.31/24\nkey = " KEY_3 "\n"      \
	"[address web]\naddress = 10.77.0.100/24\nrole = web\nprefer = web1\n"     \
	"[address nfs-a]\naddress = 10.77.0.101/24\nrole = data\nprefer = data1\n" \
	"[address db]\naddress = 10.77.0.103/24\nrole = data\nprefer = data1\n"    \
	"[share b.example]\naddress = nfs-a\nnfs = nearest\n"                      \
	"[share a.example]\naddress = nfs-a\nuser = 1001\n"
#define NODE "name = php1\nsecret-key = " KEY_SECRET_1 "\n"

/* As python3 has it: urlsafe_b64encode(blake2b(b"database of a.example", key=…, digest_size=24)) */
#define PASSWORD "DB_PASSWORD=gpVcp8GxlQisi-U6Jm25Cp-aRmsz5NAi"

static void the_pages_of_a_site_are_told_of_its_own(void **state)
{
	(void)state;
	static const char *const expected[] = {"X=1", "DB_HOST=10.77.0.103", "DB_NAME=a.example",
					       "DB_USER=a.example", PASSWORD};
	config_file("cluster.conf", TOP "database = db\n" REST "database = yes\n");
	config_file("node.conf", NODE "database-key = " KEY_4 "\n");
	config_file("profiles/t.profile", "services = s@%{shares} all\n");
	config_file("services/s@.service",
		    "start = /bin/x\nenvironment = X=1\nenvironment = %{share.database}\n");
	config_file("services/all.service", "start = /bin/x [%{databases:,}] [%{leases.data:,}] "
					    "[%{shares.database:,}]\n");
	struct config *config = config_good("t", NULL);
	const struct words *a = &config_service(config, "s@a.example")->environment;
	assert_int_equal(a->count, 5);
	for (size_t i = 0; i < a->count; i++)
		assert_string_equal(a->word[i], expected[i]);
	assert_int_equal(config_service(config, "s@b.example")->environment.count, 1);
	/* No file server is to be made of the databases' address. */
	const struct words *all = &config_service(config, "all")->start.argv;
	assert_string_equal(all->word[1], "[db]");
	assert_string_equal(all->word[2], "[nfs-a]");
	assert_string_equal(all->word[3], "[a.example]");
	const struct cluster *cluster = config->cluster;
	assert_false(cluster_share_is_at(cluster_find_share(cluster, "b.example"),
					 cluster_database(cluster)));
	config_free(config);
}

static void what_does_not_fit_is_refused(void **state)
{
	(void)state;
	static const struct {
		const char *cluster, *node, *expected;
	} rows[] = {
		{TOP REST "database = yes\n", NODE,
		 "cluster.conf:31: database: found yes, but no \"database = ADDRESS\" at the top "
		 "of "
		 "the file, which says where the server is"},
		{TOP "database = web\n" REST, NODE,
		 "cluster.conf:3: database: found address \"web\" of role web, expected one of "
		 "role "
		 "data"},
		{TOP "database = nfs-a\n" REST, NODE,
		 "cluster.conf:30: address: found address \"nfs-a\", which is the databases', "
		 "expected another one"},
		{TOP "database = db\n" REST, NODE,
		 ": node.conf: found no key \"database-key\", expected one, the same on all data "
		 "and "
		 "php nodes: cluster.conf names a \"database\""},
	};
	config_file("profiles/t.profile", "services = s\n");
	config_file("services/s.service", "start = /bin/x\n");
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		config_file("cluster.conf", rows[i].cluster);
		config_file("node.conf", rows[i].node);
		config_refused((int)i, config_try("t", NULL), rows[i].expected);
	}
}

static void each_site_and_each_key_has_another_password(void **state)
{
	(void)state;
	const uint8_t one[KEY_BYTES] = {1}, two[KEY_BYTES] = {2};
	char a[DATABASE_PASSWORD_BYTES], b[DATABASE_PASSWORD_BYTES], c[DATABASE_PASSWORD_BYTES];

	database_password(one, "a.example", a);
	database_password(one, "b.example", b);
	database_password(two, "a.example", c);
	assert_int_equal(strlen(a), DATABASE_PASSWORD_BYTES - 1);
	assert_string_not_equal(a, b);
	assert_string_not_equal(a, c);
}

/* MediaWiki's installer refused the name of the site, for its dot. */
static void names_are_portable_and_no_two_sites_have_the_same(void **state)
{
	(void)state;
	static const char *const sites[] = {"my-shop.example.org",
					    "my.shop.example.org",
					    "my-shop-example.org",
					    "a-.b",
					    "a.-b",
					    "a...b",
					    "a--b",
					    "a..b",
					    "a-b",
					    "a.",
					    "a-",
					    "1und1.example",
					    "d1und1.example",
					    "mysql",
					    "sys",
					    "information.schema",
					    "event.scheduler",
					    "a-b-c-d-e-f-g-h-i-j-k-l.example",
					    "a-b-c-d-e-f-g-h-i-j-k-m.example"};
	enum { COUNT = sizeof(sites) / sizeof(sites[0]) };
	char name[COUNT][DATABASE_NAME_BYTES];

	for (size_t i = 0; i < COUNT; i++) {
		database_portable_name(sites[i], name[i]);
		assert_in_range(name[i][0], 'a', 'z');
		assert_int_equal(strspn(name[i], "abcdefghijklmnopqrstuvwxyz0123456789_"),
				 strlen(name[i]));
		assert_true(database_may_have_site_name(name[i]));
		for (size_t k = 0; k < i; k++)
			assert_string_not_equal(name[i], name[k]);
	}
	/* Stored databases have these names. The hash: blake2b(b"mysql", digest_size=32) of python3. */
	assert_string_equal(name[0], "my__shop_example_org");
	assert_string_equal(name[13], "mysql___13ff6a513b9262c5a3");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_pages_of_a_site_are_told_of_its_own),
		cmocka_unit_test(what_does_not_fit_is_refused),
		cmocka_unit_test(names_are_portable_and_no_two_sites_have_the_same),
		cmocka_unit_test(each_site_and_each_key_has_another_password),
	};
	return cmocka_run_group_tests_name("databases", tests, config_files_begin,
					   config_files_end);
}
