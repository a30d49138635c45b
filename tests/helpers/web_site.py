"""The shipped web server with the shipped PHP behind it, on the loopback interface."""

import base64
import contextlib
import gzip
import http.client
import json
import os
import pathlib
import re
import shutil
import socket
import sys
import tempfile

import pytest

from supervised import SANITIZED, Supervised, bound, free_port, source_of
from unpacked import PHP_VERSION, needs_programs

pytestmark = [
    pytest.mark.skipif(os.geteuid() != 0, reason="the web server and the sites have users of their own"),
    pytest.mark.skipif(SANITIZED, reason="it is about other programs"),
    needs_programs,
]

CLUSTER = """cluster = testing
voters = data1
trusted-proxy = 127.0.0.9 192.0.2.0/24
[node data1]
role = data
address = 127.0.0.3/8
key = none
disk = /dev/vdb
[node php1]
role = php
address = 127.0.0.2/8
key = none
[node web1]
role = web
address = 127.0.0.1/8
key = none
[address nfs]
address = 127.0.0.4/8
role = data
prefer = data1
[share a.example]
address = nfs
port = {port_a}
[share b.example]
address = nfs
port = {port_b}
user = 1001
upload = 1M
rewrite = front-controller
names = shop.example *.shop.example xn--mnchen-3ya.example
no-php = /uploads
cache = 1h
redirect = /old.html /new
redirect = /blog/* https://blog.example/*
redirect = /price/$1 /cost%20in$1${{url.path}}
redirect = /About /about-us
redirect = /about /about-us
redirect = /about /never
redirect = /sale /winter%20sale 302
redirect = /try/* https://try.example/* 302
redirect = old.example b.example
redirect = soon.example b.example 302
password = /team /.htpasswd
password = /Team /.htpasswd
header = X-Frame-Options: SAMEORIGIN
header = Content-Security-Policy: default-src 'self'; img-src *; report-uri "/csp?a=%41$1\\b"   # as people write it
header = X-Generator:
php = date.timezone=Europe/Paris "highlight.string=a b"
[share c.example]
address = nfs
port = {port_c}
names = blog.shop.example
closed = /conf /data
closed = /Conf /data
balance = sticky
[share d.example]
address = nfs
port = {port_d}
root = /public
warm-up = /missing.php / /shop/first.php
rewrite = front-controller
[share e.example]
address = nfs
port = {port_e}
password = /members /private/.members
password = / /private/.users
"""

TELL = """<?php
http_response_code($_GET['status'] ?? 200);
header('Content-Type: application/json');
echo json_encode(['script' => basename(__FILE__), 'server' => $_SERVER, 'get' => $_GET, 'post' => $_POST,
    'files' => array_map(fn($file) => ['size' => $file['size'], 'error' => $file['error']], $_FILES)]);
"""


def shipped(folder, place, port):
    """A service file and its templates, with other places. `own`: files that take the place of those with their names."""
    instead = {
        "/srv": f"{place}/srv",
        "/run/lighttpd": f"{place}/lighttpd",
        "/run/access-log": f"{place}/access-log",
        "@access-log ": "@access-log --every=1 ",
        "/run/passwords": f"{place}/passwords",
        "/run/release": f"{place}/release",
        "/run/spool": f"{place}/spool",
        "/run/mail": f"{place}/mail",
        " page-cache-purge\n": "\n",
        "runtime-directory = access-log lighttpd passwords\n": f"writable = {place}/access-log\n",
        "runtime-directory = access-log\n": "",
        "runtime-directory = passwords\n": "",
    }
    texts = {}
    for path in source_of(folder).iterdir():
        if path.suffix not in (".service", ".in"):
            continue
        text = path.read_text(encoding="utf-8")
        for before, after in instead.items():
            text = text.replace(before, after)
        text = re.sub(r"(0\.0\.0\.0|127\.0\.0\.1):80\b", f"127.0.0.1:{port}", text)
        text = re.sub(r"(?m)^((requires|wants|after) = .*|listen = .*:443)\n", "", text)
        texts[path.name if path.suffix == ".service" else f"{folder}/{path.name}"] = text
    return {f"services/{file}": text for file, text in texts.items()}


