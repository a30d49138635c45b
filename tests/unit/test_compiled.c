/* The compiler's result as bytes: all of it arrives, and nothing wrong is accepted. */
#include "tests/unit/config_files.h"

#include "src/base/embedded.h"
#include "src/config/compiled.h"

struct result {
	uint8_t *bytes;
	size_t size;
};

static struct result encode(const struct config *config, const struct config_report *report)
{
	struct result result = {.size = compiled_encode(config, report, NULL)};

	result.bytes = malloc(result.size);
	assert_int_equal(compiled_encode(config, report, result.bytes), result.size);
	return result;
}

/* NULL if the bytes are valid; they must then be the only encoding of what they say. */
static const char *problem_of(const uint8_t *bytes, size_t size)
{
	static struct config_report report;
	struct config *config;
	const char *problem = compiled_decode(bytes, size, &config, &report);

	if (problem) {
		assert_null(config);
		return problem;
	}
	const struct result again = encode(config, &report);
	assert_int_equal(again.size, size);
	assert_int_equal(memcmp(again.bytes, bytes, size), 0);
	free(again.bytes);
	config_free(config);
	return NULL;
}

/* Frees `config`. */
static struct config *send_over(struct config *config)
{
	const struct result result = encode(config, &config_report);
	struct config *received;

	config_free(config);
	assert_null(problem_of(result.bytes, result.size));
	assert_null(compiled_decode(result.bytes, result.size, &received, &config_report));
	free(result.bytes);
	return received;
}

/* ---- no field is forgotten */

