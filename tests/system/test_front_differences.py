"""A page sees the same request, and its client the same response, as on one server with nginx and php-fpm.

That server runs beside the cluster's, with the settings that every tutorial has. What this file leaves out of the comparison, the manual lists.
"""

import contextlib
import gzip
import http.client
import json
import pathlib
import random
import socket
import subprocess
import tempfile
import urllib.parse

import pytest

import web_site
from front import Front, sites
from supervised import wait_for
from unpacked import PHP_VERSION

pytestmark = web_site.pytestmark
KINDS = {"a": "idle-stop = never", "b": "", "c": "page-cache = 1h"}
HOSTS = [f"{name}.example" for name in KINDS]
PLAIN_PORT = 8080

PAGE = """<?php
$names = '/^(HTTP_(?!CONNECTION|ACCEPT_ENCODING|X_SERVED_BY|CONTENT_|TRANSFER_)|REQUEST_(METHOD|URI|SCHEME)|QUERY_STRING|SCRIPT_NAME|PATH_INFO'
    . '|PHP_SELF|PHP_AUTH|REMOTE_ADDR|CONTENT_)/';
$server = array_filter($_SERVER, fn($value, $name) => $value && preg_match($names, $name), ARRAY_FILTER_USE_BOTH);
$seen = $server + ['get' => $_GET, 'post' => $_POST, 'cookies' => $_COOKIE, 'body' => md5_file('php://input')];
file_put_contents(__DIR__ . '/seen.txt', json_encode($seen, JSON_INVALID_UTF8_SUBSTITUTE) . "\\n", FILE_APPEND);
foreach ($_GET['h'] ?? [] as $line) header($line, false);
http_response_code((int)($_GET['status'] ?? 200));
for ($part = 0; $part < 3 && !in_array(http_response_code(), [204, 304]); $part++) {
    echo str_repeat("part $part\\n", $_GET['lines'] ?? 100);
    if ($_GET['flush'] ?? 0) flush();
}
"""

NGINX = """daemon off; master_process off; pid pid; events {}
http {
    access_log off; client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; scgi_temp_path tmp; uwsgi_temp_path tmp;
    client_max_body_size 8m;
    server {
        listen 127.0.0.1:%d;
        root .;
        location / { try_files $uri /index.php$is_args$args; }
        location ~ \\.php(/|$) { fastcgi_split_path_info ^(.+?\\.php)(/.*)$; fastcgi_pass unix:%s/socket; %s }
    }
}"""
PARAMETERS = {"SCRIPT_FILENAME": "$document_root$fastcgi_script_name", "SCRIPT_NAME": "$fastcgi_script_name", "PATH_INFO": "$fastcgi_path_info",
              "REQUEST_SCHEME": "$scheme",
              **{name.upper(): f"${name}" for name in "query_string request_method request_uri content_type content_length remote_addr".split()}}


@pytest.fixture(scope="module")
def node():
    with Front(sites(**{name: f"{keys}\nrewrite = front-controller" for name, keys in KINDS.items()}, d="")) as front:
        for host in HOSTS:
            for name in ("index.php", "page.php"):
                front.file(host, name, PAGE)
        yield front


