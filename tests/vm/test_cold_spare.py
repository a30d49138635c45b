"""A cluster with the settings of `cluster create` has a cold spare. Its host gossips from outside the tunnel."""

import contextlib
import http.client

from nodes import BOOT_S, own_machines, wait_for


def test_the_host_starts_the_spare_when_the_web_node_loses_power():
    def serves():
        with contextlib.suppress(OSError, http.client.HTTPException):
            return cluster.get(timeout=10)[0] == 200

    with own_machines("cold-spare") as cluster:
        cluster.make_site()
        cluster.up("--cold-spare")
        wait_for("the first page", serves, BOOT_S)
        assert cluster.members("web1")["host"]["state"] == "alive" and not cluster.service("web1", "tunnel")["alarm"]
        for verb in (["stop"], ["start", "--no-wait"]):  # it was started if the others took long to boot
            cluster.demo("ctl", "host", *verb, "spare-web@web2")
        wait_for("the spare is off", lambda: cluster.members("web1")["web2"]["state"] != "alive")
        cluster.demo("kill", "web1")
        wait_for("a page from the spare", serves, BOOT_S)
