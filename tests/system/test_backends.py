"""The gate that leads a web node's programs only to php nodes that are alive and ready: three supervisors on
loopback addresses, a listening socket of the test in the place of each php node's workers."""

import contextlib
import errno
import json
import os
import pathlib
import select
import signal
import socket
import tempfile
import time

import pytest

from backend_gate import DUTY, Site, pytestmark  # noqa: F401
from supervised import wait_for

CLIENT = """
import errno, os, select, socket, time
addresses = %r
def attempt(address):
    with socket.socket() as s:
        s.settimeout(1)
        try:
            s.connect(address)
            with open(__file__ + ".retries", "w") as file:
                print(s.getsockopt(socket.IPPROTO_TCP, socket.TCP_SYNCNT), file=file)
            return "php" + str(1 + [a[0] for a in addresses].index(s.getpeername()[0]))
        except OSError as error:
            return errno.errorcode.get(error.errno, str(error))
held = None
while not held or held.getpeername() != addresses[1]:  # while php2 is not known to be ready, php1 answers
    time.sleep(0.02)
    held = socket.create_connection(addresses[1])
ended = ""
while True:
    if not ended and select.select([held], [], [], 0)[0]:
        try:
            ended = "closed" if not held.recv(1) else "data"
        except OSError as error:
            ended = errno.errorcode[error.errno]
    text = " ".join([attempt(addresses[0]), attempt(addresses[1]), ended or "held"])
    with open("%s.new", "w") as file:
        file.write(text)
    os.rename("%s.new", "%s")
    time.sleep(0.02)
"""


@pytest.fixture
def site():
    with contextlib.ExitStack() as stack:
        # Not tmp_path: whenever somebody starts pytest, it closes the directory above those of all runs to others.
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="backends-")))
        os.chmod(directory, 0o777)
        made = Site(stack, directory)
        for name in ("php1", "php2"):
            made.start(name, "gossip duty", {"duty": DUTY})
            made.fit(name)
        program = directory / "client.py"
        file = str(directory / "seen")
        program.write_text(CLIENT % ([(made.address(name), made.port) for name in ("php1", "php2")], file, file, file),
                           encoding="ascii")
        # As the web server, it may connect to that port only: a program at its own cgroup, below the one that has the gate.
        client = (f"description = a program that asks\nstart = /usr/bin/python3 {program}\nrequires = backends\nuser = nobody\n"
                  f"tcp-connect = {made.port}\n")
        made.start("web1", "gossip backends client", {"client": client})
        # Before web1 has heard of both, all are asked, too: one that is killed then is never known to be dead.
        wait_for("web1 knows both", lambda: made.knows() == ["php1", "php2"])
        made.until("php1", "php2", "held")
        yield made


def test_a_node_that_is_not_ready_is_not_asked_but_finishes(site):
    site.fit("php2", False)
    site.until("php1", "php1", "held")
    site.fit("php2")
    site.until("php1", "php2", "held")


def test_a_half_open_connection_is_ended_only_when_its_node_is_silent(site):
    """A drain once ended one, just after lighttpd had sent its request: a 503 during an upgrade."""
    site.silence("php2")
    with socket.socket() as connection:
        connection.setblocking(False)
        assert connection.connect_ex((site.address("php2"), site.port)) == errno.EINPROGRESS
        for fit, asked in (False, "asks php1"), (True, "asks php1 php2"), (False, "asks php1"):
            site.fit("php2", fit)
            wait_for(asked, lambda: site.running["web1"].status("backends")["why"] == asked)
        assert not select.select([], [connection], [], 0)[1]
        site.die("php2")
        wait_for("its end", lambda: "that it had not answered yet" in site.running["web1"].messages())
        assert connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == errno.ECONNABORTED


def test_the_gate_is_at_the_ports_of_the_sites_that_there_are(site):
    """Without a moment in which it stands open for the others: its worker goes on."""
    web1 = site.running["web1"]
    before = web1.status("backends")
    site.fit("php2", False)
    site.until("php1", "php1", "held")
    for port, seen in (site.port - 1, "php2"), (site.port, "php1"):
        web1.write("cluster.conf", site.cluster_file(port))
        assert "reloaded backends" in web1.ctl("reload").stdout
        site.until("php1", seen, "held")
    after = web1.status("backends")
    assert (after["pid"], after["starts"]) == (before["pid"], before["starts"])


def test_a_site_that_a_reload_brings_does_not_keep_a_node_from_the_others(site):
    """Though it never comes up there."""
    php2 = site.running["php2"]
    php2.write("services/site@.service", "description = a site\nstart = /bin/sleep 600\nready = command /bin/false\nstart-timeout = none\n")
    php2.write("profiles/test.profile", "services = gossip duty site@%{shares}\n")
    assert php2.ctl("reload", "--no-wait").returncode == 0

    def heard():
        members = json.loads(site.running["web1"].ctl("members", "--json").stdout)
        return {member["name"]: member["services"] for member in members}["php2"] == 3
    wait_for("web1 has heard of it", heard)
    assert site.knows() == ["php1", "php2"]
    site.until("php1", "php2", "held")


def test_a_node_that_leaves_is_not_asked_any_more(site):
    php2 = site.running.pop("php2")
    php2.signal(signal.SIGTERM)
    php2.process.wait(timeout=20)
    site.until("php1", "php1", "held")


def test_connections_to_a_dead_node_are_ended(site):
    """Its socket is the test's own and stays open: without an end from this side, they would wait for ever."""
    begun = time.time()
    site.die("php2")
    site.until("php1", "php1", "ECONNABORTED")
    assert os.stat("/run/backends/death").st_mtime > begun - 0.1
    site.revive("php2")
    site.start("php2", "gossip")
    site.until("php1", "php2", "ECONNABORTED")


def test_what_runs_on_a_node_that_is_called_dead_goes_on_while_its_kernel_answers(site):
    """A hung gossip process on a healthy php node cost all pages that ran there."""
    site.die("php2", silent=False)
    wait_for("it is in doubt", lambda: "php2 is called dead, but answers" in site.running["web1"].messages())
    (site.directory / "seen").unlink()
    site.until("php1", "php1", "held")
    site.silence("php2")
    site.until("php1", "php1", "ECONNABORTED")


def test_the_kernel_soon_gives_up_a_connection_also_while_all_nodes_are_well(site):
    (retries := site.directory / "client.py.retries").unlink()
    assert wait_for("the next connection", lambda: retries.exists() and retries.read_text()) == "1\n"


def test_the_last_one_is_always_asked(site):
    for name in ("php1", "php2"):
        site.fit(name, False)
    wait_for("none is ready", lambda: site.knows() == [])
    time.sleep(0.2)
    site.until("php1", "php2", "held")


def test_the_gate_opens_when_its_worker_ends(site):
    site.die("php2")
    site.until("php1", "php1", "ECONNABORTED")
    site.revive("php2")
    web1 = site.running["web1"]
    wait_for("it says so", lambda: web1.status("backends")["why"] == "asks php1")
    web1.write("services/backends.service", "description = in its place\nstart = /bin/sleep 600\n")
    assert web1.ctl("reload", "--no-wait").returncode == 0
    site.until("php1", "php2", "held")
