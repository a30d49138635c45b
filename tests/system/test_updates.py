"""A node tells when its image needs an upgrade. Nothing did, so a cluster ran its first packages for years."""

import functools
import http.server
import lzma
import os
import random
import re
import socket
import subprocess
import sys
import threading
import time

import pytest

from supervised import BINARY, TOP

sys.path.insert(0, os.path.join(TOP, "image"))
from baking import archive, sbom  # noqa: E402

DAY_S = 86400


class Node:
    def __init__(self, folder, url):
        self.folder, self.url, self.log = folder, url, ""

    def offer(self, release, packages):
        path = self.folder / f"dists/{release}-security/main/binary-amd64/Packages.xz"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(lzma.compress("".join(f"Package: {name}\nSource: x (99)\nVersion: {version}\n\n" for name, version in packages).encode()))
        return path

    def check(self, packages, days=0):
        """Its alarm and its status."""
        (self.folder / "packages").write_bytes(sbom.for_updates([sbom.Package(*one, "amd64", "") for one in packages], time.time() - days * DAY_S))
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify:
            notify.bind("")
            notify.settimeout(300)
            with subprocess.Popen([BINARY, "worker", "updates", self.folder / "packages", self.url], stderr=subprocess.PIPE, text=True,
                                  env={"NOTIFY_SOCKET": "@" + notify.getsockname()[1:].decode()}) as worker:
                try:
                    said = notify.recv(1000).decode() + "\n" + notify.recv(1000).decode()
                finally:
                    worker.kill()
                self.log = worker.stderr.read()
        return re.search("ALARM=(.*)", said)[1], re.search("STATUS=(.*)", said)[1]


@pytest.fixture
def node(tmp_path):
    with http.server.HTTPServer(("127.0.0.1", 0), functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield Node(tmp_path, f"http://127.0.0.1:{server.server_port}")
        server.shutdown()


def test_only_a_later_version_in_the_same_release_is_an_alarm(node):
    image = [("libc6", "2.41-12", 13), ("libc6", "2.36-9", 12), ("linux-image-6.12.9+deb13-amd64", "6.12.9-1", 13)]
    node.offer("trixie", [("libc6", "2.41-12"), ("linux-image-amd64", "6.12.8-1"), ("other", "9")])
    node.offer("bookworm", [("libc6", "2.36-9")])
    assert node.check(image, days=89) == ("", "has compared 3 packages")
    assert "is 92 days old" in node.check(image, days=92)[0]
    node.offer("trixie", [("linux-image-amd64", "6.12.10-1"), ("linux-image-amd64", "6.12.8-1")])
    node.offer("bookworm", [("libc6", "2.36-9+deb12u1")])
    assert node.check(image)[0].startswith("updates: 2 of its image's packages have security updates, such as linux-image-amd64")
    assert "libc6 2.36-9 has a security update" in node.log


def test_an_older_kernel_is_an_alarm_that_hides_no_other(node):
    """`cluster upgrade` does not help against it, so the alarm does not advise only that."""
    image = [("libc6", "1", 13), ("linux-image-6.12.9+deb13-amd64", "6.12.9-1", 13)]
    (node.folder / "packages.unfit").write_text("6.12.10-1")
    held = "it keeps an older kernel, because the patches do not fit Debian's 6.12.10-1. Install a newer release of supervisor, and upgrade again"
    assert node.check(image) == (f"updates: {held}", "cannot read the archive")
    node.offer("trixie", [("libc6", "1"), ("linux-image-amd64", "6.12.10-1")])
    assert node.check(image)[0] == f"updates: {held}"
    node.offer("trixie", [("libc6", "2"), ("linux-image-amd64", "6.12.10-1")])
    assert node.check(image)[0] == ("updates: 1 of its image's packages have security updates, such as libc6. "
                                    f"Run `supervisor cluster upgrade`; {held}")


def test_versions_are_ordered_as_by_dpkg(node):
    chance = random.Random(1)

    def part():
        return "".join(chance.choices(["0", "1", "09", "10", ".", "~", "+", "a", "Z", "18446744073709551617"], k=chance.randrange(4)))

    def version():
        return chance.choice(["", "", "", "0:", "1:"]) + "1" + part() + chance.choice(["", f"-0{part()}", f"-1-{part()}1"])

    pairs = {f"p{number}": (version(), version()) for number in range(400)}
    node.offer("trixie", [(name, offered) for name, (_, offered) in pairs.items()])
    node.check([(name, own, 13) for name, (own, _) in pairs.items()])
    assert set(re.findall(r"(p\d+) \S+ has a", node.log)) == {name for name, pair in pairs.items() if archive.is_older(*pair)} != set()


@pytest.mark.parametrize("damage", [None, lambda data: data[:-20], lambda _: b"<html>Log in", lambda _: lzma.compress(b"no list"),
                                    lambda data: data + lzma.compress(b"\n" * 3000000)])
def test_a_list_that_cannot_be_read_is_no_good_news(node, damage):
    path = node.offer("trixie", [("libc6", "1")])
    path.write_bytes(damage(path.read_bytes())) if damage else path.unlink()
    assert node.check([("libc6", "1", 13)]) == ("", "cannot read the archive")
    assert f"{node.url}/dists/trixie-security/main/binary-amd64/Packages.xz: expected a package list" in node.log
    assert "days old" in node.check([("libc6", "1", 13)], days=100)[0]
