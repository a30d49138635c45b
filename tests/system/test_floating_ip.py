"""A Floating IP follows its lease: real nodes and the shipped sandbox, with a stand-in for the API in a network that has no way out."""

import contextlib
import os
import shutil
import subprocess
import threading

import pytest

import hetzner
from https_site import of, own_pair
from lease_cluster import LeaseCluster
from sandboxed_site import NOTHING
from supervised import BINARY, SANITIZED, TOP, wait_for
from unpacked import needs_programs

pytestmark = [needs_programs, pytest.mark.skipif(os.geteuid() != 0 or SANITIZED, reason="needs root, and the shipped program in its sandbox")]

NODES = {"data1": "data", "data2": "data", "web1": "web", "web2": "web", "witness": "witness"}
WEB1, WEB2 = 41, 42
SERVICE, KEY, SECRET = "floating-ip@web", "hetzner-floating-ip = web\n", f"hetzner-token = {hetzner.TOKEN}\n"


@contextlib.contextmanager
def project(tmp_path, data_nodes=("data1",), certified="api.example"):
    chain, key = own_pair(tmp_path, certified)
    (tmp_path / "certs").mkdir()
    shutil.copy(chain, tmp_path / "certs/ca-certificates.crt")
    services = {"network": NOTHING, "floating-ip@": of("hetzner", "floating-ip@").replace("api.hetzner.cloud", "api.example")}
    with LeaseCluster(NODES, {"web": ("web", "web1")}, options=KEY + "lease = 4s", extra={None: services}) as cluster:
        network = cluster.network
        (tmp_path / "hosts").write_text(f"{network.address(4)} api.example\n")
        with network.enter(network.name(4)):
            api = hetzner.Api("10.99.250.1", {WEB1: network.address(2), WEB2: network.address(3)}, chain, key)
        cluster.stack.enter_context(api)
        threading.Thread(target=api.serve_forever).start()
        cluster.stack.callback(api.shutdown)
        cluster.start("web1", "witness")
        cluster.wrap = ["sh", "-ec", f'mount --bind {tmp_path}/certs /etc/ssl/certs; mount --bind {tmp_path}/hosts /etc/hosts; exec "$@"', "sh"]
        cluster.secrets, cluster.start_more = SECRET, "floating-ip@%{hetzner.address}"
        cluster.start(*data_nodes)
        cluster.wait_holder("web", ["web1"])
        cluster.secrets = cluster.start_more = ""
        cluster.start("web2")
        yield cluster, api


def says(cluster, text):
    wait_for(text, lambda: text in cluster.nodes["data1"].supervised.status(SERVICE)["why"])


def test_the_address_follows_although_a_data_node_dies_with_the_web_node(tmp_path):
    with project(tmp_path, ("data1", "data2")) as (cluster, api):
        wait_for("web1 has it", lambda: api.routed == WEB1)
        cluster.kill("web1")
        cluster.kill("data1")
        wait_for("web2 has it", lambda: api.routed == WEB2)
        with api.lock:
            api.listed = api.routed = WEB1
        wait_for("a late request of data1 is corrected", lambda: api.routed == WEB2)


@pytest.mark.parametrize("faults", [[hetzner.error("locked"), hetzner.error("conflict"), "action_failed"],
                                    [hetzner.error("rate_limit_exceeded"), hetzner.error("maintenance"), hetzner.error("timeout")],
                                    [(502, b"<html>Bad Gateway"), (201, b'{"action": '), (200, b" " * (2 << 20))]])
def test_a_move_is_repeated_until_the_api_has_carried_it_out(tmp_path, faults):
    with project(tmp_path) as (cluster, api):
        says(cluster, "assigned to web1")
        api.faults = list(faults)
        cluster.kill("web1")
        says(cluster, "assigned to web2")
        assert api.routed == WEB2 and not api.faults


def test_a_revoked_token_is_an_alarm_before_any_failover(tmp_path):
    with project(tmp_path) as (cluster, api):
        data1, api.outage = cluster.nodes["data1"], hetzner.error("unauthorized")
        data1.ctl("restart", SERVICE)
        wait_for("the alarm", lambda: "ALARM: data1: floating-ip" in cluster.nodes["web1"].ctl("members").stdout)
        assert "status 401, unauthorized: as the test wants ALARM=forged" in data1.ctl("why").stdout
        api.outage = None
        wait_for("its end", lambda: "ALARM" not in data1.ctl("members").stdout)
        assert hetzner.TOKEN not in data1.supervised.messages() + "".join(data1.ctl(verb, SERVICE).stdout for verb in ("status", "audit"))


def test_a_standby_in_another_project_is_reported_and_a_right_address_is_left_alone(tmp_path):
    with project(tmp_path) as (cluster, api):
        says(cluster, "assigned to web1")
        with api.lock:
            del api.servers[WEB2]
        says(cluster, "has no server 10.99.0.4 for web2")
        assert len(api.actions) == 1


def test_a_server_with_the_wrong_certificate_gets_no_token(tmp_path):
    with project(tmp_path, certified="other.example") as (cluster, api):
        says(cluster, "certificate")
        assert not api.requests


@pytest.mark.parametrize("node, top, secret, message", [
    ("web1", KEY, SECRET, "on data nodes only"),
    ("data1", KEY, "", 'found no key "hetzner-token"'),
    ("data1", KEY, SECRET.replace("abcd", 'ab"d'), "node.conf:3: hetzner-token: expected an API token"),
    ("data1", KEY.replace("web", "www"), SECRET, 'cluster.conf:4: hetzner-floating-ip: found "www"'),
])
def test_a_token_is_needed_on_data_nodes_and_refused_elsewhere(tmp_path, node, top, secret, message):
    cluster = LeaseCluster(NODES, {"web": ("web", "web1")}, options=top)
    (tmp_path / "cluster.conf").write_text(cluster.cluster_file())
    (tmp_path / "node.conf").touch(0o600)
    (tmp_path / "node.conf").write_text(f"name = {node}\nsecret-key = {cluster.nodes[node].keys['secret-key']}\n{secret}")
    done = subprocess.run([BINARY, "check", tmp_path, f"--accounts={TOP}/image/root/common/etc"], capture_output=True, text=True)
    assert done.returncode == 1 and message in done.stderr and "T0ken" not in done.stderr, done.stderr
