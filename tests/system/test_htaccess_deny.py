"""Plugins write `deny from all` while they run, to protect backups and paid downloads. Without Apache, those files were served to anyone."""

import os

import pytest

from apache_site import PASSWORDS, folder, get, put
from front import Front, both_ways, sites
from supervised import wait_for
from web_site import CLUSTER, pytestmark  # noqa: F401

DENY, REWRITE = "Require all denied", "RewriteEngine On\n"
PASSWORD = "AuthType Basic\nAuthName members\nAuthUserFile /srv/a.example/.htpasswd\nRequire valid-user"
WORDPRESS = (f"<IfModule mod_rewrite.c>\n{REWRITE}RewriteRule .* - [E=HTTP_AUTHORIZATION:%{{HTTP:Authorization}}]\nRewriteRule ^index\\.php$ - [L]\n"
             "RewriteCond %{REQUEST_FILENAME} !-f\nRewriteRule . /index.php [L]\n</IfModule>")


@both_ways
def node(request):
    with request.param(CLUSTER) as running:
        yield running


@pytest.mark.parametrize("rules", [
    "deny from all", "\ufeff\tDeny  From ALL \r\n", "Order Allow,Deny", f'<FilesMatch ".*">\n{DENY}\n</FilesMatch>', f"<Files *>\n{DENY}\n</Files>",
    f"<IfModule !mod_authz_core.c>\nOrder deny,allow\nDeny from all\n</IfModule>\n<IfModule mod_authz_core.c>\n{DENY}\n</IfModule>",
    "<Limit GET POST>\ndeny from all\nallow from none\n</Limit>", f"</Files>\n{DENY}"])
def test_a_folder_that_denies_everything_is_closed(node, rules):
    path = folder(node, rules, {"index.html": "", "2026/backup.zip": "", "2026/.htaccess": "Options -Indexes"})
    assert {get(node, f"{path}/{name}") for name in ("", "a.txt", "a.php", "a.php/x", "2026/backup.zip")} == {403}


@pytest.mark.parametrize("rules", [
    PASSWORD, "Require ip 192.0.2.7", "Order deny,allow\nDeny from all\nAllow from 192.0.2.7", "Order allow,deny\nAllow from 192.0.2.7",
    "Deny from env=stranger", "Deny from 0.0.0.0/1", "SSLRequireSSL", "Require \\\n valid-user", f"<If \"-R '10.0.0.0/8'\">\n{DENY}\n</If>",
    f"{DENY}\n<If false>\nRequire all granted\n</If>", f"<IfModule !mod_ours.c>\n{DENY}\n</IfModule>", "#\n" * 15000 + DENY,
    f"{DENY}\n<FilesMatch ^[0-9]+\\.txt$>\nRequire all granted\n</FilesMatch>", f"{REWRITE}RewriteRule !\\.png$ - [F]",
    f"{REWRITE}RewriteCond %{{HTTP_REFERER}} !a.example\nRewriteRule . - [NC,forbidden]", f"{REWRITE}RewriteRule ^ - [R=404,L]",
    f"{REWRITE}RewriteCond %{{HTTP_COOKIE}} !member\nRewriteRule .* /login [R,L]", f"<Files [ab].*>\n{DENY}\n</Files>",
    f"<FilesMatch \\x61>\n{DENY}\n</FilesMatch>", f"<FilesMatch {'(a|b)?' * 40}>\n{DENY}\n</FilesMatch>", f"<FilesMatch {'(' * 9000}>\n{DENY}"],
    ids=lambda rules: rules[:70])
def test_a_rule_that_needs_apache_closes_its_folder(node, rules):
    path = folder(node, rules)
    assert [get(node, f"{path}/{name}") for name in ("a.txt", "a.php", "missing")] == [403] * 3


@pytest.mark.parametrize("rules, closed, served", [
    (f"<Files wp-config.php>\n{DENY}\n</Files>", "wp-config.php sub/wp-config.php wp-config.php/x", "my-wp-config.php"),
    (f"<Files \"*.log\">\n{PASSWORD}\n</Files>", "x.log", "x.logs"),
    (f"<FilesMatch '\\.(zip|sql(\\.gz)?)$'>\n{DENY}\n</FilesMatch>", "x.zip x.sql sub/x.sql.gz", "x.gz zip"),
    (f'<Files ~ "(?i)^(^read|licen[cs]e).*\\\\.rst$">\n{DENY}\n</Files>', "README.rst license.rst", "unread.rst"),
    ("Deny from all\n<FilesMatch '^(.+)\\.(txt|php)$'>\nOrder Allow,Deny\nAllow from all\n</FilesMatch>", "book.zip", "sub/b.txt"),
    (f"<Files *.*>\n{DENY}\n</Files>\n<Files a.*>\nRequire all granted\n</Files>", "b.txt", "sub/a.zip"),
    (f"{PASSWORD}\n<Files a.*>\nAllow from all\nSatisfy any\n</Files>\n<Files b.*>\nAllow from all\n</Files>", "b.txt c.txt", "a.zip"),
    (f"{REWRITE}RewriteRule ^inc/[^/]+\\.php$ - [F,L]\nRewriteRule \\.zip$ - [G]", "inc/x.php sub/x.zip", "sub/inc/x.php inc/x.js"),
    (f"{REWRITE}RewriteCond %{{QUERY_STRING}} GLOBALS(=|\\[) [OR]\nRewriteCond %{{QUERY_STRING}} base64_encode[^(]*\\( [NC]\n"
     "RewriteCond %{REQUEST_URI} b\\.txt\nRewriteRule .* index.php [F]", "b.txt?GLOBALS=1 b.txt?base64_encode(", "b.txt?x c.txt?GLOBALS=1"),
    ("RedirectMatch 404 /logs?/", "log/x logs/x", "blog/x"), ("<IfModule mod_php7.c>\nphp_flag engine off\n</IfModule>", "a.php", "b.txt")])
