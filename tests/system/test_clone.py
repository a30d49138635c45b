"""A clone works with its own files and database, and does not lead to the live site. With Debian's WordPress."""

import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

from backup_cluster import A, B, h, pytestmark  # noqa: F401
from supervised import TOP, wait_for

sys.path.append(f"{TOP}/image/demo")
import application  # noqa: E402

INSTALL = """<?php define('WP_INSTALLING', true); function wp_new_blog_notification() {}
require 'wp-load.php'; require 'wp-admin/includes/upgrade.php';
add_filter('pre_http_request', fn() => new WP_Error());
wp_install('Blog', 'ann', 'ann@a.example', true, '', 'secret');
wp_update_post(['ID' => 1, 'post_content' => '<a href="http://a.example/blog/shop">1</a> <a href="http://a.example.org/">2</a>']);
echo 'installed';"""
CONFIG = """<?php /* Do not declare (anything); here. */
declare(strict_types=1);
%s
define('WP_HOME', 'http://a.example/blog'); define('WP_HTTP_BLOCK_EXTERNAL', true); define('DISABLE_WP_CRON', true);
$table_prefix = 'wp_'; require ABSPATH . 'wp-settings.php';"""


@pytest.fixture(scope="session")
def wordpress():
    """Fetched before the test enters the cluster's network."""
    return application.share_of(application.place("wordpress"), os.environ.get("BUILD", f"{TOP}/build"), print).folder


def access(h, site):
    return h.ask(h.active(), "database", "access", site)


def clone(h, source, name):
    """The web node must know the clone when the command ends. Otherwise the first site gets its requests."""
    h.put(source, {"index.php": "<?php echo 'up';", "name.txt": name})
    said = h.run("site", "clone", source, name, "--yes")
    assert h.get(name, "/name.txt") == (200, name)
    h.serves("up", name)
    return said


def page(h, site, path):
    status, text = wait_for(f"{site}{path}", lambda: (response := h.get(site, path))[0] != 503 and response)
    assert status < 400, h.do("php1", "log", f"php-cgi@{site}").stdout
    return text


def login_target(h, site):
    return re.search('id="loginform" action="(.*?)"', page(h, site, "/blog/wp-login.php"))[1]


def test_wordpress_stays_in_the_clone(wordpress, h):
    """The clone's login form posted to the live site, so tests happened in production."""
    login = access(h, A)
    subprocess.run(h.inside(h.active(), "ip", "address", "add", f"{login['host']}/32", "dev", "lo"), check=True)
    shutil.copytree(f"{wordpress}/wordpress", h.data / A / "blog", ignore_dangling_symlinks=True)
    h.put(A, {"blog/wp-config.php": CONFIG % "".join(f"define('DB_{key.upper()}', '{value}');" for key, value in login.items()),
              "blog/setup.php": INSTALL})
    assert page(h, A, "/blog/setup.php").endswith("installed")
    for source, copy in ((A, f"test.{A}"), (f"test.{A}", "second.example")):
        assert "warning: wp-config" not in clone(h, source, copy)
        assert login_target(h, copy) == f"http://{copy}/blog/wp-login.php"
        page(h, copy, "/blog/wp-admin/")
        assert h.response.headers["Location"].startswith(f"http://{copy}/blog/wp-login.php")
        post = page(h, copy, "/blog/?p=1")
        assert f"//{copy}/blog/shop" in post and "//a.example.org/" in post and f"//{A}/" not in post

    # The owner likes the result, and copies the files back.
    h.put(A, {"blog/wp-config.php": (h.data / copy / "blog/wp-config.php").read_text()})
    h.do("php1", "restart", f"php-cgi@{A}")
    assert login_target(h, A) == f"http://{A}/blog/wp-login.php"


def test_links_and_settings_name_the_directory_of_the_clone(h):
    site, copy = h.add_site("plain.example"), "test.plain.example"
    serialized = f's:18:"/srv/{site}";'
    h.put(site, {"v1/app.php": "<?php echo __DIR__;", "waf.php": f"<?php require '/srv/{site}/current/app.php';", "shop/index.php": "",
                 "shop/.user.ini": f"auto_prepend_file = '/srv/{site}/waf.php'\n", "cache": serialized,
                 "wp-config.php": "<?php define( 'MULTISITE', true );"})
    h.put(B, {"own.php": f"/srv/{site}"})
    links = {"current": f"/srv/{site}/v1", "similar": f"/srv/{site}.org", "neighbour.php": f"/data/{B}/own.php"}
    for name, target in links.items():
        (h.data / site / name).symlink_to(target)
        os.lchown(h.data / site / name, (h.data / site).stat().st_uid, 33)
    said = clone(h, site, copy)
    assert page(h, copy, "/shop/") == f"/srv/{copy}/v1"
    assert {name: os.readlink(h.data / copy / name) for name in links} == links | {"current": f"/srv/{copy}/v1"}
    assert (h.data / copy / "current").lstat().st_uid == (h.data / copy).stat().st_uid
    assert ((h.data / copy / "cache").read_text(), (h.data / B / "own.php").read_text()) == (serialized, f"/srv/{site}")
    assert "multisite network" in said and "no database of its own" in said


def test_no_file_is_too_large_to_lose_the_live_password(h):
    def files(login):
        return {"compiled.php": " " * (2 << 20) + "'{name}' '{password}'".format(**login),
                "huge": (" " * ((64 << 10) - 5) + login["password"]) * 150}

    h.put(B, files(access(h, B)))
    assert "warning: huge is larger" in clone(h, B, f"test.{B}")
    assert [name for name, text in files(access(h, f"test.{B}")).items() if (h.data / f"test.{B}" / name).read_text() != text] == []


def test_a_removed_clone_leaves_no_logs_in_the_memory_of_a_php_node(h):
    logs = pathlib.Path(h.nodes["php1"].supervised.run, "log")
    gone = [f"cron@test.{B}.log", f"php-cgi@test.{B}.log.1"]
    kept = [f"cron@{B}.log", f"php-cgi@{B}.log.1", f"php-cgi@{B}:3.log", "ssh@22.log"]
    for name in gone + kept:
        (logs / name).touch()
        os.utime(logs / name, (1, 1))
    h.run("site", "remove", f"test.{B}", "--yes")
    wait_for("their end", lambda: not any((logs / name).exists() for name in gone))
    assert all((logs / name).exists() for name in kept)