class Site:
    """lighttpd and the PHP workers of three sites, in one supervisor."""

    front = False

    def __init__(self, cluster=CLUSTER):
        # Not below /tmp: the services have a /tmp of their own.
        self.place = tempfile.mkdtemp(prefix="web-server-", dir="/var/tmp")
        os.chmod(self.place, 0o755)
        self.port = free_port()
        ports = {f"port_{name}": free_port_below(32768) for name in "abcde"}
        files = {"cluster.conf": f"php-version = {PHP_VERSION}\n" + cluster.format(**ports)}
        for folder in ("lighttpd", "php-cgi", "access-log"):
            files.update(shipped(folder, self.place, self.port))
        for name, owner in {"access-log": "www-data", "passwords": "www-data", "lighttpd": "root"}.items():
            os.mkdir(os.path.join(self.place, name))
            shutil.chown(os.path.join(self.place, name), owner)
        services = "log lighttpd spool web-limits access-log@%{shares} %{passwords} php-cgi@%{shares} warm-up@%{shares.warm-up}"
        self.supervised = Supervised({}, services, files=files, extra=["--node=php1"])
        for share, user in (("a.example", 800), ("b.example", 1001), ("c.example", 800), ("d.example", 800), ("e.example", 800)):
            self.file(share, "index.php", TELL)
            self.file(share, "name.txt", share)
            for folder in ("", ".sessions"):
                os.chown(self.path(share, folder), user, 33)

    def path(self, share, name=""):
        path = pathlib.Path(self.place, "srv", share, name)
        (path.parent if path.suffix else path).mkdir(parents=True, exist_ok=True)
        return path

    def in_run(self, name):
        return pathlib.Path(self.place, "run" if self.front else "", name)

    def inside(self, path):
        """As the services see it."""
        return str(path).removeprefix(self.place) if self.front else path

    def file(self, share, name, content):
        if isinstance(content, str):
            content = content.encode()
        self.path(share, name).write_bytes(content)

    def away(self, share):
        """The file that the service share@ keeps while the share's server does not answer."""
        return pathlib.Path(self.place, "srv", f".{share}.away")

    def __enter__(self):
        self.supervised.__enter__()
        try:
            for name in ("lighttpd", *(f"php-cgi@{share}.example" for share in "abcde")):
                self.supervised.wait_state(name, "ready")
        except BaseException:
            print(self.supervised.ctl("log", "lighttpd").stdout)
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, *error):
        self.supervised.__exit__(*error)
        shutil.rmtree(self.place, ignore_errors=True)

    def ask(self, path, host="b.example", method="GET", body=None, source="127.0.0.1", **headers):
        """The answer, its body read and unpacked."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60, source_address=(source, 0))
        with contextlib.closing(connection):
            headers = {name.replace("_", "-"): value for name, value in headers.items()}
            connection.request(method, path, body, {"Host": host, **headers})
            answer = connection.getresponse()
            answer.body = answer.read()
            if answer.getheader("Content-Encoding") == "gzip":
                answer.body = gzip.decompress(answer.body)
            return answer

    def enter(self, path, who="", **how):
        """By https, as a proxy says that may. `who`: NAME:PASSWORD."""
        if who:
            how["Authorization"] = "Basic " + base64.b64encode(who.encode()).decode()
        return self.ask(path, source="127.0.0.9", X_Forwarded_For="203.0.113.7", X_Forwarded_Proto="https", **how)

    def tell(self, path, **how):
        answer = self.ask(path, **how)
        assert answer.status == 200, (answer.status, answer.body)
        return json.loads(answer.body)


def free_port_below(limit):
    """A share's port is below those that the kernel gives to outgoing connections. It stays bound, as that of free_port() does."""
    holder = socket.socket()
    for port in range(limit - 1 - os.getpid() % 5000, 1024, -1):
        with contextlib.suppress(OSError):
            holder.bind(("127.0.0.2", port))
            holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # only now: nobody else had it
            bound.append(holder)
            return port
    raise AssertionError("no free port")


@pytest.fixture(scope="module", params=["direct", "front"])
def site(request):
    from front import Front  # it imports this file
    with (Site if request.param == "direct" else Front)() as running:
        yield running


def services_of(node, site=".example"):
    return [row["name"] for row in node.supervised.status()["services"] if row["name"].endswith(site)]


def put(site, share, name, content):
    path = site.path(share) / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(content)