def is_open(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.fixture(scope="module")
def plain(node):
    """Its document root."""
    with tempfile.TemporaryDirectory() as name, contextlib.ExitStack() as stack:
        root = pathlib.Path(name)
        files = {"index.php": PAGE, "page.php": PAGE,
                 "nginx.conf": NGINX % (PLAIN_PORT, root, "".join(f"fastcgi_param {key} {value};" for key, value in PARAMETERS.items())),
                 "fpm.conf": f"error_log = {root}/log\n[www]\nlisten = {root}/socket\npm = static\npm.max_children = 1\n"}
        for file, text in files.items():
            (root / file).write_text(text)
        for command in (["/usr/sbin/nginx", "-p", root, "-c", "nginx.conf"],
                        [f"/usr/sbin/php-fpm{PHP_VERSION}", "-nFR", "-dexpose_php=0", "-y", root / "fpm.conf"]):
            stack.callback(stack.enter_context(subprocess.Popen(command)).terminate)
        wait_for("the plain server", lambda: is_open(PLAIN_PORT) and (root / "socket").exists())
        yield root


PATHS = ["/page.php", "/page.php", "/page.php/a/b.php", "/page.php/caf%C3%A9%20x", "/2024/hello/", "/made/up.css", "/a%2Bb+c"]
QUERIES = ["", "", "&q=a+b%20c", "&q=%c3%a4%2f%7E%41", "&a[]=1&a[]=2", "&x=%26%3D;y", "&q=50%", "&&", "&u=http://x/../y?z|{}"]
TRACKING = ["", "", "&utm_source=mail&gclid=1", "&fbclid=x"]
REQUEST_HEADERS = [
    ("Cookie", "_ga=1; wordpress_test_cookie=WP"), ("Cookie", "cookieyes-consent=a:1,b:2"), ("Cookie", "PHPSESSID=1; _fbp=2"),
    ("Authorization", "Basic YW5uYTp4"), ("Accept", "application/json"), ("Accept-Language", "de"), ("Accept-Encoding", "gzip"),
    ("If-None-Match", '"v1"'), ("If-Match", '"v0"'), ("If-Modified-Since", "Mon, 01 Jan 2024 00:00:00 GMT"), ("Range", "items=1-5"),
    ("If-Unmodified-Since", "Sun, 01 Jan 2023 00:00:00 GMT"), ("X-Forwarded-Port", "80"), ("X-Forwarded-For", "192.0.2.1"),
    ("X-Forwarded-Proto", "https"), ("X-Request-ID", "7"), ("Origin", "https://x.example"), ("Cache-Control", "no-cache")]
PRIVATE = ["Cache-Control: no-store", "Cache-Control: private, no-transform", "Set-Cookie: id=1", "Pragma: no-cache"]
RESPONSE_HEADERS = [["Content-Type: application/json", 'ETag: "v1"'], ["Last-Modified: Mon, 01 Jan 2024 00:00:00 GMT"],
                    ["Location: https://files.example/a?signature=1"], ["Set-Cookie: a=1", "Set-Cookie: b=2"], ["Link: </a>", "Link: </b>"],
                    ["Expires: 0"], ["Content-Disposition: attachment"], ["WWW-Authenticate: Basic realm=x"]]
FRAMING = {"date", "server", "connection", "content-length", "transfer-encoding", "content-encoding", "vary", "accept-ranges", "x-page-cache"}
OF_SPOOL = {"HTTP_X_FORWARDED_FOR", "HTTP_X_FORWARDED_HOST", "HTTP_X_FORWARDED_PROTO", "HTTP_X_HOST"}  # a chunked request gets them


def random_page(chance):
    headers = sum(chance.sample(RESPONSE_HEADERS, chance.randrange(3)), [chance.choice(PRIVATE)])
    query = {"h[]": headers, "status": chance.choice([200] * 8 + [201, 204, 301, 302, 304, 401, 404, 421, 500, 503]),
             "lines": chance.choice([1, 100, 100, 60000]), "flush": chance.randrange(2)}
    return f"{chance.choice(PATHS)}?{urllib.parse.urlencode(query, doseq=True)}{chance.choice(QUERIES)}"


def random_request(chance, page):
    method = chance.choice(["GET"] * 8 + ["HEAD", "HEAD", "POST", "POST", "PUT", "DELETE", "PROPFIND", "OPTIONS"])
    headers, body = dict(chance.sample(REQUEST_HEADERS, chance.randrange(4))), None
    if method in ("POST", "PUT", "PROPFIND"):
        headers["Content-Type"], body = chance.choice([("application/x-www-form-urlencoded", b"a=1&b[]=%C3%A4"), ("text/xml", bytes(1200000))])
        body = chance.choice([body, body, [body]])  # a list is sent in chunks
    return method, page + chance.choice(TRACKING), body, headers


def observe(port, root, host, request):
    """What the client got, and what each run of the page saw."""
    method, target, body, headers = request
    (root / "seen.txt").unlink(missing_ok=True)
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request(method, target, body, {"Host": host, **headers})
        response = connection.getresponse()
        content = gzip.decompress(response.read()) if response.getheader("Content-Encoding") else response.read()
    got = {name.lower(): response.getheader(name) for name in response.headers if name.lower() not in FRAMING}
    runs = (root / "seen.txt").read_text().splitlines()
    return {**json.loads(runs[0]), **got, "runs": len(runs), "status": response.status, "content": (len(content), hash(content))}


@pytest.mark.parametrize("seed", range(3))
def test_a_private_page_cannot_tell_the_cluster_from_one_server(node, plain, seed):
    """utm_source and some cookies once vanished, HEAD became GET, ETags became weak, and PHP_SELF lacked the script."""
    chance, differences = random.Random(seed), {}
    for _ in range(20):
        page = random_page(chance)
        for request in [random_request(chance, page) for _ in range(2)]:
            for host in HOSTS:
                expected, found = observe(PLAIN_PORT, plain, host, request), observe(80, node.path(host), host, request)
                for name in {*expected, *found} - (OF_SPOOL if isinstance(request[2], list) else set()):
                    if found.get(name) != expected.get(name):
                        differences[name] = (found.get(name), expected.get(name), host, *request[:2], request[3], type(request[2]))
    assert not differences, "\n".join(map(str, differences.items()))


@pytest.mark.parametrize("host", HOSTS)
def test_a_request_runs_although_its_sender_leaves(node, host):
    """Applications start background jobs like this. With MSG_MORE, the request and its end come in one packet."""
    node.file(host, "job.php", "<?php header('Cache-Control: no-store'); file_put_contents('jobs.txt', $_REQUEST['a'], FILE_APPEND);")
    jobs = node.path(host, "jobs.txt")
    for number in range(8):
        with socket.create_connection(("127.0.0.1", 80)) as connection:
            method, rest = ("POST", "Content-Length: 1\r\n\r\nx") if number % 2 else ("GET", "\r\n")
            connection.send(f"{method} /job.php?a={number} HTTP/1.1\r\nHost: {host}\r\n{rest}".encode(), socket.MSG_MORE)
    wait_for("all jobs", lambda: jobs.exists() and sorted(jobs.read_text()) == list("01234567"))


@pytest.mark.parametrize("host", HOSTS)
def test_a_careless_header_does_not_cost_the_page(node, host):
    for headers in (["Last Modified: today"], ["X-Space : 1"], ["Content-Length:"], ["Expires: 0", "Expires: 1"],
                    ["X-Accel-Redirect: /name.txt"], ["X-Sendfile: /srv/a.example/name.txt"], ["X-Long: " + "x" * 10000]):
        assert node.ask("/page.php?" + urllib.parse.urlencode({"h[]": headers}, doseq=True), host).body.endswith(b"part 2\n"), headers


def test_php_fpm_runs_only_scripts_and_keeps_its_status_page(node):
    for name in ("picture.jpg", "archive.phar", "self.php"):
        node.file("d.example", name, "<?php echo 'ran as ', filter_input(INPUT_SERVER, 'PHP_SELF');")
    assert node.ask("/self.php/.status", "d.example").body == b"ran as /self.php/.status"
    for path in ("/picture.jpg/x.php", "/archive.phar/x.php", "/.status"):
        assert node.ask(path, "d.example").status in (403, 404)
