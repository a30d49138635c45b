"""A full, aged cluster keeps the promises of an empty one. One story, in order; `./build.sh bench full` runs a part of it at three sizes.

Both data nodes had read 100,000 files, and one lost its power. The other one's lock recovery had not ended after seven minutes.
"""

import contextlib
import itertools
import os
import re
import signal
import time

import pytest

import chaos
import evidence
import faults
import full
from full import LONG_S, own_machines
from nodes import SHARES, UP_S, wait_for

CHAOS_S = 20 * 60
# The others copy or fill a whole disk, and have deadlines for one of 128 MiB.
FAMILIES = sorted(set(faults.families(plain=True)) - {"disk", "full"})
ORDINARY = "b.example"


@pytest.fixture(scope="module", params=os.environ.get("FULL_SIZES", "full").split())
def aged(request):
    with own_machines(getattr(full, request.param.upper())) as cluster:
        cluster.runs = []
        yield cluster


@pytest.fixture
def figure(aged, measured):
    def note(what, value):
        full.say(f"{what}: {value:.1f}")
        measured(f"{aged.size.name}: {what}", round(value, 1))
    return note


@contextlib.contextmanager
def clients(cluster):
    """Those of each run have numbers of their own, so that all promises can be checked in the end."""
    run = chaos.Run(cluster, len(SHARES), pause_s=0.2, database=True, first_client=1000 * len(cluster.runs))
    cluster.runs.append(run)
    cluster.favour_data()
    with run:
        assert run.wait_served("at first", time.monotonic())
        yield run
    assert not run.wrong


def undergo(run, fault):
    """The longest waits of a client during the fault and after it, and the seconds of both parts."""
    begun = time.monotonic()
    assert run.one(fault, 5, 1)
    times = [begun, run.timeline.told(begun, time.monotonic(), "repair")[0][0], time.monotonic()]
    return [(max(client.gap(*part)[0] for client in run.crowd.residents()), part[1] - part[0]) for part in itertools.pairwise(times)]


def drain(node):
    return faults.Fault(f"{node} drained", [node], lambda c: c.do(node, "drain", timeout=UP_S), lambda c: c.do(node, "undrain", timeout=UP_S),
                        unnoticed=True)


@pytest.mark.parametrize("node", faults.DATA)
def test_a_data_node_loses_power_and_rejoins(aged, figure, node):
    aged.fill_caches()
    kib = {name: int(value) for name, value in re.findall(r"(\w+):\s+(\d+)", aged.read(node, "/proc/meminfo"))}
    figure(f"cached inodes of {node}", aged.inodes(node))
    figure(f"memory of {node} that is not available, MiB", (kib["MemTotal"] - kib["MemAvailable"]) / 1024)
    with clients(aged) as run:
        (takeover, _), (rejoin, seconds) = undergo(run, faults.power_cut(node))
    figure(f"power cut of {node}: longest wait, s", takeover)
    figure(f"rejoin of {node}: longest wait, s", rejoin)
    figure(f"rejoin of {node}: from power-on until all is as before, s", seconds)


@pytest.mark.parametrize("node", faults.DATA)
def test_a_data_node_is_drained_and_no_request_fails(aged, figure, node):
    aged.fill_caches()
    with clients(aged) as run:
        (wait, seconds), _ = undergo(run, drain(node))
    figure(f"drain of {node}: longest wait, s", wait)
    figure(f"drain of {node}, s", seconds - 5)


def test_a_node_rejoins_although_its_peer_stalls(aged):
    """The joining node repeats a request after a second. Its peer refused the repetition, and the locks stayed stopped on both."""
    boots = {name: member["generation"] for name, member in aged.members("web1").items()}
    peer = aged.state.process("data1")
    aged.do("data2", "stop", "ocfs2", "--force", timeout=UP_S)
    aged.demo("delay", "data1", "data2", "20ms")  # the list of locks takes hundreds of round trips
    try:
        with contextlib.suppress(*chaos.FAILURES):
            aged.ctl("data2", "start", "ocfs2", timeout=2)
        for _ in range(5):
            peer.send(signal.SIGSTOP)
            time.sleep(1.5)
            peer.send(signal.SIGCONT)
            time.sleep(2)
    finally:
        aged.demo("heal")
    aged.wait_home()
    assert {name: member["generation"] for name, member in aged.members("web1").items()} == boots


def is_saving(cluster):
    return any("active: " in cluster.do(node, "status", "backup") for node in faults.DATA)


def test_the_same_faults_hit_a_backup(aged):
    with aged.backups(), clients(aged) as run:
        for fault in [make(node) for make in (faults.power_cut, drain) for node in faults.DATA]:
            wait_for("a running backup", lambda: is_saving(aged) or time.sleep(1), UP_S)
            undergo(run, fault)


def test_a_site_is_saved(aged, figure):
    """It has about as many files and tables in a tenth of the cluster as in all of it."""
    with aged.backups("backup-memory = 1G\n"):  # so that no other job runs beside it
        wait_for("the database at home", lambda: aged.service("data2", "backup")["why"].startswith("active") or time.sleep(1), UP_S)
        for which in ("first", "second"):
            begun = time.monotonic()
            aged.do("data2", "backup", "now", ORDINARY, timeout=LONG_S)
            figure(f"{which} backup of a site, s", time.monotonic() - begun)


@pytest.mark.kernel_faults("stall")
def test_chaos(aged):
    aged.fill_caches()
    end = time.monotonic() + CHAOS_S
    with clients(aged) as run:
        for step in itertools.takewhile(lambda _: time.monotonic() < end, faults.schedule(1, FAMILIES)):
            aged.favour_data()
            assert run.one(*step)


def test_both_nodes_have_read_every_file(aged):
    assert sum(aged.files_read.values()) == aged.size.files


def test_wordpress_is_served_and_all_rows_are_there(aged):
    assert "Hello world!" in aged.wait_page(full.BLOG, "/")
    for site in aged.size.site_names():
        aged.wait_tables(site)
    for run in aged.runs:
        run.examine_rows()
        assert not run.wrong


def test_both_disks_have_every_file(aged, tmp_path):
    aged.demo("down", timeout=UP_S)
    attempts = [attempt for run in aged.runs for attempt in run.crowd.attempts()]
    site_of = {client: site for run in aged.runs for client, site in run.share_of().items()}
    assert not evidence.examine(attempts, site_of, chaos.disk_files(aged), os.path.join(aged.image("data"), "initrd"), tmp_path)
    for node in faults.DATA:
        assert aged.count_old_files(node, tmp_path) == aged.size.files
