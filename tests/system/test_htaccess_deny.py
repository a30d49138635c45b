"""Plugins write `deny from all` while they run, to protect backups and paid downloads. Those files were served to anyone."""

import os

import pytest

from front import Front, both_ways
from supervised import wait_for
from test_apache import folder, get, put
from test_web_server import CLUSTER, pytestmark  # noqa: F401

DENY = "Require all denied"


@both_ways
def node(request):
    with request.param("htaccess-deny = yes\n" + CLUSTER) as running:
        yield running


@pytest.mark.parametrize("rules", [
    "deny from all", "\ufeff\tDeny  From ALL \r\n", "Order Allow,Deny", f'<FilesMatch ".*">\n{DENY}\n</FilesMatch>', f"<Files *>\n{DENY}\n</Files>",
    f"<IfModule !mod_authz_core.c>\nOrder deny,allow\nDeny from all\n</IfModule>\n<IfModule mod_authz_core.c>\n{DENY}\n</IfModule>",
    "<Limit GET POST>\ndeny from all\nallow from none\n</Limit>", f"</Files>\n{DENY}"])
def test_a_folder_that_denies_everything_is_closed(node, rules):
    path = folder(node, rules, {"index.html": "", "2026/backup.zip": "", "2026/.htaccess": "Options -Indexes"})
    assert {get(node, f"{path}/{name}") for name in ("", "a.txt", "a.php", "a.php/x", "2026/backup.zip")} == {403}


@pytest.mark.parametrize("rules", [
    "", f"# {DENY}", "deny from allo.example", "Order allow,deny\nAllow from all", f"<Files *.log>\n{DENY}\n</Files>",
    f"<IfModule !mod_rewrite.c>\n{DENY}\n</IfModule>", "deny from all\nallow from 127.0.0.1", f"<LimitExcept GET>\n{DENY}\n</LimitExcept>",
    f"{DENY}\n<Files *.txt>\nRequire all granted\n</Files>"])
def test_a_folder_that_denies_less_stays_open(node, rules):
    assert get(node, folder(node, rules) + "/a.txt") == "text"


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


def test_an_older_cluster_keeps_its_meaning():
    with Front() as node:
        assert get(node, folder(node, DENY) + "/a.txt") == "text"
