"""After an abuse report, nothing told which site had made the connection, and nothing kept a site from port 25.

All addresses are on the loopback interface of a network namespace without a way out.
"""

import contextlib
import json
import os
import pathlib
import re
import socket
import subprocess
import sys
import time

import pytest

from firewalled_node import pytestmark  # noqa: F401
from front import sites as plain_sites
from installation_plan import EXAMPLE, client, planned  # noqa: F401
from network import Inside
from sandboxed_site import ENTER, NOTHING
from supervised import BINARY, SANITIZED, Supervised, shipped_service, wait_for

A, B, C = 2001, 2002, 2003
OUTSIDE, OUTSIDE6, NAME_SERVER, WEB, DATABASE = "198.51.100.1", "2001:db8::1", "198.51.100.53", "203.0.113.80", "10.77.0.99"
IPPROTO_MPTCP = 262
WITH_DISK = 'mount -t tmpfs tmpfs /var/cache && mkdir /var/cache/fscache && { [ -z "$0" ] || mount --bind "$0" /var/cache/fscache; } && exec "$@"'


def site(name, user, keys=""):
    return f"[site {name}.example]\naddress = nfs-a\nuser = {user}\n{keys}\n"


def sites(a="", b="", c=""):
    return site("a", A, a) + site("b", B, b) + site("c", C, c)


@pytest.fixture
def top(client):  # noqa: F811
    """The file of a new cluster."""
    return planned(client, EXAMPLE + f"web-address = {WEB}\nnameserver = {NAME_SERVER}\n")


@contextlib.contextmanager
def php_node(text, disk=""):
    services = {"module@": NOTHING}
    if SANITIZED:  # Landlock forbids the dynamic loader, and the sanitizer needs more memory
        services["outgoing"] = re.sub(r"(?m)^(paths-write|memory-max) .*", "", shipped_service("outgoing"))
    node = Supervised(services, "%{outgoing}", namespace=True, extra=["--node=php1"], files={"cluster.conf": text})
    os.mkdir(node.path("stage"))
    node.prefix = ["--net", "--mount", sys.executable, "-c", ENTER, node.path("stage"), "/bin/sh", "-c", WITH_DISK, str(disk)]
    with node, Inside(f"/proc/{node.main_pid()}/ns/net"):
        node.wait_state("outgoing", "ready")
        for network in ("198.51.100.0/24", "198.18.0.0/16", WEB, DATABASE):
            subprocess.run(["ip", "address", "add", network, "dev", "lo"], check=True)
        subprocess.run(["ip", "address", "add", OUTSIDE6, "dev", "lo", "nodad"], check=True)
        yield node


def reload(node, text):
    node.write("cluster.conf", text)
    done = node.ctl("reload")
    assert done.returncode == 0, done.stderr


def socket_of(user, address=OUTSIDE, kind=socket.SOCK_STREAM, protocol=0):
    os.seteuid(user)
    try:
        made = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind, protocol)
    finally:
        os.seteuid(0)
    made.settimeout(20)
    return made


def connects(user, address, port, protocol=0):
    with socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True), socket_of(user, address, protocol=protocol) as own:
        try:
            own.connect((address, port))
        except ConnectionRefusedError:
            return False
    return True


def sends(user, address, port):
    with socket_of(user, address, socket.SOCK_DGRAM) as own, contextlib.suppress(PermissionError):
        return bool(own.sendto(b"x", (address, port)))
    return False


def outgoing(node, *words):
    command = ["nsenter", "--mount", "--pid", f"--target={node.main_pid()}", BINARY, "outgoing", *words]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def rows(node, *words):
    found = json.loads(outgoing(node, "--json", *words).stdout)["connections"]
    return {(row["site"], row["result"], row["protocol"], row["address"], row["port"]): row["count"] for row in found}


def utc(seconds_ago):
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - seconds_ago))


@pytest.mark.parametrize("is_new", [True, False])
def test_a_new_cluster_closes_port_25_unless_a_site_names_it(top, is_new):
    with php_node((top if is_new else top.replace("port-25 = closed", "")) + sites(b="outgoing = 25")):
        for address in (OUTSIDE, OUTSIDE6):
            assert [connects(user, address, 25) for user in (0, A, 800, B)] == [True, not is_new, not is_new, True]
        assert connects(A, OUTSIDE, 587)


