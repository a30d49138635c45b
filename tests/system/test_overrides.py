"""An older served.lua.in passed `check` beside `htaccess = yes`, and then sent the files that Apache would deny."""

import pathlib
import subprocess

import pytest

import test_web_server
from front import NODES, Front, sites
from supervised import BINARY, source_of

pytestmark = test_web_server.pytestmark
RELEASED = pathlib.Path(__file__).with_name("released")
TOP_KEYS = "login-limit = 9/1m\nphp-version = 8.4\nhtaccess-deny = yes\nclient-requests = 50\nproxy-protocol-from = 192.0.2.1\n"
SITE_KEYS = """htaccess = yes
shell = yes
old-path = /home/shop
php-extensions = gmp
total-memory = 1G
cpu = 50%
processes = 200
open-files = 200
root = /public
host-root = b.example /b
front-controllers = /
closed = /a
no-php = /b
password = /c /.htpasswd
requests = 20
rate-limit = /search 5/1s
login-limit = 5/1m
https = redirect
hsts = 1
header = X-A: b
redirect = /d /e
"""


def check(folder, files, keys="", top=""):
    """Its errors."""
    (folder / "cluster.conf").write_text(f"{top}{NODES}[site a.example]\naddress = nfs\nuser = 1001\n{keys}\n")
    for name, text in files.items():
        (folder / "services" / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / "services" / name).write_text(text)
    done = subprocess.run([BINARY, "check", folder], capture_output=True, text=True, check=False)
    return done.stderr if done.returncode else ""


def released(*names):
    return {f"lighttpd/{name}": (RELEASED / name).read_text() for name in names}


@pytest.mark.parametrize("name, keys, top, refused", [
    ("served.lua.in", "htaccess = yes", "", "htaccess of a.example"),
    ("served.lua.in", "htaccess = No\npassword = /c /.htpasswd\nidle-stop = 1m", "htaccess-deny = no\n", None),
    ("served.lua.in", "", "htaccess-deny = yes\n", "htaccess-deny of cluster.conf"),
    ("served.lua.in", "login-limit = 5/1m", "", None),
    ("served.lua.in", "", "login-limit = 5/1m\n", "login-limit of cluster.conf"),
    ("behind.lua.in", "htaccess = yes\nidle-stop = 1m", "", None),
    ("behind.lua.in", "htaccess = yes\npage-cache = 1m", "", "htaccess of a.example"),
    ("lighttpd.conf.in", "password = /c /.htpasswd\nclosed = /a\nhttps = redirect\nrequests = 500\nlogin-limit = none", "", None),
    ("lighttpd.conf.in", "rate-limit = /search 5/1s", "", "rate-limit of a.example"),
    ("lighttpd.conf.in", "", "idle-stop = 1m\n", "idle-stop of cluster.conf"),
])
def test_a_released_template_is_refused_only_beside_a_key_that_it_would_ignore(tmp_path, name, keys, top, refused):
    errors = check(tmp_path, released(name), keys, top)
    assert (f"{name}: found no" in errors and f"for the key {refused}." in errors) if refused else not errors, errors


def test_a_block_needs_nginx_and_a_template_that_knows_it(tmp_path):
    assert "expected front-proxy = yes" in check(tmp_path, {}, "block-agent = EvilBot")
    old = {"nginx/nginx.conf.in": (RELEASED / "nginx.conf.in").read_text()}
    assert "for the key block-agent of a.example" in check(tmp_path, old, "block-agent = EvilBot", "front-proxy = yes\n")


@pytest.mark.parametrize("keys", ["moving = in", f"moved-from = {'a' * 32} 192.0.2.1", f"moved-to = {'a' * 32} 192.0.2.1"])
def test_a_move_needs_nginx_and_files_that_know_it(tmp_path, keys):
    keys, top = f"suspended = yes\n{keys}", "front-proxy = yes\n"
    assert "expected front-proxy = yes" in check(tmp_path, {}, keys)
    own = {f"nginx/{name}": source_of(f"nginx/{name}").read_text() for name in ("nginx.conf.in", "sites.conf.in", "nginx.service")}
    assert check(tmp_path, own, keys, top) == ""
    for name, text in {"nginx.conf.in": "$is_forwarder", "sites.conf.in": "%{share.moved-name}", "nginx.service": "live-template = targets"}.items():
        errors = check(tmp_path, own | {f"nginx/{name}": own[f"nginx/{name}"].replace(text, "")}, keys, top)
        assert f"{name}: found no" in errors and "for the key mov" in errors


@pytest.mark.parametrize("keys, error", [
    ("moving = in", "expected suspended = yes"), (f"moved-to = {'a' * 32} 192.0.2.1", "expected suspended = yes"),
    (f"moved-to = {'a' * 32}", "IPv4 addresses"), (f"moved-to = {'a' * 32} example.org", "example.org"),
    ("moved-from = abc 192.0.2.1", "32 hexadecimal"), ("moving = out", "TOKEN DEADLINE"), (f"moving = out {'a' * 32} 0", "expected suspended = yes")])
def test_a_wrong_key_of_a_move_is_refused(tmp_path, keys, error):
    assert error in check(tmp_path, {}, keys, "front-proxy = yes\n")


def test_a_line_in_a_comment_asks_for_no_password(tmp_path):
    text = source_of("lighttpd/lighttpd.conf.in").read_text().replace('$REQUEST_HEADER["Site-Password"]', "#")
    assert "for the key password of a.example" in check(tmp_path, {"lighttpd/lighttpd.conf.in": text}, "password = /c /.htpasswd")


@pytest.mark.parametrize("folder", ["", "php-cgi/", "mine/"])
def test_a_service_file_counts_in_any_folder(tmp_path, folder):
    text = source_of("limits/site-limits.service").read_text().replace("@site-limits meters", "@site-limits")
    assert "for the key sockets of a.example" in check(tmp_path, {f"{folder}site-limits.service": text}, "sockets = 200")


@pytest.mark.parametrize("keys, top", [("", ""), ("idle-stop = 1m\npage-cache = 1m", "client-connections = 50\nblock = 192.0.2.9\n")])
def test_copies_of_the_built_in_files_enforce_every_key(tmp_path, keys, top):
    """A rule's text must stay in its file."""
    files = {f"{path.parent.name}/{path.name}": path.read_text() for feature in ("lighttpd", "nginx", "php-cgi", "limits")
             for path in source_of(feature).iterdir() if path.suffix in (".in", ".service")}
    assert check(tmp_path, files, SITE_KEYS + keys, TOP_KEYS + top) == ""


def test_tasks_still_get_the_mail_template_of_the_folder_php_cgi(tmp_path):
    files = {"php-cgi/mail.php.in": "%{mine}\n", "php-cgi@.service": "start = /bin/true\n"}
    assert "php-cgi/mail.php.in:1" in check(tmp_path, files)


def test_a_node_boots_with_such_a_copy_and_refuses_a_reload():
    node = Front(sites(a="htaccess = yes", b=""))
    node.supervised.write("services/lighttpd/served.lua.in", (RELEASED / "served.lua.in").read_text())
    with node:
        assert node.tell("/") and "for the key htaccess of a.example" in node.supervised.messages()
        assert "for the key htaccess of a.example" in node.supervised.ctl("reload").stderr
        node.reload(sites(a="", b=""))
