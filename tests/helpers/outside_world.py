"""The world around the VMs: a certificate authority, a mail relay and the ways to them."""

import contextlib
import http.client
import json
import os
import pathlib
import socket
import subprocess
import sys
import threading

from nodes import TOP, recipe
from reused import OUTSIDE, SOCKETS

VALID_S = 240  # a certificate; it is renewed after two thirds of that
ORDER_S = 600  # on a busy emulated machine, each of uacme's requests takes seconds

PAGES = {
    "tick.php": "<?php file_put_contents('/srv/a.example/ticks', gmdate('Y-m-d H:i') . ' ' . gethostname() . \"\\n\", FILE_APPEND | LOCK_EX);",
    "order.php": "<?php echo json_encode(mail('ann@x.example', 'Order ' . (int)$_GET['number'], 'Twelve boxes'));",
}


def pass_on(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_WR)


def lead(path, port):
    """What connects to that Unix socket reaches a port of this machine, if somebody listens there."""
    listener = socket.socket(socket.AF_UNIX)
    pathlib.Path(path).unlink(missing_ok=True)
    listener.bind(str(path))
    listener.listen()

    def accept():
        while True:
            inner, _ = listener.accept()
            try:
                outer = socket.create_connection(("127.0.0.1", port))
            except OSError:
                inner.close()
                continue
            for ends in ((inner, outer), (outer, inner)):
                threading.Thread(target=pass_on, args=ends, daemon=True).start()
    threading.Thread(target=accept, daemon=True).start()


def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


class World:
    """An authority that gives out certificates, a relay that is away at first, and a customer with a key."""

    def __init__(self, directory, stack):
        self.directory, self.stack = directory, stack
        self.authority, self.relay = free_port(), free_port()
        self.arrived = directory / "arrived"
        self.arrived.mkdir()
        key, chain = directory / "authority.key", directory / "authority.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "30", "-subj",
                        "/CN=authority", "-addext", f"subjectAltName=IP:{OUTSIDE}", "-keyout", key, "-out", chain], check=True, capture_output=True)
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", directory / "ann"], check=True)
        self.root = "".join(line for line in chain.read_text("ascii").splitlines() if "---" not in line)
        self.public = (directory / "ann.pub").read_text("ascii").strip()
        lead(SOCKETS[14000], self.authority)
        lead(SOCKETS[2525], self.relay)

    def run(self, *command, **environment):
        with open(self.directory / "world.log", "ab") as log:
            process = subprocess.Popen(command, stdout=log, stderr=log, env={**os.environ, **environment})
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)

    def open_authority(self, web_port):
        """It looks for each site at the cluster's web address."""
        names, management = free_port(), free_port()
        settings = {"listenAddress": f"127.0.0.1:{self.authority}", "managementListenAddress": f"127.0.0.1:{free_port()}",
                    "certificate": str(self.directory / "authority.pem"), "privateKey": str(self.directory / "authority.key"),
                    "httpPort": web_port, "tlsPort": web_port, "certificateValidityPeriod": VALID_S}
        (self.directory / "pebble.json").write_text(json.dumps({"pebble": settings}), "ascii")
        self.run("pebble-challtestsrv", "-defaultIPv4", "127.0.0.1", "-defaultIPv6", "", "-http01", "", "-https01", "", "-tlsalpn01", "", "-dns01",
                 f"127.0.0.1:{names}", "-management", f"127.0.0.1:{management}")
        self.run("pebble", "-config", str(self.directory / "pebble.json"), "-dnsserver", f"127.0.0.1:{names}", PEBBLE_VA_NOSLEEP="1",
                 PEBBLE_WFE_NONCEREJECT="0")

    def open_relay(self):
        self.run(sys.executable, f"{TOP}/tests/helpers/relay.py", str(self.relay), str(self.arrived))

    def mails(self):
        """The subjects of those that have arrived."""
        texts = [json.loads(path.read_text("utf-8"))["text"] for path in self.arrived.glob("*.json")]
        return sorted(line for text in texts for line in text.splitlines() if line.startswith("Subject: "))

    def sftp(self, cluster, command, *options):
        said = ("BatchMode=yes", "StrictHostKeyChecking=accept-new", f"UserKnownHostsFile={self.directory / 'known'}", "ServerAliveInterval=2",
                "ConnectTimeout=10")
        wishes = [word for option in said for word in ("-o", option)]
        return subprocess.run(["sftp", "-q", "-F", "none", "-i", self.directory / "ann", *wishes, *options, "-b", "-", "-P",
                               str(cluster.port + recipe.SSH_ABOVE), "a.example@127.0.0.1"],
                              input=command, capture_output=True, text=True, timeout=300, check=False)


def ordered(cluster, number, site="a.example"):
    try:
        return cluster.page(f"/order.php?number={number}", site) is True
    except (OSError, http.client.HTTPException, AssertionError):
        return False


def kind(cluster):
    return {row["site"]: row["kind"] for row in json.loads(cluster.do("data2", "certificate", "--json"))}["a.example"]
