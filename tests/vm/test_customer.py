"""All that a customer's site needs besides its pages, in one run, while machines die: a certificate that is renewed, files by SFTP, mail, and a
task each minute. The authority and the mail relay are outside of the cluster."""

import contextlib
import datetime
import http.client
import json
import os
import random
import shutil
import socket
import subprocess
import sys
import threading
import time

import pytest

from nodes import TOP, own_machines, recipe, wait_for

OUTSIDE = "10.77.0.250"  # as the machines see it
VALID_S = 240  # a certificate; it is renewed after two thirds of that
ORDER_S = 600  # on a busy emulated machine, each of uacme's requests takes seconds
MEGABYTES = 12
UPLOAD_KBIT_S = 2000  # an upload must outlast a login, which may first start the services

PAGES = {
    "tick.php": "<?php file_put_contents('/srv/a.example/ticks', gmdate('Y-m-d H:i') . ' ' . gethostname() . \"\\n\", FILE_APPEND | LOCK_EX);",
    "order.php": "<?php echo json_encode(mail('ann@x.example', 'Order ' . (int)$_GET['number'], 'Twelve boxes'));",
}

pytestmark = pytest.mark.skipif(not all(map(shutil.which, ("pebble", "sftp", "openssl"))),
                                reason="pebble, openssh-client or openssl is not installed")


def pass_on(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_WR)


def lead(path, port):
    """What connects to that Unix socket reaches a port of this machine, if somebody listens there."""
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(path)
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
        sockets = {14000: self.authority, 2525: self.relay}
        for port, leads_to in sockets.items():
            lead(str(directory / f"{port}"), leads_to)
        os.environ["DEMO_SERVICES"] = " ".join(f"{OUTSIDE}:{port}={directory / str(port)}" for port in sockets)
        stack.callback(os.environ.pop, "DEMO_SERVICES")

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


def orders(cluster, world):
    """What the customer is given: applied while the cluster runs."""
    with open(os.path.join(cluster.state.cluster, "cluster.conf"), encoding="ascii") as file:
        text = file.read()
    top = f"acme = https://{OUTSIDE}:14000/dir\nacme-root = {world.root}\nmail-relay = {OUTSIDE}:2525\n"
    site = f"cron = * * * * * php tick.php\nssh-key = {world.public}\n"
    path = world.directory / "cluster.conf"
    path.write_text(top + text.replace("[share a.example]\n", f"[share a.example]\n{site}"), "ascii")
    return cluster.demo("apply", str(path))


def ordered(cluster, number):
    try:
        return cluster.page(f"/order.php?number={number}") is True
    except (OSError, http.client.HTTPException, AssertionError):
        return False


def upload(cluster, world, name, dies):
    """A machine dies in the middle; the customer says the same once more, and goes on from where he was. Returns when it died."""
    content = random.Random(name).randbytes(MEGABYTES << 20)
    local = world.directory / name
    local.write_bytes(content)
    answers = []
    sender = threading.Thread(target=lambda: answers.append(world.sftp(cluster, f"put {local}\n", "-l", str(UPLOAD_KBIT_S))))
    sender.start()
    wait_for("it is under way", lambda: name in world.sftp(cluster, "ls -1 .partial\n").stdout)
    time.sleep(3)
    assert cluster.get(f"/{name}")[0] == 404, "half a file under its real name"
    cluster.demo("kill", dies(cluster))
    cut = datetime.datetime.now(datetime.UTC)
    sender.join()
    if answers[0].returncode != 0:
        wait_for("he goes on", lambda: (done := world.sftp(cluster, f"reput {local}\n")).returncode == 0 or print(done.stderr))
    status = wait_for("visitors see it", lambda: cluster.get(f"/{name}")[0] == 200)
    fetched = world.directory / f"{name}.back"
    assert status and world.sftp(cluster, f"get {name} {fetched}\n").returncode == 0
    assert fetched.read_bytes() == content
    return cut


def who_transfers(cluster):
    return next(node for node in ("php1", "php2") if cluster.service(node, "transfer@a.example")["state"] == "ready")


def assert_one_run_a_minute(ticks, cuts):
    """A power cut may end a run, which is not repeated, or delay one into the next minute. It never adds one."""
    minute = datetime.timedelta(minutes=1)
    runs = [datetime.datetime.fromisoformat(line[:16] + "Z") for line in ticks]
    assert len(runs) <= (runs[-1] - runs[0]) / minute + 1, ticks
    gaps = [(before, after) for before, after in zip(runs, runs[1:]) if after - before > minute]
    assert all(after - before == 2 * minute and any(before <= cut < after for cut in cuts) for before, after in gaps), (ticks, cuts)


def kind(cluster):
    return {row["site"]: row["kind"] for row in json.loads(cluster.do("data2", "certificate", "--json"))}["a.example"]


def serves(cluster, world, measured):
    begun = time.monotonic()
    orders(cluster, world)
    wait_for("a certificate", lambda: kind(cluster) == "acme", ORDER_S)
    first = cluster.certificate()
    measured("customer: its first certificate from an authority after, s", round(time.monotonic() - begun, 1))
    wait_for("an order while the relay is away", lambda: ordered(cluster, 0))
    cuts = []
    for number, dies in enumerate((who_transfers, lambda _: "web1", lambda _: "data1"), 1):
        cuts.append(upload(cluster, world, f"upload-{number}.bin", dies))
        wait_for("another order", lambda number=number: ordered(cluster, number))
        if number == 1:
            world.open_relay()
        for node, machine in json.loads(cluster.demo("status", "--json", code=None).stdout)["nodes"].items():
            if machine["phase"] == "off":
                cluster.demo("start", node)
        cluster.wait_ready()
        cluster.wait_home()  # a failback would cut the next upload before there is anything to resume
    wait_for("all orders", lambda: len(set(world.mails())) == 4, 600)
    wait_for("it is renewed, and shown", lambda: cluster.certificate() != first and kind(cluster) == "acme", ORDER_S)
    wait_for("four runs of the task", lambda: cluster.read("data1", "/data/a.example/ticks").count("\n") > 3 or time.sleep(2), 600)
    ticks = cluster.read("data1", "/data/a.example/ticks").splitlines()
    measured("customer: minutes of a task", len(ticks))
    assert_one_run_a_minute(ticks, cuts)


def test_a_customers_site_has_all_it_needs_while_machines_die(measured, tmp_path):
    with own_machines("customer") as cluster, contextlib.ExitStack() as stack:
        cluster.make_site(a=PAGES)
        world = World(tmp_path, stack)
        cluster.up()
        world.open_authority(cluster.port)
        cluster.wait_home()
        serves(cluster, world, measured)
