"""`htaccess = yes`, with the real nginx, lighttpd, Apache and PHP. Nearly every site that moved in had to be edited."""

import concurrent.futures
import http.client
import os
import random
import socket
import subprocess

import pytest

from apache_site import PASSWORDS, SCRIPT, YES, folder, get, put
from cached_pages import PAGE, cached, result
from front import Front, sites
from outside import whole_log
from supervised import BINARY, wait_for
from unpacked import PHP_VERSIONS
from web_site import TELL, pytestmark  # noqa: F401

SITES = {"a": YES + "closed = /closed *.sql\nno-php = /uploads\npassword = /team /.htpasswd\nlogin-limit = 20/1h", "b": "",
         "c": YES + "page-cache = 1h", "d": YES + "idle-stop = never\nroot = /public",
         "e": YES + "rewrite = front-controller\nno-php = /up", "f": YES + f"front-controllers = /shop/v2\nphp-version = {PHP_VERSIONS[0]}",
         "g": YES + "rewrite = front-controller\nrate-limit = *.php 3/1h\nupload = 1M\nphp = auto_prepend_file=/srv/g.example/waf.php"}


@pytest.fixture(scope="module")
def node():
    front = Front(sites(**SITES))
    front.change("page-cache/page-cache", "%{address}:", "127.0.0.1:")
    with front:
        yield front


def logs(node, service, text):
    wait_for(text, lambda: text in whole_log(node.supervised, f"{service}@a.example"))


def test_rules_rewrite_files_and_pages(node):
    path = folder(node, "RewriteEngine On\nRewriteRule ^(\\d)-large/.+\\.jpg$ img/$1.jpg [L]\nRewriteRule ^old$ /new [R=301,L]\n"
                  "RewriteRule ^shop/(.*) tell.php?route=$1 [QSA,L]\nErrorDocument 404 /name.txt\nHeader set X-Own yes\nDirectoryIndex a.php",
                  {"img/7.jpg": "picture", "tell.php": TELL})
    assert (get(node, f"{path}/7-large/shirt.jpg"), get(node, f"{path}/")) == ("picture", "ran")
    assert node.tell(f"{path}/shop/cart?n=1", host="a.example")["get"] == {"route": "cart", "n": "1"}
    assert node.enter(f"{path}/old", host="a.example").getheader("Location") == "https://a.example/new"
    assert node.ask(path, "a.example").getheader("Location") == f"http://a.example{path}/"
    assert [(one := node.ask(f"{path}/missing.php", "a.example")).status, one.body] == [404, b"a.example"]
    headers = dict(node.ask(f"{path}/a.txt", "a.example").getheaders())
    assert headers["X-Own"] == "yes" and not any(name.startswith("Site-") for name in headers)


def test_a_page_sees_the_same_request_as_without_apache(node):
    def seen(host):
        told = node.tell("/index.php/a%20b?x=%7e", host=host, method="POST", body="p=1", Content_Type="application/x-www-form-urlencoded",
                         source="127.0.0.9", X_Forwarded_For="2001:db8::7", X_Forwarded_Proto="https", Authorization="Bearer x", Cookie="c" * 9000)
        return {name: str(value).replace(host, "") for name, value in (told["server"] | told["post"]).items()}

    ours, plain = seen("a.example"), seen("b.example")
    assert (ours["REMOTE_ADDR"], ours["HTTPS"], ours["p"]) == ("2001:db8::7", "on", "1")
    assert not {name for name in plain if ours.get(name) != plain[name]} - {
        "REMOTE_PORT", "REQUEST_TIME", "REQUEST_TIME_FLOAT", "SERVER_SOFTWARE", "SERVER_PORT", "REDIRECT_STATUS", "FRONT_PROXY", "FPM_SOCKETS",
        "HTTP_CONTENT_LENGTH", "LISTEN_PID", "INVOCATION_ID"}


