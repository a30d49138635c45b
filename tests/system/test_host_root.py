"""`host-root`. The domains of one account share its files and databases, and each needed a site of its own."""

import os

from front import both_ways
from web_site import CLUSTER, TELL, pytestmark  # noqa: F401

ROOTS = "host-root = One.example, *.one.example /one\nhost-root = top.one.example /\nhost-root = away.example /away\n"


@both_ways
def site(request):
    cached = "page-cache = 1h\n" * request.param.front
    node = request.param(CLUSTER.replace("upload = 1M\n", ROOTS + cached))
    if cached:
        node.change("page-cache/page-cache", "%{address}:", "127.0.0.1:")
    with node:
        yield node


def test_each_host_name_has_its_root_and_all_guards(site):
    for name, text in {"name.txt": "one", "index.php": TELL, "403.html": "one refuses", "uploads/x.php": TELL}.items():
        site.file("b.example", f"one/{name}", text)
    expected = {"b.example": b"b.example", "one.example": b"one", "ANY.one.example:81": b"one", "top.one.example": b"b.example"}
    assert {host: site.ask("/name.txt", host).body for host in expected} == expected
    server, root = site.tell("/a/page", host="one.example")["server"], site.inside(site.path("b.example", "one"))
    assert (server["DOCUMENT_ROOT"], server["SCRIPT_FILENAME"]) == (str(root), f"{root}/index.php")
    assert site.ask("/name.txt", "one.example").getheader("X-Frame-Options") == "SAMEORIGIN"
    assert site.ask("/uploads/x.php", "one.example").body == b"one refuses"
    os.symlink("../a.example", site.path("b.example") / "away")
    assert site.ask("/name.txt", "away.example").status == 403