def test_a_limited_site_keeps_its_database_its_name_server_and_its_own_pages(top):
    needed = {(DATABASE, 3306), ("127.0.0.1", 3306), (NAME_SERVER, 53), (WEB, 80), (WEB, 443)}
    web = {(address, port) for address in (OUTSIDE, OUTSIDE6) for port in (80, 443)}
    targets = needed | web | {(OUTSIDE, 22), (OUTSIDE6, 22), (f"::ffff:{OUTSIDE}", 22), (OUTSIDE, 53), (OUTSIDE, 3306), (WEB, 8080)}
    with php_node(top + sites(a="outgoing = none", b="outgoing = 80, 443 80", c="outgoing = all")):
        for user, expected in ((A, needed), (B, needed | web), (C, targets)):
            assert {target for target in targets if connects(user, *target)} == expected
            assert sends(user, NAME_SERVER, 53)
            assert sends(user, OUTSIDE, 443) == sends(user, OUTSIDE6, 53) == (user == C)


def test_an_arriving_site_has_none_of_its_ports_and_a_shared_user_is_left_to_the_sandbox(top):
    shared = site("b", B, "idle-stop = never\noutgoing = none") + site("c", B, "idle-stop = never\nport = 9000")
    with php_node(top + site("a", A, "outgoing = 443\narriving = yes") + shared) as node:
        assert [connects(user, OUTSIDE, 443) for user in (A, B)] == [False, True] and connects(A, DATABASE, 3306)
        reload(node, top + site("a", A, "outgoing = 443") + shared)
        wait_for("its port", lambda: connects(A, OUTSIDE, 443))


@pytest.mark.skipif(not os.path.exists("/proc/sys/net/mptcp"), reason="this kernel has no MPTCP")
def test_multipath_tcp_is_limited_too(top):
    with php_node(top + sites(a="outgoing = none")):
        # Each network namespace has its own switch.
        if pathlib.Path("/proc/sys/net/mptcp/enabled").read_text() == "0\n":
            pytest.skip("this kernel has MPTCP switched off")
        assert [connects(user, OUTSIDE, 80, IPPROTO_MPTCP) for user in (A, B)] == [False, True]


def test_a_new_limit_ends_only_the_connections_that_it_forbids(top):
    with php_node(top + sites(b="outgoing = 443")) as node, contextlib.ExitStack() as stack:
        pairs = []
        for user, address, port in ((A, OUTSIDE, 6667), (A, DATABASE, 3306), (B, OUTSIDE, 443), (C, OUTSIDE, 22)):
            with socket.create_server((address, port)) as server:
                own = stack.enter_context(socket_of(user))
                own.connect((address, port))
                pairs.append((own, stack.enter_context(server.accept()[0])))
        reload(node, top + sites(a="outgoing = none", b="outgoing = 443"))
        wait_for("the new rules", lambda: not connects(A, OUTSIDE, 80))
        for own, _ in pairs:
            own.send(b"x")
        assert [far.recv(1) for _, far in pairs[1:]] == [b"x"] * 3
        with pytest.raises(ConnectionResetError):
            pairs[0][0].recv(1)
        assert [node.status(name)["starts"] for name in ("firewall", "outgoing")] == [1, 1]
        reload(node, f"sites-may-reach = {OUTSIDE}\n" + top + sites(a="outgoing = none", b="outgoing = 443"))
        node.wait_state("firewall", "ready", 2)
        assert not connects(A, OUTSIDE, 80)


def test_a_time_and_a_destination_lead_to_the_site_after_a_reboot(top, tmp_path):
    if os.major(tmp_path.stat().st_dev) == 0:
        pytest.skip("the temporary directory is on no disk")
    with php_node(top + sites(), tmp_path) as node:
        for user, address, port in ((A, OUTSIDE, 22), (A, OUTSIDE, 22), (B, "198.51.100.2", 22), (B, OUTSIDE6, 22),
                                    (C, OUTSIDE, 25), (0, OUTSIDE, 22), (A, DATABASE, 3306), (A, WEB, 80)):
            connects(user, address, port)
        sends(800, OUTSIDE, 123)
        wait_for("the records", lambda: len(rows(node, "--to", OUTSIDE)) == 3)
        assert 'connections_total{site="a.example"} 2' in wait_for("the metrics", lambda: subprocess.getoutput(
            f"grep a.example /proc/{node.main_pid()}/root/run/metrics-outgoing/node"))
        reload(node, top + site("new", A))
        connects(A, OUTSIDE, 23)
        wait_for("the user's next site", lambda: rows(node, "new.example"))
    with php_node(top, tmp_path) as node:
        assert rows(node, "--to", OUTSIDE, "--at", utc(300)) == {
            ("a.example", "sent", "tcp", OUTSIDE, 22): 2, ("c.example", "refused", "tcp", OUTSIDE, 25): 1,
            ("user=800", "sent", "udp", OUTSIDE, 123): 1, ("new.example", "sent", "tcp", OUTSIDE, 23): 1}
        assert list(rows(node, "a.example")) == [("a.example", "sent", "tcp", OUTSIDE, 22)]
        assert outgoing(node, "--to=2001:DB8:0::1").stdout.splitlines()[1].split()[2:] == ["sent", "1", "tcp", f"[{OUTSIDE6}]:22", "b.example"]
        assert outgoing(node).stdout.split()[3:9] == ["2", "0", "a.example", "2", "0", "b.example"]
        for other in (utc(3600), utc(-3600)):
            assert "no such connection; the oldest record is of 2" in outgoing(node, "--to", OUTSIDE, "--at", other).stdout
        begun, ended = utc(3 * 86400 + 3000), utc(3 * 86400)
        (tmp_path / "outgoing" / f"{begun}-0").write_text(f"{begun} {ended} old.example sent tcp {OUTSIDE} 22 7\n")
        assert rows(node, "--to", OUTSIDE, "--at", "3d") == {("old.example", "sent", "tcp", OUTSIDE, 22): 7}
        for wrong in (["--to=example.org"], ["--at=noon"], [OUTSIDE], ["--at=1h", "--since=1h"]):
            assert outgoing(node, *wrong).returncode == 2