def test_denials_hold_for_files_and_go_by_the_clients_own_address(node):
    path = folder(node, "Order deny,allow\nDeny from all\nAllow from 127.0.0.1 127.0.0.5\n<Files *.css>\nAllow from all\n</Files>", {"a.css": "css"})
    assert [get(node, f"{path}/a.{ending}", source="127.0.0.5") for ending in ("txt", "php")] == ["text", "ran"]
    forged = {"source": "127.0.0.6", "X_Forwarded_For": "127.0.0.5", "Site_Client": "127.0.0.5 1 http 127.0.0.1 80", "Server_Software": "supervisor"}
    assert [get(node, f"{path}/a.{ending}", **forged) for ending in ("txt", "php", "css")] == [403, 403, "css"]
    put(node, ".users", PASSWORDS)
    path = folder(node, "AuthType Basic\nAuthName x\nAuthUserFile /srv/a.example/.users\nRequire valid-user")
    assert [node.enter(f"{path}/a.txt", who, host="a.example").status for who in ("", "ann:wrong", "ann:secret")] == [401, 401, 200]


@pytest.mark.parametrize("host", ["a.example", "b.example"])
def test_the_logs_and_settings_of_php_are_not_sent(node, host):
    """cPanel denies them for the whole server, so no .htaccess does."""
    names = ("error_log", "php.ini", "Error_Log", "error_log.html")
    path = folder(node, "RewriteEngine On\nRewriteRule ^go$ error_log [L]", dict.fromkeys(names, "text"), host)
    assert [get(node, f"{path}/{name}", host) for name in names] == [403, 403, 403, "text"]
    assert get(node, f"{path}/go", host) == (403 if host == "a.example" else 404)


@pytest.mark.parametrize("rules, expected", [
    ("SSLOptions +StrictRequire\nSSLRequireSSL", [403, 200]), ("<IfModule mod_ssl.c>\nSSLRequireSSL\n</IfModule>\nSatisfy any", [403, 200]),
    ('SSLRequireSSL\nSSLRequire %{HTTP_HOST} eq "a.example"', [403, 200]), ('SSLRequire %{HTTP_HOST} eq "www.a.example"', [200, 403]),
    ("SSLRequireSSL\nAuthType Basic\nAuthName x\nRequire valid-user", [403, 401]), ("SSLVerifyClient require", [500, 500])])
def test_a_folder_can_require_https(node, rules, expected):
    path = folder(node, rules, {"below/.htaccess": "Options -Indexes", "below/a.txt": "text"}) + "/below/a.txt"
    assert [node.ask(path, "a.example").status, node.enter(path, host="a.example").status] == expected


def test_the_index_files_and_error_pages_of_cpanel_are_found(node):
    def page(path):
        return (response := node.ask(path, "d.example")).status, response.body.decode()

    for name, text in {"404.shtml": 'no <!--#echo var="REDIRECT_URL" -->', "old/default.html": "default", "own/.htaccess": 'ErrorDocument 404 "own"',
                       "shut/.htaccess": "Require all denied"}.items():
        put(node, f"public/{name}", text, "d.example")
    assert [page(path) for path in ("/old/", "/gone", "/own/gone")] == [(200, "default"), (404, "no /gone"), (404, "own")]
    assert page("/shut/")[0] == 403 and "ErrorDocument" not in page("/shut/")[1]


def test_a_misspelt_denial_closes_its_folder_and_is_in_the_log(node):
    assert get(node, folder(node, "Requier all denied") + "/a.txt") == 500
    logs(node, "apache", "Invalid command 'Requier'")


@pytest.mark.parametrize("rules, name, expected", [
    ("AddHandler application/x-httpd-ea-php82 .php", "a.php", "ran"),
    ('<Files *.php>\nSetHandler "proxy:unix:/run/php@d.example|fcgi://localhost"\n</Files>', "a.php", "ran"),
    ("RemoveHandler .php\nAddType application/x-httpd-php .php", "a.php", "ran"), ("AddType application/x-httpd-php .html", "a.html", "ran"),
    ("Options +MultiViews", "b", "ran"), ("AddHandler fcgid-script .php", "a.php", "ran"),
    ("RemoveHandler .php", "a.php", 403), ("SetHandler default-handler", "a.php", 403), ("SetHandler Do_Not_Remove", "a.php", 403),
    ("php_flag engine off", "a.php", 403), ("<IfModule mod_php.c>\nphp_flag engine 0\n</IfModule>", "a.php", 403),
    ("AddHandler cgi-script .php", "a.php", 403), ("AddType text/plain .php", "a.php", 403), ("SetHandler redirect-handler", "a.php", 403),
    ("SetHandler application/x-httpd-php-source", "a.php", 403), ("SetHandler server-parsed", "a.php", 403),
    ("<Files *.php>\nSetHandler none\n</Files>", "a.php", 403),
    ("AddHandler application/x-httpd-php .jpg", "a.jpg", 403), ("AddHandler cgi-script .pl", "a.pl", 403),
    ("", "a.php.bak", 403), ("", "a.PHP5", 403), ("", "config.inc~", 403), ("", "a.phtml", 403),
    ("", "up.php.jpg", SCRIPT), ("", "up.php.html", SCRIPT)])
