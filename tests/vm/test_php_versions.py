"""A site changes its PHP version and back while clients load it. A version that no site uses leaves the node's memory."""

import re

from nodes import SHARES, of_role, wait_for
from reused import CACHE_MIB
from visitors import Visitors
from vm_settings import apply, says

NUMBER = "PHP_MAJOR_VERSION . '.' . PHP_MINOR_VERSION"
PAGES = {
    "version.php": f"<?php echo {NUMBER}, extension_loaded('intl') ? '' : ' without extensions';",
    # The task, and a `php` that the task starts.
    "task.php": f"""<?php $child = proc_open(['php', 'version.php'], [1 => ['pipe', 'w']], $pipes);
                    file_put_contents('task.txt', {NUMBER} . ' ' . stream_get_contents($pipes[1]));""",
}


def pinned_mib(cluster, node):
    """The files that the node cannot drop from its memory."""
    return sum(map(int, re.findall(r"(?m)^(?:Unevictable|Shmem): +(\d+)", cluster.read(node, "/proc/meminfo")))) >> 10


def parts_on_disk_mib(cluster):
    mounts = cluster.mounts("php1")
    cache = next(path for path, (device, _, _) in mounts.items() if device.startswith("/dev/vd"))
    loops = {device.replace("/dev", "/sys/block") for device, _, _ in mounts.values() if device.startswith("/dev/loop")}
    return sum(int(cluster.read("php1", f"{loop}/size")) for loop in loops if cache in cluster.read("php1", f"{loop}/loop/backing_file")) / 2048


def wait_placed(cluster, status):
    for node in of_role("php"):
        wait_for(f"{node}: {status}", lambda node=node: status in cluster.do(node, "status", "php-versions"))
    assert 0 < parts_on_disk_mib(cluster) < CACHE_MIB / 2


def pid_and_limit(cluster, node):
    return cluster.service(node, "php-cgi@a.example")["pid"], int(cluster.read(node, "/sys/fs/cgroup/supervisor/slice=a.example/memory.max"))


def test_a_site_changes_its_version_and_back_and_no_request_fails(reused, measured):
    cluster = reused
    for site in SHARES:
        cluster.send("data1", site, {name: text.encode() for name, text in PAGES.items()})
    wait_for("the pages", lambda: all(says(cluster, "/version.php", site) for site in SHARES))
    assert [says(cluster, "/version.php", site) for site in ("a.example", "b.example")] == ["8.4", "8.2"]
    wait_placed(cluster, "8.2 in use, 8.4 in use")
    home = cluster.page("/who.php")["php"]
    assert "mprotect" not in cluster.do(home, "log", "php-cgi@a.example")
    both = cluster.cluster_file()
    both = both.replace("[site a.example]\n", "[site a.example]\ncron = * * * * * php task.php\n")
    with Visitors(cluster, timeout=120) as visitors:
        before = pinned_mib(cluster, home)
        apply(cluster, re.sub(r"php-version = .*\n", "", both))
        wait_placed(cluster, "8.2 in use, 8.4 on the cache disk")
        wait_for("its pages", lambda: says(cluster, "/version.php", "a.example") == "8.2")
        wait_for("the memory is free", lambda: before - pinned_mib(cluster, home) > 35)
        measured("memory that an unused version frees, MiB", before - pinned_mib(cluster, home))

        apply(cluster, both)
        wait_placed(cluster, "8.2 in use, 8.4 in use")
        wait_for("its pages", lambda: says(cluster, "/version.php", "a.example") == "8.4")
    assert visitors.bad == [], cluster.do("web1", "log", "lighttpd") + cluster.do("web1", "log", "backends")
    measured("requests during both changes; the longest, s", (len(visitors.good), visitors.longest()))
    wait_for("its task", lambda: says(cluster, "/task.txt", "a.example") == "8.4 8.4", 300)

    # The other site gets a part of the version's memory, without a restart.
    pid, limit = pid_and_limit(cluster, home)
    apply(cluster, both.replace("php-version = 8.2\n", ""))
    wait_placed(cluster, "8.2 on the cache disk, 8.4 in use")
    new_pid, new_limit = pid_and_limit(cluster, home)
    assert new_pid == pid and new_limit > limit
    cluster.demo("stop", "php2")
    assert "busy" not in cluster.console("php2")
    assert says(cluster, "/version.php", "b.example") == "8.4"
