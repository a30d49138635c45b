"""Who could hold a lease, and who is said to: a holder that is dead while nobody else is fit; one that waits for its files."""

import json
import os
import sys
import time

import pytest

from lease_cluster import LeaseCluster
from supervised import SANITIZED, wait_for

pytestmark = [
    pytest.mark.timed("real leases"),
    pytest.mark.skipif(os.geteuid() != 0 or SANITIZED, reason="only root makes network namespaces; times hold for the product only"),
]

NODES = {"data1": "data", "web1": "web", "web2": "web"}
LEASE = {"web": ("web", "web1")}

# Where there is a FIFO of that name, it waits in the kernel (state D of proc(5)) for a child that opens it, as for a file whose
# server is gone: posix_spawn(3) returns when the child is executing.
SERVER = """
import http.server, os, sys
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if os.path.exists(sys.argv[2]):
            os.posix_spawn("/bin/true", ["true"], {}, file_actions=[(os.POSIX_SPAWN_OPEN, 9, sys.argv[2], os.O_RDONLY, 0)])
        self.send_response(200)
        self.end_headers()
    def log_message(self, *_):
        pass
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""


def call(cluster, node, *arguments):
    result = cluster.nodes[node].ctl(*arguments)
    assert result.returncode == 0, result.stderr
    return result.stdout


def lease(cluster, node):
    return json.loads(call(cluster, node, "lease", "--json"))[0]


def test_a_dead_holder_holds_nothing():
    """`lease`, `status` and `why` named it for ever, and suggested to move the lease away from it."""
    blocked = {"blocked": "kind = daemon\nready = now\nstart = /bin/sleep 1000\nwhen = lease web\nwhen = path /run/does-not-exist\n"}
    with LeaseCluster(NODES, LEASE, extra={"web2": blocked}) as cluster:
        cluster.start()
        assert cluster.wait_holder("web") == "web1"
        wait_for("all know the holder", lambda: all(lease(cluster, name)["holder"] == "web1" for name in NODES))
        assert call(cluster, "web2", "why") == "nothing waits here\n"
        cluster.kill("web1")
        wait_for("nobody holds it", lambda: all(lease(cluster, name)["holder"] == "" for name in ("data1", "web2")))
        assert lease(cluster, "data1")["why"] == "nobody holds it"
        why = call(cluster, "web2", "why")
        assert "lease web: nobody holds it" in why and "lease move" not in why
        assert "node web2: could not hold it: blocked waits for path /run/does-not-exist" in why


class Web(LeaseCluster):
    """What is under the lease requires a web server, of which the first one's can be made to wait."""

    def services(self, node):
        services = super().services(node)
        if node.role != "web":
            return services
        script = self.directory / "server.py"
        script.write_text(SERVER)
        port = 8000 + node.index
        services["server"] = (f"kind = daemon\nstart = {sys.executable} {script} {port} {self.directory}/fifo-{node.name}\n"
                              f"ready = http 127.0.0.1:{port} /\ncheck = http 127.0.0.1:{port} /\n"
                              "check-interval = 200ms\ncheck-timeout = 1s\ncheck-retries = 2\n")
        services["under-web"] += "requires = server\n"
        return services


def test_a_holder_that_waits_for_its_files_gives_way_to_one_that_does_not():
    """It was not restarted, rightly, and kept the address for as long as its file server could not be reached, while the spare
    could have served."""
    with Web(NODES, LEASE, options="lease = 5s") as cluster:
        cluster.start()
        assert cluster.wait_holder("web") == "web1"
        server = cluster.nodes["web1"].supervised.wait_state("server", "ready")
        wait_for("the spare is ready", lambda: lease(cluster, "web1")["nodes"]["web2"] == "ready")
        call(cluster, "web2", "stop", "under-web")
        wait_for("it is none", lambda: lease(cluster, "web1")["nodes"]["web2"] == "unable")

        fifo = cluster.directory / "fifo-web1"
        os.mkfifo(fifo)
        wait_for("it waits", lambda: lease(cluster, "web1")["why"] ==
                 "web1 could not hold it: under-web requires server, which waits for a disk or a file server")
        time.sleep(4)  # longer than `hold` of the address: nobody could do better
        assert lease(cluster, "web1")["held"]
        call(cluster, "web2", "start", "under-web", "--no-wait")
        cluster.wait_holder("web", ["web2"])
        now = cluster.nodes["web1"].supervised.status("server")
        assert (now["pid"], now["starts"], now["why"]) == (server["pid"], 1, "answers nobody: waits for a disk or a file server")

        writer = os.open(fifo, os.O_RDWR)  # never waits itself
        fifo.unlink()
        wait_for("it is a spare now", lambda: lease(cluster, "web2")["nodes"]["web1"] == "ready")
        os.close(writer)
        assert cluster.holder("web") == "web2"
        cluster.disjoint("web")