def test_a_script_is_run_or_refused_whatever_its_handler(node, rules, name, expected):
    assert get(node, folder(node, rules, {name if "." in name else f"{name}.php": SCRIPT}) + f"/{name}") == expected


@pytest.mark.parametrize("host", ["a.example", "f.example"])
def test_a_php_value_takes_effect_in_its_folder_alone(node, host):
    page = {"v.php": "<?php echo $first ?? '', ini_get('precision'), ' ', count($_POST), ' ', ini_get('allow_url_fopen');",
            "first.php": "<?php $first = 'first ';", "waf.php": "<?php $first = 'waf ';"}
    values = "php_value precision 7\nphp_value max_input_vars 1500\nphp_flag allow_url_fopen off\nphp_value auto_prepend_file first.php"
    paths = [folder(node, values, page, host), folder(node, "", page, host),
             folder(node, values, page | {".user.ini": "auto_prepend_file=waf.php"}, host)]
    form = {"method": "POST", "body": "&".join(f"f{n}=" for n in range(1200)), "Content_Type": "application/x-www-form-urlencoded"}
    for _ in range(8):
        found = [get(node, f"{path}/v.php", host, **form) for path in paths]
        assert found in (["first 7 1200 1", f"14 {cut} 1", "waf 7 1200 1"] for cut in (1000, 1001))


def test_a_php_value_holds_beside_the_keys_prepended_file_and_lifts_no_upload_limit(node):
    put(node, "waf.php", "<?php echo 'waf ';", "g.example")
    path = folder(node, "php_value precision 7\nphp_value post_max_size 1G", {"v.php": "<?php echo ini_get('precision');"}, "g.example")
    assert get(node, f"{path}/v.php", "g.example") == "waf 7"
    assert get(node, f"{path}/v.php", "g.example", method="POST", Content_Length="50000000") == 413


def test_the_section_of_an_earlier_php_only_switches_php_off(node):
    section = "<IfModule mod_php7.c>\nphp_value precision 7\nphp_admin_value a \\\n b\n<Files a.php>\nphp_flag engine off\n</Files>\n</IfModule>\n"
    path = folder(node, section + "php_value serialize_precision 5", {"v.php": "<?php echo ini_get('precision'), ini_get('serialize_precision');"})
    assert (get(node, f"{path}/a.php"), get(node, f"{path}/v.php")) == (403, "145")


def test_a_site_without_rules_has_its_front_controllers_and_error_pages(node):
    for host in ("e.example", "f.example"):
        for name in ("blog/index.php", "wp-content/index.php", "up/index.php", "shop/v2/index.php"):
            put(node, name, TELL, host)
    for path, script in {"/a/b": "/index.php", "/blog/old.php": "/blog/index.php", "/wp-content/x.css": "/index.php", "/up/x": "/index.php",
                         "/tag/a%2Fb": "/index.php"}.items():
        told = node.tell(f"{path}?q=%26", host="e.example", method="POST", body="p=1", Content_Type="application/x-www-form-urlencoded")
        assert (told["server"]["SCRIPT_NAME"], told["server"]["REQUEST_URI"]) == (script, f"{path}?q=%26")
        assert (told["get"], told["post"]) == ({"q": "&"}, {"p": "1"})
    assert node.tell("/shop/v2/cart", host="f.example")["server"]["SCRIPT_NAME"] == "/shop/v2/index.php"
    put(node, "404.html", "gone", "f.example")
    put(node, "500.html", "broken", "f.example")
    put(node, "fails.php", "<?php fail();", "f.example")
    assert [((one := node.ask(path, "f.example")).status, one.body) for path in ("/blog/x", "/fails.php")] == [(404, b"gone"), (500, b"broken")]


@pytest.mark.parametrize("rules, status", [
    ("Options -Indexes", 200), ("Require all denied", 403),
    ("RewriteEngine On\nRewriteRule ^old$ /new [L,R=301]\nRewriteRule \\.zip$ - [F]\nRewriteRule ^b https://b.example/", 200),
    ("RewriteEngine On\nRewriteRule ^page$ a.php [L]", 404), ("ErrorDocument 404 gone", 404), ("FallbackResource disabled", 404)])