/* Sets the bytes of a type that belong to a member. Only gcc knows them. */
#if __has_builtin(__builtin_clear_padding)
#define CLEAR_PADDING __builtin_clear_padding
#else
#define CLEAR_PADDING (void)
#endif
#define MEMBERS_OF(type)                             \
	if (strcmp(name, #type) == 0) {              \
		static type value;                   \
		memset(&value, 0xff, sizeof(value)); \
		CLEAR_PADDING(&value);               \
		return (const uint8_t *)&value;      \
	}

static const uint8_t *member_bytes(const char *name)
{
	MEMBERS_OF(struct config)
	MEMBERS_OF(struct config_report)
	MEMBERS_OF(struct sysctl_def)
	MEMBERS_OF(struct cluster)
	MEMBERS_OF(struct cluster_node)
	MEMBERS_OF(struct cluster_address)
	MEMBERS_OF(struct service_def)
	MEMBERS_OF(struct words)
	MEMBERS_OF(struct command)
	MEMBERS_OF(struct condition)
	MEMBERS_OF(struct listen_def)
	MEMBERS_OF(struct limit_def)
	MEMBERS_OF(struct template_def)
	MEMBERS_OF(struct environment_file)
	MEMBERS_OF(struct slice)
	MEMBERS_OF(struct cage)
	MEMBERS_OF(struct process_share)
	fail_msg("%s is missing in this list", name);
	return NULL;
}

static bool has_row(const struct codec_layout *layout, size_t at)
{
	for (const struct codec_field *field = layout->field; field->name; field++) {
		const bool counted = field->kind == CODEC_ARRAY || field->kind == CODEC_VECTOR;
		if (at - field->at < field->bytes ||
		    (counted && at - field->count_at < sizeof(size_t)))
			return true;
	}
	return false;
}

static void expect_all_rows(const struct codec_layout *layout)
{
	for (size_t at = 0; at < layout->bytes; at++)
		if (!has_row(layout, at) && member_bytes(layout->type)[at])
			fail_msg("src/config/compiled.c has no row for byte %zu of %s", at,
				 layout->type);
	for (const struct codec_field *field = layout->field; field->name; field++)
		if (field->of)
			expect_all_rows(field->of);
}

/* Even a bool that was put into a struct's padding, where no sizeof notices it. */
static void test_each_field_of_each_struct_has_a_row(void **state)
{
	(void)state;
	expect_all_rows(&compiled_config_layout);
	expect_all_rows(&compiled_report_layout);
}

/* ---- what is valid arrives */

static void expect_same_words(const struct words *sent, const struct words *got)
{
	assert_int_equal(got->count, sent->count);
	for (size_t i = 0; i < sent->count; i++)
		assert_string_equal(got->word[i], sent->word[i]);
	assert_true(got->count == 0 || !got->word[got->count]);
}

static void expect_same_service(const struct service_def *sent, const struct service_def *got)
{
	assert_string_equal(got->name, sent->name);
	assert_string_equal(got->file, sent->file);
	assert_memory_equal(got->digest, sent->digest, DIGEST_BYTES);
	assert_int_equal(got->pool, sent->pool);
	assert_int_equal(got->nice, sent->nice);
	assert_int_equal(got->of_site, sent->of_site);
	expect_same_words(&sent->start.argv, &got->start.argv);
	expect_same_words(&sent->environment, &got->environment);
	expect_same_words(&sent->cage.paths[CAGE_EXECUTE], &got->cage.paths[CAGE_EXECUTE]);
	assert_int_equal(got->template_count, sent->template_count);
	for (size_t i = 0; i < sent->template_count; i++)
		assert_string_equal(got->template[i].text, sent->template[i].text);
}

static void expect_profile_arrives(const char *profile, const char *node)
{
	struct config *sent = config_good(profile, node),
		      *got = send_over(config_good(profile, node));

	assert_true(sent->service_count > 0);
	assert_int_equal(got->service_count, sent->service_count);
	for (size_t i = 0; i < sent->service_count; i++)
		expect_same_service(&sent->service[i], &got->service[i]);
	assert_ptr_equal(got->self, cluster_find_node(got->cluster, node));
	assert_ptr_equal(got->cluster->address[2].prefer, cluster_find_node(got->cluster, "data2"));
	assert_string_equal(got->cluster_text, sent->cluster_text);
	assert_memory_equal(got->secret_key, sent->secret_key, KEY_BYTES);
	assert_int_equal(sent->cluster->share_count, 2);
	assert_true(got->cluster->share_count == 0 && !got->cluster->share &&
		    !got->cluster->certificates && !got->cluster->ssh && !got->cluster->settings);
	config_free(sent);
	config_free(got);
}

static void test_each_shipped_profile_arrives_without_its_sites(void **state)
{
	size_t profiles = 0;

	(void)state;
	config_file("cluster.conf", CLUSTER_CONF
		    "[node host1]\nrole = host\naddress = 10.77.0.1/24\nkey = none\n"
		    "[node witness1]\nrole = witness\naddress = 10.77.0.2/24\nkey = none\n");
	config_file("node.conf", "name = data1\nsecret-key = " KEY_SECRET_1 "\n");
	for (size_t i = 0; i < embedded_file_count; i++) {
		char profile[NAME_BYTES], node[NAME_BYTES + 1];
		if (sscanf(embedded_files[i].name, "profiles/%30[^.]", profile) != 1)
			continue;
		snprintf(node, sizeof(node), "%s1", profile);
		expect_profile_arrives(profile, node);
		profiles++;
	}
	assert_true(profiles >= 4);
}

static void test_findings_arrive_without_a_configuration(void **state)
{
	(void)state;
	memset(&config_report, 0, sizeof(config_report));
	for (int line = 1; line <= CONFIG_FINDINGS_MAX + 6; line++)
		config_report_add(&config_report, "cluster.conf", line, "%0500d", line);
	const struct config_report sent = config_report;
	assert_null(send_over(NULL));
	assert_int_equal(config_report.count, CONFIG_FINDINGS_MAX + 6);
	for (size_t i = 0; i < CONFIG_FINDINGS_MAX; i++)
		assert_string_equal(config_report.finding[i], sent.finding[i]);
}

/* Larger than the compiler makes anything today. */
static void test_the_format_has_no_small_limit(void **state)
{
	const size_t megabytes = 20 << 20, words = 100000;
	struct config *config = config_empty("t");
	struct service_def *def = arena_alloc(&config->arena, SERVICES_MAX * sizeof(*def));
	char *text = memset(arena_alloc(&config->arena, megabytes + 1), 'x', megabytes);
	struct template_def template = {"t.in", "/t", text, megabytes, false};

	(void)state;
	for (size_t i = 0; i < SERVICES_MAX; i++) {
		def[i] = (struct service_def){.instance = "",
					      .file = "",
					      .description = "",
					      .kind = SERVICE_GROUP,
					      .pool = -1};
		snprintf(def[i].name, sizeof(def[i].name), "s%zu", i);
	}
	def->template = &template;
	def->template_count = 1;
	def->hidden = (struct words){arena_alloc(&config->arena, words * sizeof(char *)), words};
	for (size_t i = 0; i < words; i++)
		def->hidden.word[i] = text + megabytes - 10;
	config->service = def;
	config->service_count = SERVICES_MAX;

	config = send_over(config);
	assert_int_equal(config->service_count, SERVICES_MAX);
	assert_int_equal(strlen(config->service->template->text), megabytes);
	assert_string_equal(config->service->hidden.word[words - 1], "xxxxxxxxxx");
	config_free(config);
}

/* ---- what is wrong does not */

/* Its services are a:1, a and b. */
static struct config *small_config(void)
{
	config_file("cluster.conf", CLUSTER_CONF);
	config_file("profiles/t.profile", "services = b\n");
	config_file("services/a.service", "start = /bin/a\ninstances = 1\n");
	config_file("services/b.service",
		    "start = @b\nrequires = a\nlisten = unix /run/b\nlisten = tcp 0.0.0.0:80\n"
		    "when = lease web\ntemplate = b.in -> /run/b.conf\nslice = s\n"
		    "runtime-directory = b\nlimit-nofile = 10\n");
	config_file("services/b/b.in", "%{shares}\n");
	return config_good("t", "web1");
}

static void test_a_result_that_is_cut_or_changed_is_refused_or_whole(void **state)
{
	struct config *config = small_config();
	const struct result result = encode(config, &config_report);
	size_t refused = 0;

	(void)state;
	config_free(config);
	for (size_t i = 0; i < result.size; i++) {
		uint8_t *cut = memcpy(malloc(i + 1), result.bytes, i + 1);
		assert_int_equal(problem_of(cut, i + 1) == NULL, i + 1 == result.size);
		free(cut);
		result.bytes[i] ^= 0x82;
		refused += problem_of(result.bytes, result.size) != NULL;
		result.bytes[i] ^= 0x82;
	}
	/* Any set of ports is a valid one. */
	assert_in_range(refused, (result.size - (UINT16_MAX + 1) / 8) / 3, result.size - 1);
	uint8_t *longer = memcpy(calloc(1, result.size + 1), result.bytes, result.size);
	assert_string_equal(problem_of(longer, result.size + 1), "bytes after the end");
	free(longer);
	free(result.bytes);
}

static void expect_problem(struct config *config, const char *expected, const char *change)
{
	const struct result result = encode(config, &config_report);
	const char *problem = problem_of(result.bytes, result.size);

	if (!problem || strcmp(problem, expected) != 0)
		fail_msg("%s: found %s, expected %s", change, problem ? problem : "none", expected);
	free(result.bytes);
	config_free(config);
}

#define REFUSED(change, expected) \
	(c = small_config(), b = &c->service[2], change, expect_problem(c, expected, #change))

static void test_each_wrong_service_is_refused(void **state)
{
	struct service_def *b;
	struct config *c;

	(void)state;
	REFUSED(memset(&b->standby, 2, 1), "standby");
	REFUSED(b->kind = SERVICE_POOL + 1, "kind");
	REFUSED(b->reads_cluster[CLUSTER_PARTS - 1] = CLUSTER_FOLLOWS, "reads_cluster");
	REFUSED(b->nice = -21, "nice");
	REFUSED(b->uid = (uid_t)-1, "uid");
	REFUSED(b->limit_restarts = RESTART_LIMIT_MAX + 1, "limit_restarts");
	REFUSED(b->group_count = SERVICE_GROUPS_MAX + 1, "groups");
	REFUSED(b->file = NULL, "file");
	REFUSED(b->start.argv.word[0] = NULL, "word");
	REFUSED(strcpy(b->name, "../x"), "name");
	REFUSED(strcpy(b->name, "a"), "name");
	REFUSED(b->slice.name = "s/..", "slice");
	REFUSED(b->runtime_directories.word[0] = (char *)"..", "runtime_directories");
	REFUSED(b->requires[0] = 2, "requires");
	REFUSED((b->requires[1] = b->requires[0], b->requires_count = 2), "requires");
	REFUSED(c->service[1].wants[0] = UINT16_MAX, "wants");
	REFUSED((b->conflicts = (uint16_t[]){3}, b->conflicts_count = 1), "conflicts");
	REFUSED(b->pool = 0, "pool");
	REFUSED(b->pool = 3, "pool");
	REFUSED(b->start.argv.count = 0, "start");
	REFUSED(b->stop.builtin = true, "command");
	REFUSED(b->on_limit = LIMIT_COMMAND, "command");
	REFUSED(b->check = b->start, "check");
	REFUSED((b->ready = READY_PID_FILE, b->ready_text = "pid-file"), "ready");
	REFUSED((b->ready = READY_FD, b->ready_text = "fd 4", b->ready_fd = 4), "ready");
	REFUSED(b->condition->argument = NULL, "condition");
	REFUSED(b->condition->argument = "none", "condition");
	REFUSED(b->template->size++, "template");
	REFUSED(b->listen[0].address_length--, "listen");
	REFUSED(b->listen[1].address_length = 129, "address_length");
	REFUSED(b->listen[1] = b->listen[0], "listen");
}

static void test_each_wrong_cluster_is_refused(void **state)
{
	struct service_def *b;
	struct config *c;

	(void)state;
	REFUSED(c->cluster = NULL, "condition");
	REFUSED(c->self = NULL, "self");
	REFUSED(c->cluster->node[4].id = 7, "self");
	REFUSED(c->cluster->node[0].id = 2, "id");
	REFUSED(c->node = "web2", "node");
	REFUSED(c->cluster->node[0].key_count = KEYS_MAX + 1, "key_count");
	REFUSED(c->cluster->node[0].address.length = 33, "address.length");
	REFUSED(c->cluster->address[0].prefer = &c->cluster->node[6], "address");
	REFUSED(c->cluster->voter_count++, "voter_count");
	REFUSED(c->cluster->timers.lease = 0, "timers.lease");
	REFUSED(c->cluster_size++, "cluster_text");
	(void)b;
	expect_problem(NULL, "refused without a finding", "no configuration");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, config_files_begin, config_files_end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_each_field_of_each_struct_has_a_row),
		TEST(test_each_shipped_profile_arrives_without_its_sites),
		TEST(test_findings_arrive_without_a_configuration),
		TEST(test_the_format_has_no_small_limit),
		TEST(test_a_result_that_is_cut_or_changed_is_refused_or_whole),
		TEST(test_each_wrong_service_is_refused),
		TEST(test_each_wrong_cluster_is_refused),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
