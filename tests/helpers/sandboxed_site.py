"""A site with the shipped sandboxes, in namespaces of its own."""

import json
import os
import re
import subprocess
import sys

import pytest

from supervised import BINARY, Supervised, shipped_service
from unpacked import PHP_VERSION, needs_programs

pytestmark = [
    pytest.mark.skipif(os.geteuid() != 0 or subprocess.run(["unshare", "--mount", "--net", "--pid", "--fork", "true"], check=False,
                                                           capture_output=True).returncode != 0,
                       reason="needs root that may make namespaces"),
    needs_programs,
]
needs_web = needs_programs

# Run inside the new namespaces, before the supervisor: loopback up, directories of the images, then the program.
ENTER = """
import fcntl, os, shutil, socket, struct, subprocess, sys
stage = sys.argv[1]
subprocess.run(["mount", "--make-rprivate", "/"], check=True)
subprocess.run(["mount", "--make-rshared", "/"], check=True)
request = struct.pack("16sH14x", b"lo", 1 | 64)
fcntl.ioctl(socket.socket(socket.AF_INET, socket.SOCK_DGRAM), 0x8914, request)
for directory in ("/srv", "/run", "/mnt"):
    subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", directory], check=True)
for name in os.listdir(stage):
    shutil.copytree(os.path.join(stage, name), os.path.join("/", name), dirs_exist_ok=True, symlinks=True)
os.makedirs("/run/supervisor")
with open("/run/supervisor/secret", "w") as file:
    file.write("secret")
for share, user in (("a.example", 1001), ("b.example", 1002)):  # as share-dirs makes them
    os.makedirs(f"/srv/{share}/.sessions", exist_ok=True)
    with open(f"/srv/{share}/.sessions/sess_1", "w") as file:
        file.write("x")
    for path, mode in (("", 0o750), ("/.sessions", 0o700), ("/.sessions/sess_1", 0o600)):
        os.chown(f"/srv/{share}{path}", user, 33)
        os.chmod(f"/srv/{share}{path}", mode)
os.execv(sys.argv[2], sys.argv[2:])
"""

CLUSTER = """cluster = demo
voters = web1
[node data1]
role = data
disk = /dev/none
address = 127.0.0.9/8
key = @KEY@
[node web1]
role = web
address = 127.0.0.1/8
key = @KEY@
[node php1]
role = php
address = 127.0.0.2/8
key = @KEY@
[address nfs-a]
address = 127.0.1.1/8
role = data
prefer = data1
[share a.example]
address = nfs-a
user = 1001
port = 9000
[share b.example]
address = nfs-a
user = 1002
programs = /bin/sh /usr/bin/head /usr/bin/id
"""

NOTHING = "kind = oneshot\nstart = /bin/true\n"

FASTCGI_CLIENT = """
import socket, struct, sys
source, target, script = sys.argv[1:4]
def record(kind, body):
    return struct.pack(">BBHHBB", 1, kind, 1, len(body), 0, 0) + body
def pair(name, value):
    return bytes([len(name), len(value)]) + name.encode() + value.encode()
s = socket.socket()
s.settimeout(float(sys.argv[4]))
s.bind((source, 0))
s.connect((target, 9000))
s.sendall(record(1, b"\\0\\1\\0\\0\\0\\0\\0\\0") + record(4, pair("SCRIPT_FILENAME", script) + pair("REQUEST_METHOD", "GET"))
          + record(4, b"") + record(5, b""))
text = b""
try:
    while True:
        more = s.recv(65536)
        if not more:
            break
        text += more
except ConnectionResetError:
    pass
sys.stdout.buffer.write(text)
"""


def shipped(name):
    return shipped_service(name)


def cage_of(name):
    """The definition of a service, that of PHP as the one of a.example, for a program in its place that is no service of a share."""
    if name != "php-cgi":
        return shipped(name)
    text = shipped(f"{name}@")
    text = without(text, "start", "instances", "prefork", "defer-accept", "slice", "tcp-connect", "tcp-connections", "tcp-redirect", "on-demand",
                   "stop-signal")
    text = re.sub(r".*(FPM_SOCKETS|fpm.conf.in|own-hosts.in|MAIL_FUNCTION|links =|binds =|share.htaccess).*\n", "", text)
    text = text.replace("%{share.processes}", "512")
    text = re.sub(r"%\{share.no-htaccess\}| %\{share.(shell|no-shell|old-top|localhost)\}\S*", "", text)
    for variable, value in {"%i": "a.example", "%{share.user}": "1001", "%{share.seccomp}": "@php", " %{share.programs}": ""}.items():
        assert variable in text
        text = text.replace(variable, value)
    return text


def without(text, *keys):
    """But for the lines of these keys, and of those that begin with one of them and a dash."""
    def named(line):
        key = line.split("=")[0].strip()
        return any(key == name or key.startswith(name + "-") for name in keys)
    return "\n".join(line for line in text.splitlines() if not named(line)) + "\n"


def keys():
    out = subprocess.run([BINARY, "keygen", "--json"], capture_output=True, text=True, check=True).stdout
    found = json.loads(out)
    return found["secret-key"], found["key"]


class Site(Supervised):
    """A supervisor as node php1 (or web1) of a small cluster on loopback addresses."""

    def __init__(self, services, start, pages=None, node="php1", more="", version=PHP_VERSION):
        """`more`: lines for the section of b.example."""
        cluster = f"php-version = {version}\n{CLUSTER}{more}"
        secret = ""
        for name in re.findall(r"\[node (\S+)\]", CLUSTER):
            own, public = keys()
            secret = own if name == node else secret
            cluster = cluster.replace("@KEY@", public, 1)
        super().__init__(services, start, namespace=True,
                         files={"cluster.conf": cluster, "node.conf": f"name = {node}\nsecret-key = {secret}\n"})
        os.chmod(os.path.join(self.config, "node.conf"), 0o600)
        self.stage = self.path("stage")
        for name, text in {"srv/a.example/": None, "srv/b.example/": None, **(pages or {})}.items():
            path = os.path.join(self.stage, name)
            os.makedirs(os.path.dirname(path), exist_ok=True)
            if text is not None:
                with open(path, "w", encoding="utf-8") as file:
                    file.write(text)
        self.write("services/share@.service", NOTHING)
        self.prefix = ["--net", "--mount", sys.executable, "-c", ENTER, self.stage]

    def in_network(self, *command, **options):
        return subprocess.run(["nsenter", "--net", "--mount", f"--target={self.main_pid()}", *command],
                              capture_output=True, text=True, timeout=60, check=False, **options)

    def get(self, path, host="a.example", address="127.0.0.1"):
        """Status and body of a page, asked for from inside the network of the supervisor."""
        program = ("import http.client, sys\n"
                   "c = http.client.HTTPConnection(sys.argv[1], 80, timeout=30)\n"
                   "c.request('GET', sys.argv[2], headers={'Host': sys.argv[3]})\n"
                   "r = c.getresponse()\nprint(r.status)\nprint(r.read().decode(), end='')")
        answer = self.in_network(sys.executable, "-c", program, address, path, host)
        assert answer.returncode == 0, answer.stderr + self.messages()
        status, _, body = answer.stdout.partition("\n")
        return int(status), body


def site(pages, php=lambda text: text, version=PHP_VERSION):
    services = {"lighttpd": shipped("lighttpd"), "php-cgi@": php(shipped("php-cgi@")), "network": NOTHING, "access-log@": NOTHING,
                "https": NOTHING}
    return Site(services, "log lighttpd php-cgi@%{shares}", pages, version=version)