def test_a_sites_own_routes_replace_the_front_controller(node, rules, status):
    assert node.ask(folder(node, rules, host="e.example") + "/missing", "e.example").status == status


def test_a_rate_limit_for_scripts_counts_the_pages_of_a_front_controller(node):
    assert [node.ask(path, "g.example", source="127.0.0.7").status for path in ("/", "/a", "/b.css", "/c", "/name.txt")] == [200, 200, 200, 429, 200]


def test_no_rewrite_leads_past_the_guards_of_the_cluster_file(node):
    """WordPress' own rules for a network serve /ANYTHING/wp-content."""
    guarded = ("closed/a.txt", "x/Dump.SQL", "uploads/a.php", "team/a.txt", ".env")
    for name in (*guarded, "uploads/a.txt"):
        put(node, name, "text")
    put(node, ".htpasswd", PASSWORDS)
    path = folder(node, "RewriteEngine On\nRewriteRule ^go$ /%{QUERY_STRING} [L]")
    assert get(node, f"{path}/go?uploads/a.txt") == "text"
    for number, name in enumerate(guarded):
        link = f"{path}/{number}{'.php' * name.endswith('.php')}"
        os.symlink(f"../{name}", node.path("a.example") / link[1:])
        assert (get(node, f"{path}/go?{name}"), get(node, link), get(node, f"/{name}")) == (403, 403, 301 if "team" in name else 403), name
    assert node.enter("/team/a.txt", host="a.example").status == 401
    wait_for("the password", lambda: node.enter("/team/a.txt", "ann:secret", host="a.example").body == b"text")
    assert 429 in {get(node, "/any/wp-login.php", method="POST", body="x", source="127.0.0.8") for _ in range(21)}


@pytest.mark.parametrize("name, mode", [("a.txt", 0o640), ("", 0o700)])
def test_what_its_mode_makes_private_is_not_sent(node, name, mode):
    path = folder(node, "")
    os.chown(file := node.path("a.example", f"{path[1:]}/{name}"), *[node.users["a.example"]] * 2)
    file.chmod(mode)
    assert (get(node, f"{path}/a.txt"), get(node, f"{path}/a.php")) == (403, "ran")


def test_a_hostile_file_reaches_neither_a_neighbour_nor_the_network(node):
    with socket.create_server(("127.0.0.1", 8099)) as server:
        server.setblocking(False)
        for target in ("http://127.0.0.1:8099/", "fcgi://127.0.0.1:8099/", "unix:/run/php@d.example|fcgi://localhost/srv/d.example/index.php"):
            assert get(node, folder(node, f'RewriteEngine On\nRewriteRule .* "{target}" [P]') + "/a.txt") in (403, 404)
        pytest.raises(BlockingIOError, server.accept)
    path = folder(node, "Options +Includes +ExecCGI", {
        "a.shtml": '<!--#exec cmd="echo x" --><!--#include file="0.txt" --><!--#include file="a.txt" -->',
        "n.php": "<?php echo @fsockopen('unix:///run/php@d.example') ? 'open' : 'closed';"})
    for number, target in enumerate(("/srv/b.example/name.txt", "/etc/passwd", "/etc/mime.types", "/proc/self/environ", "a.php")):
        os.symlink(target, node.path("a.example", f"{path[1:]}/{number}.txt"))
        assert get(node, f"{path}/{number}.txt") == 403
    assert get(node, f"{path}/a.shtml") == "[an error occurred while processing this directive]" * 2 + "text"
    assert get(node, f"{path}/n.php") == "closed"
    reads = folder(node, "Header set X-File \"expr=%{base64:%{file:/srv/b.example/name.txt}}\"")
    assert not node.ask(f"{reads}/a.txt", "a.example").getheader("X-File")


def test_large_bodies_pass_in_both_directions(node):
    data = random.Random(1).randbytes(5_000_001)
    path = folder(node, "", {"large.zip": data, "echo.php": "<?php echo file_get_contents('php://input');"})
    assert node.ask(f"{path}/large.zip", "a.example").body == data
    assert node.ask(f"{path}/large.zip", "a.example", Range="bytes=70000-199999").body == data[70000:200000]
    head = node.ask(f"{path}/large.zip", "a.example", "HEAD")
    assert head.getheader("Content-Length") == "5000001" and get(node, f"{path}/large.zip", If_None_Match=head.getheader("ETag")) == 304
    for body in (data, iter([data])):  # the second has no length
        assert node.ask(f"{path}/echo.php", "a.example", "PUT", body).body == data


