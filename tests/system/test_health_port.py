"""What a web node tells a load balancer while it takes new settings, as all web nodes do at once."""

import contextlib
import http.client
import json
import pathlib
import signal
import socket
import time

import pytest

import backend_gate
import peers
from backend_gate import DUTY, Site
from supervised import free_port, shipped_service, wait_for

pytestmark = backend_gate.pytestmark


@pytest.fixture
def web(tmp_path):
    with contextlib.ExitStack() as stack:
        site, port = Site(stack, tmp_path), free_port()
        health = shipped_service("health@").replace("requires = network\n", "").replace("0.0.0.0", "127.0.0.1")
        site.start("php1", "gossip")
        node = site.start("web1", f"gossip duty health@{port}", {"duty": DUTY, "health@": health})
        site.fit("web1")
        node.wait_state(f"health@{port}", "ready")
        node.port = port
        wait_for("200", lambda: status(node) == 200)
        yield node


def status(web):
    time.sleep(0.3)  # it repeats a response for 250 ms
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", web.port, timeout=60)) as connection:
        connection.request("GET", "/")
        return connection.getresponse().status


@pytest.mark.parametrize("header", ["", "send-proxy check-send-proxy", "send-proxy-v2 check-send-proxy"])
def test_haproxy_checks_it_with_or_without_a_proxy_header(web, tmp_path, header):
    """Some providers' balancers send the header with each check."""
    def result():
        with socket.socket(socket.AF_UNIX) as stats, contextlib.suppress(OSError):
            stats.connect(f"{tmp_path}/stats")
            stats.sendall(b"show stat\n")
            return stats.makefile().read()
        return ""

    settings = (f"global\n stats socket {tmp_path}/stats\nlisten web\n bind {tmp_path}/web\n timeout connect 60s\n timeout client 60s\n"
                f" timeout server 60s\n option httpchk\n server web1 127.0.0.1:7080 check port {web.port} {header}\n")
    with peers.running(peers.haproxy(tmp_path, settings)):
        wait_for("a good check", lambda: ",L7OK,200," in result())


def test_a_restart_for_new_settings_counts_only_if_it_fails(web):
    def services_ready():
        return next(member["services_ready"] for member in json.loads(web.ctl("members", "--json").stdout) if member["self"])

    before = services_ready()
    pathlib.Path(web.run + "-fit").unlink()
    web.write("services/duty.service", DUTY.replace("600", "601"))
    web.ctl("reload", "--no-wait")
    wait_for("gossip tells of the restart", lambda: services_ready() < before)
    assert status(web) == 200
    web.write("services/duty.service", DUTY.replace("/bin/sleep", "/bin/false"))
    web.ctl("reload", "--no-wait")
    wait_for("503", lambda: status(web) == 503)


def test_a_busy_process_1_counts_only_if_it_stays_silent(web):
    web.signal(signal.SIGSTOP)
    try:
        assert status(web) == 200
        wait_for("503", lambda: status(web) == 503, 120)
    finally:
        web.signal(signal.SIGCONT)
    wait_for("200", lambda: status(web) == 200)
