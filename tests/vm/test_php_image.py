"""The PHP of the image, in the cage of its service, without a machine: every extension does what applications have it do."""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys

import pytest

from baked_images import BINARY, TOP, images  # noqa: F401

sys.path.append(str(TOP / "tests/system"))
from sandboxed_site import Site, shipped  # noqa: E402

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root that may make namespaces")

# The image's files where the service looks for them; of this machine's own only the supervisor is still there.
ENTER_IMAGE = 'mount --bind "$0/etc" /etc; mount --bind "$0/usr" /usr; exec "$@"'
NOTHING = "kind = oneshot\nstart = /usr/bin/php-cgi8.2 -v\n"


# It knows every name, as 10.9.8.7 (RFC 1035, section 4).
NAME_SERVER = """
import socket
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind(("127.0.0.53", 53))
print("ready")
while True:
    question, client = s.recvfrom(512)
    end = question.index(b"\\0", 12) + 5
    answer = b"\\xc0\\x0c\\0\\1\\0\\1\\0\\0\\0\\0\\0\\4\\x0a\\x09\\x08\\x07" if question[end - 3] == 1 else b""
    s.sendto(question[:2] + b"\\x81\\x80\\0\\1\\0" + bytes([len(answer) > 0]) + b"\\0\\0\\0\\0" + question[12:end] + answer, client)
"""


class Caged(Site):
    """The workers of a.example as node php1 has them, with one page."""

    def __init__(self, root, page, version):
        with open(TOP / "tests/vm/site" / page, encoding="utf-8") as file:
            text = file.read()
        super().__init__({"php-cgi@": shipped("php-cgi@"), "network": NOTHING}, "log names php-cgi@a.example", {f"srv/a.example/{page}": text},
                         version=version)
        cluster = self.path("config/cluster.conf")
        with open(cluster, encoding="utf-8") as file:
            text = file.read()
        with open(cluster, "w", encoding="utf-8") as file:
            file.write(f"nameserver = 127.0.0.53\n{text}[address web]\nrole = web\nprefer = web1\naddress = 127.0.0.100/8\n")
        self.write("services/share@.service", NOTHING)
        self.prefix += ["/bin/sh", "-ec", ENTER_IMAGE, str(root)]

    def ask(self, page, query=""):
        """What the page answers a web node; whoever asks is in the network of the workers, and not in their files."""
        done = subprocess.run(["nsenter", "--net", f"--target={self.main_pid()}", BINARY, "fcgi", "127.0.0.2:9000", f"/srv/a.example/{page}", query],
                              capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 0, done.stdout + done.stderr + self.messages()
        return done.stdout

    @contextlib.contextmanager
    def server(self, program, *words):
        """A program of this machine for the page to ask, in the same network; it is there when it has written a line."""
        server = subprocess.Popen(["nsenter", "--net", f"--target={self.main_pid()}", "/usr/bin/python3", "-u", *program, *words],
                                  stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, cwd=self.stage)
        try:
            assert server.stdout.readline()
            yield
        finally:
            server.kill()
            server.wait()


@pytest.mark.parametrize("version, libraries", [("8.2", "debian-12"), ("8.4", "linux-gnu")])
def test_every_extension_works_in_its_cage(images, version, libraries):
    with Caged(images / "php" / "root", "extensions.php", version) as s:
        workers = s.workers("php-cgi@a.example")
        # By its own name a site finds the web address, by any other name what the name server says.
        with s.server(["-m", "http.server"], "--bind=127.0.0.100", "8000"), s.server(["-c", NAME_SERVER]):
            answer = json.loads(s.ask("extensions.php", "web=http://www.a.example:8000/&other=other.example").partition("\n\n")[2])
        assert {name: result for name, result in answer["uses"].items() if result is not True} == {}
        assert s.workers("php-cgi@a.example") == workers
        mapped = "".join(pathlib.Path(f"/proc/{pid}/maps").read_text() for pid in workers)
        assert set(re.findall(r"/x86_64-([^/]+)/", mapped)) == {libraries}
        assert set(re.findall(r"/parts/php([^/]+)/", mapped)) == {version}