def test_a_flood_leads_to_its_site_and_costs_no_neighbour_a_record(top):
    with php_node(top + sites()) as node, socket_of(A, kind=socket.SOCK_DGRAM) as flood:
        for number in range(60000):
            flood.sendto(b"x", (f"198.18.{number >> 8}.{number & 255}", 9))
            if number % 2000 == 0:
                connects(B, f"198.51.100.{100 + number // 2000}", 443)
        connects(A, OUTSIDE, 25)
        wait_for("the last record", lambda: ("a.example", "refused", "tcp", OUTSIDE, 25) in rows(node, "a.example"))
        assert list(rows(node, "b.example").values()) == [1] * 30
        assert list(rows(node, "--to=198.18.230.1", "--at", utc(0))) == [("a.example", "sent", "*", "*", 0)]
        assert 2 < len(rows(node, "a.example")) < 1010
        assert "dropped" not in node.ctl("log", "outgoing").stdout


def test_the_records_of_a_node_without_a_disk_stay_within_their_memory(top):
    users = range(3000, 3010)
    with php_node(top + sites() + "".join(site(f"s{user}", user) for user in users)) as node:
        folder = f"/proc/{node.main_pid()}/root/run/outgoing"
        for hours in range(1, 100):
            with open(f"{folder}/{utc(hours * 3600)}-0", "w", encoding="ascii"):
                pass
        for user in users:
            for port in range(1000, 1500):
                sends(user, OUTSIDE6, port)
        sends(B, OUTSIDE, 9)
        wait_for("the last record", lambda: rows(node, "b.example"))
        files = sorted(name for name in os.listdir(folder) if name[0] != ".")
        assert len(files) == 72 and files[0] > utc(73 * 3600)
        assert max(os.path.getsize(f"{folder}/{name}") for name in files) < (16 << 20) / 72
        assert [row["sent"] for row in json.loads(outgoing(node, "--json").stdout)["sites"]] == [500] * 10 + [1]


def test_a_disk_that_fails_is_an_alarm_and_the_records_stay_in_memory(top, tmp_path):
    if os.major(tmp_path.stat().st_dev) == 0:
        pytest.skip("the temporary directory is on no disk")
    (tmp_path / "outgoing").touch()
    with php_node(top + sites(), tmp_path) as node:
        sends(A, OUTSIDE, 9)
        wait_for("the alarm", lambda: "cannot write /var/cache/fscache/outgoing" in node.ctl("why").stdout)
        wait_for("the record", lambda: rows(node, "a.example"))


@pytest.mark.parametrize("more, expected", [
    (site("a", A, "outgoing = smtp"), "TCP ports"), (site("a", A, "outgoing = 80 65536"), "TCP ports"),
    (site("a", A, "outgoing = none 80"), "TCP ports")])
def test_check_refuses_a_limit_that_would_not_hold(top, tmp_path, more, expected):
    (tmp_path / "cluster.conf").write_text(top + more)
    done = subprocess.run([BINARY, "check", tmp_path], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and expected in done.stderr, done.stderr


def test_check_refuses_port_25_without_a_firewall(tmp_path):
    (tmp_path / "cluster.conf").write_text("port-25 = closed\n" + plain_sites(a="user = 1001\n"))
    done = subprocess.run([BINARY, "check", tmp_path], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "expected network = wireguard" in done.stderr, done.stderr