def test_half_a_page_does_not_pass_for_a_whole_one(node):
    path = folder(node, "", {"dies.php": "<?php echo str_repeat('x', 300000); flush(); posix_kill(getmypid(), 9);"})
    pytest.raises(http.client.IncompleteRead, get, node, f"{path}/dies.php")


def test_more_clients_than_threads_are_served(node):
    path = folder(node, "", {"slow.php": "<?php usleep(10000); echo $_GET['n'];"})
    with concurrent.futures.ThreadPoolExecutor(150) as pool:
        assert list(pool.map(lambda n: get(node, f"{path}/slow.php?n={n}"), range(150))) == list(map(str, range(150)))
    assert node.supervised.status("apache@a.example")["starts"] == 1


def test_the_cache_stores_pages_and_forgets_files_soon(node):
    rules = "RewriteEngine On\nRewriteRule .* - [E=HTTP_AUTHORIZATION:%{HTTP:Authorization}]\nRewriteCond %{HTTP_HOST} .\nRewriteRule ^post$ page.php"
    path = folder(node, rules, {"page.php": PAGE}, "c.example")
    page = cached(node, f"{path}/post", host="c.example").body
    assert cached(node, f"{path}/a.txt", host="c.example").body == b"text"
    put(node, f"{path}/.htaccess", f"{rules}\n<Files a.txt>\nRequire all denied\n</Files>", "c.example")
    wait_for("the denial", lambda: get(node, f"{path}/a.txt", "c.example", source="127.0.0.6") == 403)
    assert node.ask(f"{path}/post", "c.example").body == page


@pytest.mark.parametrize("rules", [
    "Require ip 127.0.0.1", "deny from 127.0.0.6", "RewriteEngine On\nRewriteCond %{REMOTE_ADDR} 6$\nRewriteRule .* - [F]",
    "RewriteEngine On\nRewriteCond %{HTTP_REFERER} .\nRewriteRule .* - [F]", "<If \"-R '127.0.0.6'\">\nRequire all denied\n</If>"])
def test_the_cache_does_not_give_a_stranger_what_a_rule_gave_the_owner(node, rules):
    path = folder(node, rules, host="c.example")
    for name in ("a.txt", "a.php"):
        assert all(result(node, f"{path}/{name}", host="c.example").startswith("pass") for _ in range(3))
        assert get(node, f"{path}/{name}", "c.example", source="127.0.0.6", Referer="http://b.example/") == 403


def test_the_clusters_own_requests_pass_a_site_that_denies_all(node):
    assert get(node, "/name.txt", "d.example") == 404, "its document root is missing"
    put(node, "public/.htaccess", "RewriteEngine On\nRewriteRule ^page$ index.php", "d.example")
    put(node, "public/index.php", TELL, "d.example")
    assert {node.tell(path, host="d.example")["server"]["SCRIPT_FILENAME"] for path in ("/", "/page")} == {"/srv/d.example/public/index.php"}
    put(node, "public/.htaccess", "Require all denied", "d.example")
    assert get(node, "/denied", "d.example") == 403
    wait_for("the access log", lambda: any(b"GET /denied" in file.read_bytes() for file in node.path("d.example").glob(".logs/*")))


def test_apache_comes_and_goes_with_the_key_and_rests_with_its_site():
    with Front(sites(a="", b="")) as node:
        path = folder(node, "Require ip 127.0.0.1")
        for keys, expected in (("", 403), (YES, "ran"), ("", 403), (YES + "idle-stop = 5s", "ran")):
            node.reload(sites(a=keys, b=""))
            wait_for("the change", lambda: get(node, f"{path}/a.php") == expected and get(node, "/name.txt") == "a.example")
        assert node.tell("/", host="a.example")
        wait_for("its rest", lambda: "apache@" not in node.supervised.ctl("status").stdout)
        assert get(node, "/name.txt") == "a.example"


def test_a_site_with_apache_needs_its_own_user(tmp_path):
    (tmp_path / "cluster.conf").write_text(sites(a=YES, b=""))
    done = subprocess.run([BINARY, "check", tmp_path], capture_output=True, text=True)
    assert done.returncode != 0 and "htaccess" in done.stderr + done.stdout
