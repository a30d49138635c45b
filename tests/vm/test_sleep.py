"""An idle site keeps its mount and its compiled code, in compressed memory. The tests build on each other."""

import contextlib
import json
import time

import pytest

from nodes import NODES, CommandFailed, wait_for

SITE = "sleepy.example"
PORT = 9030
SECTION = (f"\n[site {SITE}]\naddress = nfs-a\nuser = 1030\nport = {PORT}\nbalance = sticky\n"
           "idle-stop = 5s\ntotal-memory = 96M\nphp = disable_functions=mail\n")
SLICE = f"/sys/fs/cgroup/supervisor/slice={SITE}"
PARTS, MIB = 100, 1 << 20
FILES = {
    "page.php": b"""<?php apcu_add('since', hrtime(true)); apcu_add('ballast', str_repeat('twelve boxes ', 800000));
        for ($i = 0; $i < %d; $i++) $text = require "part-$i.php";
        echo json_encode(['since' => apcu_fetch('since'), 'text' => $text, 'ballast' => md5(apcu_fetch('ballast'))]);""" % PARTS,
    "large.php": b"<?php ini_set('memory_limit', '1G'); $text = str_repeat('x', 110 << 20); echo '{\"fits\": true}';",
    "hoard.php": b"<?php for ($i = 0; $i < 130; $i++) file_put_contents('/tmp/hoard', str_repeat('x', 1 << 20), FILE_APPEND); echo '{}';",
    "small.php": b"<?php echo '{}';",
    "leave.php": b"<?php exec('sleep 9999 >/dev/null 2>&1 &'); echo '{}';",
    **{f"part-{number}.php": b"<?php return 'old';" for number in range(PARTS)},
}


@pytest.fixture(scope="module")
def cluster_with_site(reused):
    reused.apply(reused.cluster_file() + SECTION)
    wait_for("its directory", lambda: reused.send("data1", SITE, FILES))
    time.sleep(3)  # OPcache keeps no file that is younger
    return reused


def page(cluster, name="page.php"):
    response = cluster.do("web1", "fcgi", f"{cluster.inside(NODES['php1'])}:{PORT}", f"/srv/{SITE}/{name}", "", timeout=120)
    return json.loads(response.replace("\r", "").partition("\n\n")[2] or "null")


def number(cluster, path, key=""):
    return int(("\n" + cluster.read("php1", path)).partition(f"\n{key}")[2].split()[0])


def resident(cluster):
    return number(cluster, f"{SLICE}/memory.stat", "anon ") + number(cluster, f"{SLICE}/memory.stat", "shmem ")


def wait_asleep(cluster):
    wait_for("its sleep", lambda: "asleep: 0" not in cluster.service("php1", "wake")["why"] and resident(cluster) < 3 * MIB or time.sleep(1))


def wait_gone(cluster):
    wait_for("its end", lambda: f"/srv/{SITE}" not in cluster.mounts("php1") or time.sleep(1))


def test_a_site_sleeps_in_little_memory_and_wakes_with_all_that_it_had(cluster_with_site, measured):
    cluster = cluster_with_site
    first = wait_for("its first page", lambda: page(cluster))
    awake = resident(cluster)
    wait_asleep(cluster)
    asleep = resident(cluster) + number(cluster, f"{SLICE}/memory.zswap.current")
    before = sum(cluster.asked("php1", request, SITE) for request in ("LOOKUP", "GETATTR"))
    assert page(cluster) == first
    requests = sum(cluster.asked("php1", request, SITE) for request in ("LOOKUP", "GETATTR")) - before
    measured("MiB awake, asleep; NFS requests of the next page", (round(awake / MIB, 1), round(asleep / MIB, 1), requests))
    assert asleep < awake / 2 and requests < PARTS / 2
    assert number(cluster, "/sys/block/zram0/mm_stat") == 4096, "the only swap device has only its header"
    assert len(cluster.read("php1", "/proc/swaps").splitlines()) == 2
    wait_for("the usual setting", lambda: number(cluster, "/proc/sys/vm/vfs_cache_pressure") == 100)


def test_a_sleeping_site_sees_a_changed_file(cluster_with_site):
    cluster = cluster_with_site
    first = page(cluster)
    wait_asleep(cluster)
    cluster.send("data1", SITE, {f"part-{PARTS - 1}.php": b"<?php return 'newer';"})
    time.sleep(5)
    assert page(cluster) == first | {"text": "newer"}


def test_swap_does_not_lift_the_limit(cluster_with_site):
    cluster = cluster_with_site
    wait_asleep(cluster)
    kills = number(cluster, f"{SLICE}/memory.events", "oom_kill ")
    with contextlib.suppress(CommandFailed):
        assert page(cluster, "large.php") is None
    assert number(cluster, f"{SLICE}/memory.events", "oom_kill ") > kills


def test_a_restart_and_a_suspension_leave_nothing_in_the_swap(cluster_with_site):
    cluster = cluster_with_site
    first = wait_for("a page", lambda: page(cluster))
    wait_asleep(cluster)
    cluster.do("php1", "restart", f"php-cgi@{SITE}")
    assert page(cluster)["since"] != first["since"]
    wait_asleep(cluster)
    own = number(cluster, f"{SLICE}/memory.stat", "zswapped ") // 1024
    of_others = number(cluster, "/proc/meminfo", "Zswapped:") - own
    cluster.apply(cluster.cluster_file() + SECTION + "suspended = yes\n")
    wait_gone(cluster)
    wait_for("its swap", lambda: number(cluster, "/proc/meminfo", "Zswapped:") <= of_others or time.sleep(1))
    assert own > 1024
    cluster.apply(cluster.cluster_file() + SECTION)


def test_a_site_that_would_take_too_much_of_the_swap_rests(cluster_with_site):
    cluster = cluster_with_site
    cluster.apply(cluster.cluster_file() + SECTION.replace("96M", "600M"))  # its /tmp has a quarter
    wait_for("the page", lambda: page(cluster, "hoard.php") == {})
    wait_gone(cluster)


def test_a_process_that_a_page_has_left_behind_does_not_last_a_day(cluster_with_site):
    cluster = cluster_with_site
    cluster.apply(cluster.cluster_file() + SECTION + "shell = yes\n")
    wait_for("the page", lambda: page(cluster, "leave.php") == {})
    wait_gone(cluster)


def test_without_the_swap_a_site_rests_and_then_fetches_the_files_of_its_last_page(cluster_with_site):
    cluster = cluster_with_site
    cluster.do("php1", "stop", "swap")
    try:
        page(cluster)
        wait_gone(cluster)
    finally:
        cluster.do("php1", "start", "swap")
    assert page(cluster, "small.php") == {}
    wait_for("the end of the prefetch", lambda: cluster.service("php1", f"prefetch@{SITE}")["state"] == "ended")
    assert "part-7.php" in cluster.read("data1", f"/data/{SITE}/.sessions/included-files") and cluster.asked("php1", "OPEN", SITE) > PARTS
    before = cluster.asked("php1", "LOOKUP", SITE)
    page(cluster)
    assert cluster.asked("php1", "LOOKUP", SITE) - before < PARTS / 4
    wait_asleep(cluster)
    assert "prefetch@" not in cluster.do("data1", "events"), "its end is no failure"