class WebWithFiles(Web):
    """There is a share, which data1 alone can serve."""

    def cluster_file(self):
        return super().cluster_file() + "[share a.example]\naddress = nfs\n"


def test_a_holder_that_waits_for_a_file_server_that_nobody_has_keeps_the_address():
    """With all data machines dead the address wandered to the spare, which could not serve either, and who waited was cut off."""
    with WebWithFiles(NODES, {**LEASE, "nfs": ("data", "data1")}, options="lease = 2s") as cluster:
        cluster.start()
        assert cluster.wait_holder("web") == "web1"
        wait_for("the spare is ready", lambda: lease(cluster, "web1")["nodes"]["web2"] == "ready")
        os.mkfifo(cluster.directory / "fifo-web1")
        cluster.kill("data1")
        wait_for("it waits", lambda: lease(cluster, "web1")["why"] ==
                 "web1 could not hold it: under-web requires server, which waits for a disk or a file server: nobody holds nfs")
        time.sleep(5)  # longer than `hold` of the address
        assert lease(cluster, "web1")["held"]

        # Now there is one, and yet it waits: its way there may be broken, and the spare's not.
        cluster.start("data1")
        cluster.wait_holder("web", ["web2"])
        cluster.disjoint("web")


# Says of itself what stands in a file.
HEALTH = """
import os, socket, sys, time
said, notify = None, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
while True:
    text = open(sys.argv[1]).read() if os.path.exists(sys.argv[1]) else ""
    if text != said:
        notify.sendto(text.encode() or b"ALARM=", os.environ["NOTIFY_SOCKET"])
    said = text
    time.sleep(0.05)
"""


class Pair(LeaseCluster):
    """What is under the lease wants a service that knows whether the node's disk is well."""

    def services(self, node):
        services = super().services(node)
        if node.role != "data":
            return services
        script = self.directory / "health.py"
        script.write_text(HEALTH)
        services["health"] = f"kind = daemon\nstart = {sys.executable} -S {script} {self.directory}/health-{node.name}\n"
        services["under-nfs"] += "wants = health\n"
        return services

    def say(self, name, text):
        draft = self.directory / "draft"
        draft.write_text(text)
        draft.rename(self.directory / f"health-{name}")


def test_a_sick_node_is_seen_by_all_and_its_address_goes_where_it_is_served_well():
    """A disk that gave errors, a filesystem that took no changes any more, and one that was full were told by nobody, and the address
    stayed where nothing could be written."""
    with Pair({"data1": "data", "data2": "data", "web1": "web"}, {"nfs": ("data", "data1")}, options="lease = 2s") as cluster:
        cluster.start()
        assert cluster.wait_holder("nfs") == "data1"
        wait_for("the other one could", lambda: lease(cluster, "data1")["nodes"]["data2"] == "ready")

        def seen_by(name):
            status = json.loads(call(cluster, name, "status", "--json"))
            member = next(m for m in json.loads(call(cluster, name, "members", "--json")) if m["name"] == "data1")
            return status["alarm"], member["tags"], member["alarm"]

        # One that is no better elsewhere: it stays.
        cluster.say("data1", "ALARM=full: 5 MiB are left")
        there = "data1: full: `supervisor why` there says more"
        wait_for("web1 knows", lambda: seen_by("web1") == (there, "alarm=full", there))
        assert seen_by("data1") == ("full: 5 MiB are left", "alarm=full", there)
        assert call(cluster, "data1", "why").startswith("alarm health: full: 5 MiB are left\n")
        time.sleep(4)  # longer than `hold` of the address
        assert cluster.holder("nfs") == "data1"

        cluster.say("data1", "DEGRADED=1\nALARM=read-only: no changes")
        cluster.wait_holder("nfs", ["data2"])
        assert "data1 could not hold it: health: read-only: no changes" in lease(cluster, "data1")["why"]
        # To be served badly is better than not at all.
        cluster.kill("data2")
        cluster.wait_holder("nfs", ["data1"])
        time.sleep(4)
        assert cluster.holder("nfs") == "data1"

        cluster.say("data1", "")
        wait_for("all is well", lambda: seen_by("web1")[0] == "" and seen_by("data1") == ("", "", ""))
        cluster.disjoint("nfs")
