"""All that a customer's site needs besides its pages, in one run, while machines die: a certificate that is renewed, files by SFTP, mail, and a
task each minute. The authority and the mail relay are outside of the cluster. The tests are one story, in order."""

import contextlib
import datetime
import json
import random
import shutil
import threading
import time

import pytest

from nodes import SHARES, wait_for
from outside_world import ORDER_S, OUTSIDE, PAGES, World, kind, ordered

MEGABYTES = 12
UPLOAD_KBIT_S = 2000  # an upload must outlast a login, which may first start the services

pytestmark = pytest.mark.skipif(not all(map(shutil.which, ("pebble", "sftp", "openssl"))),
                                reason="pebble, openssh-client or openssl is not installed")


def orders(cluster, world):
    """What the customer is given: applied while the cluster runs."""
    text = cluster.cluster_file().replace("[site b.example]\n", "[site b.example]\nmail = 2\n")
    top = f"acme = https://{OUTSIDE}:14000/dir\nacme-root = {world.root}\nmail-relay = {OUTSIDE}:2525\n"
    site = f"cron = * * * * * php tick.php\nssh-key = {world.public}\n"
    cluster.apply(top + text.replace("[site a.example]\n", f"[site a.example]\n{site}"))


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


@pytest.fixture(scope="module")
def world(reused, tmp_path_factory):
    for site in SHARES:
        reused.send("data1", site, {name: text.encode() for name, text in PAGES.items()})
    with contextlib.ExitStack() as stack:
        outside = World(tmp_path_factory.mktemp("outside"), stack)
        outside.open_authority(reused.port)
        yield outside


def test_a_customers_site_has_all_it_needs_while_machines_die(reused, world, measured):
    cluster, begun, self_signed = reused, time.monotonic(), reused.certificate()
    orders(cluster, world)
    wait_for("the authority's certificate", lambda: kind(cluster) == "acme" and cluster.certificate() != self_signed, ORDER_S)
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


def test_an_hourly_limit_outlasts_a_power_cut(reused, world):
    for number in range(10, 13):
        wait_for("an order", lambda number=number: ordered(reused, number, "b.example"))
    wait_for("the limit", lambda: "0 refused, 1 wait" in reused.service("data2", "mail")["why"] and "Subject: Order 11" in world.mails())
    reused.demo("kill", "data2")
    wait_for("the other node to hold it back", lambda: "b.example is at its hourly limit" in json.dumps(reused.service("data1", "mail")))
    assert [subject for subject in world.mails() if len(subject.split()[-1]) == 2] == ["Subject: Order 10", "Subject: Order 11"]
