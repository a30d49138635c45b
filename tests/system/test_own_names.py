"""Any page could read the host names of all customers in /etc/hosts, and their mounts and connections in /proc."""

import json
import os
import pathlib

import pytest

import web_site
from front import Front, sites
from supervised import wait_for

pytestmark = web_site.pytestmark

WEB = "[address inside]\naddress = 127.0.1.7/8\nrole = web\nprefer = web1\n"
READ = """<?php
$files = ['/etc/hosts', '/etc/names/sites/hosts', '/run/names@b.example/hosts', '/proc/self/mountinfo', '/proc/self/net/tcp'];
echo json_encode(array_combine($files, array_map(fn($file) => @file_get_contents($file), $files)));
"""


@pytest.fixture(scope="module")
def node():
    os.makedirs("/etc/names/sites", exist_ok=True)  # in the overlay of the images' programs
    front = Front(sites(a="names = own.example", b="names = secret.example") + WEB)
    front.change("access-log/access-logs", "ready =", "wants = names\nready =")
    with front:
        front.file("a.example", "read.php", READ)
        yield front


def test_a_page_finds_only_its_own_names_and_gets_a_new_one_without_a_restart(node):
    of_node = pathlib.Path(node.place, "etc/names/sites/hosts")
    wait_for("the node's own file", lambda: of_node.exists() and "secret.example" in of_node.read_text())
    assert node.ask("/", "b.example").status == 200

    def hosts():
        found = json.loads(node.ask("/read.php", "a.example").body)
        assert not any(name in str(found.values()) for name in ("b.example", "secret.example")) and not found["/proc/self/net/tcp"]
        return found["/etc/names/sites/hosts"].splitlines()[-1].split()
    assert hosts() == ["127.0.1.7", "a.example", "www.a.example", "own.example"]
    starts = node.supervised.status("php-cgi@a.example")["starts"]
    node.reload(sites(a="names = own.example new.example", b="names = secret.example") + WEB)
    wait_for("the new name", lambda: "new.example" in hosts())
    assert node.supervised.status("php-cgi@a.example")["starts"] == starts
