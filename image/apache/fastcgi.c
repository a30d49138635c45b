/* FastCGI 1.0. The response keeps its status line and its chunks: lighttpd reads both. */
#include "site.h"

#include <apr_lib.h>
#include <apr_portable.h>
#include <poll.h>
#include <sys/un.h>
#include <unistd.h>
#include <util_varbuf.h>

enum { BEGIN_REQUEST = 1, END_REQUEST = 3, PARAMS, STDIN, STDOUT };
enum { HEADER_BYTES = 8, CONTENT_MAX = 65535, PARAMS_MAX = 1 << 17 };

/* No large buffer is on the stack: each thread would keep its pages. */
struct record {
	unsigned char header[HEADER_BYTES];
	char *content; /* for apr_bucket_free() */
	size_t bytes, padding;
};

static ap_filter_rec_t *output_filter;

static bool receive(apr_socket_t *from, char *data, size_t bytes)
{
	for (size_t part = bytes; bytes > 0; data += part, bytes -= part, part = bytes)
		if (apr_socket_recv(from, data, &part) != APR_SUCCESS)
			return false;
	return true;
}

/* False: the next one is cut off, or of another type. */
static bool read_record(const struct call *call, int type, struct record *record)
{
	apr_socket_t *from = ap_get_conn_socket(call->connection);

	if (!receive(from, (char *)record->header, HEADER_BYTES) || record->header[0] != 1 ||
	    record->header[1] != type)
		return false;
	record->bytes = (size_t)record->header[4] << 8 | record->header[5];
	record->padding = record->header[6];
	record->content =
		apr_bucket_alloc(record->bytes + record->padding, call->connection->bucket_alloc);
	if (!record->content)
		return false;
	if (receive(from, record->content, record->bytes + record->padding))
		return true;
	apr_bucket_free(record->content);
	return false;
}

/* More than is left, if it is cut off. */
static size_t take_length(const char **at, const char *end)
{
	const int bytes = *at < end && **at & 0x80 ? 4 : 1;
	size_t length = 0;

	if (end - *at < bytes)
		return PARAMS_MAX + 1;
	for (int i = 0; i < bytes; i++)
		length = length << 8 | (unsigned char)*(*at)++;
	return length & INT32_MAX;
}

static bool parse_params(struct call *call, const char *at, const char *end)
{
	apr_pool_t *pool = call->connection->pool;

	while (at < end) {
		const size_t name = take_length(&at, end), value = take_length(&at, end);
		if (name + value > (size_t)(end - at))
			return false;
		apr_table_setn(call->params, apr_pstrmemdup(pool, at, name),
			       apr_pstrmemdup(pool, at + name, value));
		at += name + value;
	}
	return true;
}

bool fastcgi_read_params(struct call *call)
{
	conn_rec *c = call->connection;
	struct record record;
	struct ap_varbuf pairs;

	ap_varbuf_init(c->pool, &pairs, 0);
	pairs.strlen = 0;
	call->params = apr_table_make(c->pool, 64);
	call->received = apr_brigade_create(c->pool, c->bucket_alloc);
	for (int type = BEGIN_REQUEST;
	     pairs.strlen <= PARAMS_MAX && read_record(call, type, &record); type = PARAMS) {
		apr_brigade_write(call->received, NULL, NULL, (char *)record.header, HEADER_BYTES);
		apr_brigade_write(call->received, NULL, NULL, record.content,
				  record.bytes + record.padding);
		if (type == PARAMS)
			ap_varbuf_strmemcat(&pairs, record.content, (int)record.bytes);
		apr_bucket_free(record.content);
		call->id = (unsigned)record.header[2] << 8 | record.header[3];
		if (type == PARAMS && record.bytes == 0)
			return parse_params(call, pairs.buf, pairs.buf + pairs.strlen);
	}
	return false;
}

/* ---- the request */

static apr_bucket *body_bucket(struct call *call);

/* As a socket's bucket does, it becomes the next piece, and puts another of its kind behind it. */
static apr_status_t read_body(apr_bucket *bucket, const char **data, apr_size_t *bytes,
			      apr_read_type_e how)
{
	struct call *call = bucket->data;
	struct record record;

	if (!read_record(call, STDIN, &record))
		return APR_ECONNABORTED;
	apr_bucket_heap_make(bucket, record.content, record.bytes, apr_bucket_free);
	if (record.bytes > 0)
		APR_BUCKET_INSERT_AFTER(bucket, body_bucket(call));
	return apr_bucket_read(bucket, data, bytes, how);
}

static apr_bucket *body_bucket(struct call *call)
{
	static const apr_bucket_type_t type = {"FASTCGI",
					       5,
					       APR_BUCKET_DATA,
					       apr_bucket_destroy_noop,
					       read_body,
					       apr_bucket_setaside_notimpl,
					       apr_bucket_split_notimpl,
					       apr_bucket_copy_notimpl};
	apr_bucket *bucket = apr_bucket_socket_create(NULL, call->connection->bucket_alloc);

	bucket->type = &type;
	bucket->data = call;
	return bucket;
}