def test_a_rule_for_some_names_closes_only_those(node, rules, closed, served):
    names = [*closed.split(), *served.split(), "a.txt"]
    path = folder(node, rules, {name.partition("?")[0].replace(".php/x", ".php"): "text" for name in names})
    assert {name for name in names if get(node, f"{path}/{name}") != "text"} == set(closed.split())


def test_a_ban_holds_for_its_clients_and_methods_alone(node):
    path = folder(node, f"Order allow,deny\nAllow from all\nDeny from 127.0.0.6 127.1.0.0/16 2001:db8::1\n"
                        f"<LimitExcept GET POST>\n{DENY}\n</LimitExcept>")
    assert [get(node, f"{path}/a.php", source=source) for source in ("127.0.0.6", "127.1.2.3", "127.0.0.60")] == [403, 403, "ran"]
    assert [get(node, f"{path}/a.php", method=method) for method in ("DELETE", "HEAD", "POST")] == [403, "", "ran"]


@pytest.mark.parametrize("rules", [
    "", f"# {DENY}", "Order allow,deny\nAllow from all", "Deny from all\nAllow from all", f"<IfModule !mod_rewrite.c>\n{DENY}\n</IfModule>",
    WORDPRESS, "ExpiresActive On\nOptions -Indexes\nphp_value precision 7\n" * 500, f"{REWRITE}RewriteRule ^ https://b.example/ [R=301]"],
    ids=lambda rules: rules[:70])
def test_a_file_without_access_rules_closes_nothing(node, rules):
    assert get(node, folder(node, rules) + "/a.txt") == "text"


def test_a_folder_below_cannot_lift_a_password_by_allowing_all_addresses(node):
    path = folder(node, PASSWORD, {"b/.htaccess": "Allow from all", "b/a.txt": "text", "c/.htaccess": "Require all granted", "c/a.txt": "text"})
    assert (get(node, f"{path}/b/a.txt"), get(node, f"{path}/c/a.txt")) == (403, "text")


@pytest.mark.parametrize("spoil", [lambda file: file.chmod(0o600), lambda file: file.write_text("#\n" * 20000), lambda file: file.parent.chmod(0o700),
                                   lambda file: (file.unlink(), file.symlink_to("a.txt"))], ids=["private", "large", "private folder", "link"])
def test_unreadable_rules_close_their_folder(node, spoil):
    path = folder(node, "")
    os.chown(file := node.path("a.example", path[1:]), *[node.path("a.example").stat().st_uid] * 2)
    spoil(file / ".htaccess")
    assert (get(node, f"{path}/a.txt"), get(node, f"{path}/a.php")) == (403, 403)


def test_an_alarm_names_the_site_and_the_file_only_if_more_may_be_closed_than_it_says():
    with Front("htaccess-deny = no\n" + sites(a="rewrite = front-controller\nhost-root = blog.example /blog", b="")) as node:
        assert get(node, folder(node, f"<Files *.txt>\n{DENY}\n</Files>", host="b.example") + "/a.txt", "b.example") == 403
        put(node, "blog/index.php", "page")
        put(node, "blog/my team/.htaccess", PASSWORD)
        assert [get(node, path, "blog.example") for path in ("/post", "/my%20team/post")] == ["page", 403]
        wait_for("the alarm", lambda: "htaccess: a.example: /blog/my team/.htaccess " in node.supervised.ctl("why").stdout)
        assert [alarm["site"] for alarm in node.supervised.status("web-limits")["alarms"]] == ["a.example"]


def test_the_key_password_stands_for_a_files_password():
    with Front(sites(a="password = /team /.htpasswd", b="")) as node:
        for name, text in {".htpasswd": PASSWORDS, "team/.htaccess": PASSWORD, "team/a.txt": "text",
                           "team/boss/.htaccess": "Require user boss"}.items():
            put(node, name, text)
        wait_for("the password", lambda: node.enter("/team/a.txt", "ann:secret", host="a.example").body == b"text")
        assert [node.enter(path, who, host="a.example").status for path, who in (("/team/a.txt", ""), ("/team/boss/x", "ann:secret"))] == [401, 403]


def test_a_change_takes_effect_and_a_folder_below_can_open_itself(node):
    path = folder(node, "", {"public/.htaccess": "Allow from all", "public/a.txt": "public"})
    os.symlink("../name.txt", node.path("a.example", f"{path[1:]}/link.txt"))
    assert get(node, f"{path}/a.txt") == "text"
    put(node, f"{path}/.htaccess", DENY)
    wait_for("the denial", lambda: get(node, f"{path}/a.txt") == 403)
    assert (get(node, f"{path}/public/a.txt"), get(node, f"{path}/link.txt")) == ("public", 403)
    put(node, f"{path}/.htaccess", DENY.replace("R", "#"))
    wait_for("its end", lambda: get(node, f"{path}/a.txt") == "text")


def test_one_request_cannot_make_the_web_server_read_many_files(node):
    """Eight at a time. nginx tries a static file twice."""
    path = folder(node, "", {"d/" * depth + name: "#" for depth in range(20) for name in (".htaccess", "a.txt")}) + "/d" * 19
    assert get(node, f"{path}/a.txt") == 503
    wait_for("the other files", lambda: get(node, f"{path}/a.txt") == "#")
