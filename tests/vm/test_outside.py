"""The services that talk to the outside, in their sandboxes on the real images and disks: a relay, and an authority."""

import contextlib
import json
import os

from nodes import own_machines, wait_for
from outside_world import ORDER_S, OUTSIDE, PAGES, World, kind, ordered


def test_a_certificate_is_shown_and_an_hourly_limit_outlasts_a_power_cut(tmp_path):
    with own_machines("outside") as cluster, contextlib.ExitStack() as stack:
        cluster.make_site(a=PAGES)
        world = World(tmp_path, stack)
        cluster.up()
        world.open_authority(cluster.port)
        world.open_relay()
        cluster.wait_home()
        self_signed = cluster.certificate()
        with open(os.path.join(cluster.state.cluster, "cluster.conf"), encoding="ascii") as file:
            text = file.read().replace("[site a.example]\n", "[site a.example]\nmail = 2\n")
        top = f"acme = https://{OUTSIDE}:14000/dir\nacme-root = {world.root}\nmail-relay = {OUTSIDE}:2525\n"
        (tmp_path / "cluster.conf").write_text(top + text, "ascii")
        cluster.demo("apply", str(tmp_path / "cluster.conf"))

        for number in range(3):
            wait_for("an order", lambda number=number: ordered(cluster, number))
        wait_for("the limit", lambda: cluster.service("data1", "mail")["why"].startswith("2 taken, 0 refused, 1 wait"))
        wait_for("the authority's certificate", lambda: kind(cluster) == "acme" and cluster.certificate() != self_signed, ORDER_S)

        cluster.demo("kill", "data1")
        wait_for("the other node to hold it back", lambda: "a.example is at its hourly limit" in json.dumps(cluster.service("data2", "mail")))
        assert world.mails() == ["Subject: Order 0", "Subject: Order 1"]