static int put_header(void *owner, const char *param, const char *value)
{
	/* The web node has dealt with these. */
	static const char framing[] =
		"Host,Expect,Content-Length,Content-Type,Transfer-Encoding,Upgrade";
	apr_bucket_brigade *head = owner;

	if (strncmp(param, "HTTP_", 5) != 0)
		return true;
	char *name = apr_pstrdup(head->p, param + 5);
	for (char *at = name; *at; at++)
		*at = (char)(*at == '_'			   ? '-'
			     : at == name || at[-1] == '-' ? *at
							   : apr_tolower(*at));
	if (!ap_find_token(head->p, framing, name))
		apr_brigade_putstrs(head, NULL, NULL, name, ": ", value, CRLF, NULL);
	return true;
}

static apr_status_t put_request(conn_rec *c, apr_bucket_brigade *to, apr_socket_t *socket)
{
	const char *host = call_param(c, "HTTP_HOST"), *type = call_param(c, "CONTENT_TYPE"),
		   *length = call_param(c, "CONTENT_LENGTH"),
		   *method = call_param(c, "REQUEST_METHOD");

	if (!call_of(c))
		return AP_DECLINED;
	apr_brigade_putstrs(to, NULL, NULL, method, " ", call_param(c, "REQUEST_URI"),
			    " HTTP/1.1" CRLF "Host: ",
			    *host ? host : c->base_server->server_hostname, CRLF, NULL);
	if (*type)
		apr_brigade_putstrs(to, NULL, NULL, "Content-Type: ", type, CRLF, NULL);
	if (*length && (*length != '0' || strcmp(method, "GET") != 0))
		apr_brigade_putstrs(to, NULL, NULL, "Content-Length: ", length, CRLF, NULL);
	apr_table_do(put_header, to, call_of(c)->params, NULL);
	apr_brigade_puts(to, NULL, NULL, CRLF);
	APR_BRIGADE_INSERT_TAIL(to, body_bucket(call_of(c)));
	return APR_SUCCESS;
}

/* ---- the response */

/* With the content of END_REQUEST, which is all zeros. */
static void put_record_before(apr_bucket *bucket, const struct call *call, char type, size_t bytes)
{
	const char record[2 * HEADER_BYTES] = {
		1, type, (char)(call->id >> 8), (char)call->id, (char)(bytes >> 8), (char)bytes};

	APR_BUCKET_INSERT_BEFORE(
		bucket,
		apr_bucket_heap_create(record, type == END_REQUEST ? sizeof(record) : HEADER_BYTES,
				       NULL, bucket->list));
}

static apr_status_t frame(ap_filter_t *filter, apr_bucket_brigade *response)
{
	const char *data = NULL;
	apr_size_t bytes = 0;

	for (apr_bucket *bucket = APR_BRIGADE_FIRST(response);
	     bucket != APR_BRIGADE_SENTINEL(response); bucket = APR_BUCKET_NEXT(bucket)) {
		if (bucket->length == (apr_size_t)-1 &&
		    apr_bucket_read(bucket, &data, &bytes, APR_BLOCK_READ) != APR_SUCCESS)
			return APR_EGENERAL;
		if (bucket->length > CONTENT_MAX &&
		    apr_bucket_split(bucket, CONTENT_MAX) != APR_SUCCESS)
			return APR_EGENERAL;
		if (bucket->length > 0 || AP_BUCKET_IS_EOR(bucket))
			put_record_before(bucket, filter->ctx, STDOUT, bucket->length);
		if (AP_BUCKET_IS_EOR(bucket))
			put_record_before(bucket, filter->ctx, END_REQUEST, HEADER_BYTES);
	}
	return ap_pass_brigade(filter->next, response);
}

void fastcgi_translate(struct call *call)
{
	apr_brigade_cleanup(call->received);
	ap_add_output_filter_handle(output_filter, call, NULL, call->connection);
}

/* ---- the cluster's own requests */

static bool send_all(int to, const char *data, ssize_t bytes)
{
	for (ssize_t part = 0; bytes > 0; data += part, bytes -= part)
		if ((part = send(to, data, (size_t)bytes, MSG_NOSIGNAL)) <= 0)
			return false;
	return true;
}

static void copy(int client, int php)
{
	struct pollfd ends[] = {{client, POLLIN, 0}, {php, POLLIN, 0}};
	char data[AP_IOBUFSIZE];

	while (poll(ends, 2, -1) > 0) {
		const bool from_php = ends[1].revents != 0;
		const ssize_t bytes = read(ends[from_php].fd, data, sizeof(data));
		if (bytes <= 0 || !send_all(ends[!from_php].fd, data, bytes))
			return;
	}
}

void fastcgi_pass_through(struct call *call)
{
	conn_rec *c = call->connection;
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	const int php = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	int client = -1;
	char *received = NULL;
	apr_size_t bytes = 0;

	apr_cpystrn(address.sun_path, site_php_socket, sizeof(address.sun_path));
	apr_socket_timeout_set(ap_get_conn_socket(c), -1);
	apr_os_sock_get(&client, ap_get_conn_socket(c));
	apr_brigade_pflatten(call->received, &received, &bytes, c->pool);
	if (php < 0 || connect(php, (struct sockaddr *)&address, sizeof(address)) < 0)
		ap_log_cerror(APLOG_MARK, APLOG_ERR, errno, c, "connect to %s", site_php_socket);
	else if (send_all(php, received, (ssize_t)bytes))
		copy(client, php);
	if (php >= 0)
		close(php);
}

void fastcgi_register(void)
{
	ap_hook_insert_network_bucket(put_request, NULL, NULL, APR_HOOK_MIDDLE);
	output_filter = ap_register_output_filter("SITE_FASTCGI", frame, NULL, AP_FTYPE_CONNECTION);
}
