"""What one site cannot get of another through the web server, on the real mounts.

A page once made a link to its neighbour's source or TLS key, and lighttpd served it to anybody.
"""

import contextlib
import hashlib
import http.client
import json
import os
import urllib.parse

from nodes import DEADLINE_S, of_role, wait_for


def link(cluster, name, target):
    assert cluster.page("/links.php?" + urllib.parse.urlencode({"name": name, "to": target}))


def test_the_kernel_of_a_web_node_follows_no_link_in_a_site(cluster):
    for node in of_role("web"):
        assert "nosymfollow" in cluster.mount(node)[2]


def test_a_link_gives_away_neither_a_neighbours_source_nor_its_key(cluster):
    wait_for("the key is on the web node", lambda: "PRIVATE KEY" in cluster.read("web1", "/run/https/b.example.pem"))
    for name, target in {"source.txt": "/srv/b.example/who.php", "file.txt": "../b.example/still.txt", "key.txt": "/run/https/b.example.pem"}.items():
        link(cluster, name, target)
        assert cluster.get("/" + name)[0] == 403, name


def test_a_link_inside_a_site_is_followed(cluster):
    link(cluster, "here", "/srv/a.example")
    assert cluster.get("/here/still.txt") == cluster.get("/still.txt")
    assert "php" in cluster.page("/here/who.php/path/info")


def test_a_chunked_upload_passes_through_the_sites_own_files(cluster):
    body = os.urandom(3 << 19)
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", cluster.port, timeout=DEADLINE_S)) as connection:
        connection.request("PUT", "/body.php", iter([body]), {"Host": "a.example"})
        assert json.loads(connection.getresponse().read()) == [hashlib.md5(body).hexdigest(), len(body)]
