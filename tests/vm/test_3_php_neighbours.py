"""One site takes all that it can get of a php node. It gets the errors, `why` names it, and its neighbour goes on.

Without limits for each site, a.example's pages took the node's memory and the kernel killed b.example's workers.
"""

import concurrent.futures
import json
import os
import re

import pytest

from nodes import BOOT_S, NODES, PORTS, SHARES, of_role, wait_for

SLICE = "/sys/fs/cgroup/supervisor/slice={}/{}"
STUCK = "{}@a.example: killed: its site was stuck"
PHP_CODE = 8 << 20
GREEDY = "[site a.example]\ncron = * * * * * php greedy.php\nprocesses = 128\nmemory = 100M\n"


def apply(cluster, text):
    path = os.path.join(cluster.directory, "cluster.conf")
    with open(path, "w", encoding="ascii") as file:
        file.write(text)
    cluster.demo("apply", path)
    cluster.wait_ready()


@pytest.fixture(scope="module", name="with_task_and_quota")
def change_the_site(cluster):
    with open(os.path.join(cluster.state.cluster, "cluster.conf"), encoding="ascii") as file:
        before = file.read()
    try:
        apply(cluster, before.replace("[site a.example]\n", GREEDY).replace("\nquota = 5G", "\nquota = 8M", 1))
        yield
    finally:
        apply(cluster, before)


@pytest.fixture(autouse=True)
def the_neighbour_notices_nothing(cluster):
    def state():
        for node in of_role("php"):  # both sites are awake on both nodes
            cluster.mount(node, "b.example")
            wait_for(f"a.example on {node}", lambda node=node: cluster.mount(node))
        return {node: (cluster.service(node, "php-cgi@b.example")["pid"], cluster.service(node, "gossip")["starts"],
                       re.findall(r"oom_kill \d+", cluster.read(node, SLICE.format("b.example", "memory.events")))) for node in of_role("php")}
    before = state()
    yield
    assert state() == before
    assert not any("] Out of memory" in cluster.console(node) for node in of_role("php")), "the whole node ran out of memory"
    assert all(cluster.members("web1")[node]["ready"] for node in of_role("php"))


@pytest.fixture(scope="module", autouse=True)
def no_alarm_is_left(cluster):
    yield
    for node in of_role("php"):
        cluster.do(node, "restart", "php-cgi@a.example")
        cluster.do(node, "restart", "site-limits")


def wait_named(cluster, node, *parts):
    def named():
        lines = [line for line in cluster.do(node, "why").splitlines() if line.startswith("alarm site-limits: site-limit: ")]
        assert not any("b.example" in line for line in lines)
        return any(all(part in phrase for part in ("a.example", *parts)) for line in lines for phrase in line.split("; "))
    wait_for(f"why names {parts}", named)


def home(cluster):
    """The php node of a.example."""
    return json.loads(wait_for("a page", lambda: (answer := cluster.get("/who.php"))[0] == 200 and answer[1]))["php"]


def ask_many(cluster, pool, count, query):
    return [pool.submit(cluster.get, f"/greedy.php?{query}") for _ in range(count)]


def test_the_default_limits_of_two_sites_fit_the_node(cluster, measured):
    """They added up to 124 MiB where 105 were left. With a.example at its limit, the whole node thrashed and b.example's worker was killed."""
    def numbers(path):
        return {line.split()[0]: int(line.split()[1]) for line in cluster.read("php1", path).splitlines()}
    room = numbers("/proc/meminfo")["MemAvailable:"] << 10
    # That leaves out the free pages on the processor's own lists: up to 15 MiB after processes have ended.
    room += sum(map(int, re.findall(r"(?m)^ +count: +(\d+)", cluster.read("php1", "/proc/zoneinfo")))) << 12
    for site in SHARES:
        used = numbers(SLICE.format(site, "memory.stat"))
        room += used["anon"] + used["shmem"] + used["kernel"] - used["slab_reclaimable"]
    needed = sum(int(cluster.read("php1", SLICE.format(site, "memory.max"))) for site in SHARES) + PHP_CODE
    measured("KiB to spare on a php node with two sites at their limits", (room - needed) >> 10)
    assert needed <= room


def test_the_kernel_would_kill_in_the_site_that_uses_most(cluster):
    def score(site):
        return int(cluster.read("php1", f"/proc/{cluster.service('php1', f'php-cgi@{site}')['pid']}/oom_score_adj"))
    for large, small in (SHARES, SHARES[::-1]):
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            pool.submit(cluster.fcgi, "php1", "greedy.php", large, do="memory", mib=25, s=15)
            wait_for(f"{large} is first", lambda large=large, small=small: (score(large), score(small)) == (900, 500))


def test_a_site_resolves_its_own_name_and_knows_no_other(cluster):
    cluster.send("data1", "a.example", {"hosts.php": b"<?php echo gethostbyname('a.example'), file_get_contents('/etc/hosts');"})
    page = wait_for("the page", lambda: (answer := cluster.get("/hosts.php"))[0] == 200 and answer[1])
    assert page[0].isdigit() and "b.example" not in page


def test_temporary_files_fill_only_its_own_tmp(cluster):
    limit = int(cluster.read("php1", SLICE.format("a.example", "memory.max")))
    assert 0 < cluster.fcgi("php1", "greedy.php", do="tmp") << 20 <= limit // 4
    wait_named(cluster, "php1", "/tmp", "total-memory")
    assert cluster.fcgi("php1", "who.php")["php"] == "php1"


def test_its_pages_run_out_of_its_own_memory(cluster):
    node = home(cluster)
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        pages = ask_many(cluster, pool, 16, "do=memory&mib=30&s=5")
        while True:
            assert cluster.fcgi(node, "greedy.php", "b.example", do="memory", mib=20, s=0) is True
            if all(page.done() for page in pages):
                break
    assert any(page.result()[0] >= 500 for page in pages)
    wait_named(cluster, node, "ran out of", "key total-memory")


def test_a_site_that_only_reloads_its_code_is_restarted(cluster):
    """The kernel kills only when no page of a file is left to drop. Until then the site hung, and kept a processor busy."""
    answer = cluster.ctl("web1", "fcgi", cluster.php_port("php2"), "/srv/a.example/greedy.php", "do=thrash", timeout=BOOT_S)
    assert answer.code != 0, answer.out
    wait_for("the log says why", lambda: STUCK.format("php-cgi") in cluster.do("php2", "log", "site-limits"))
    wait_named(cluster, "php2", "ran out of", "key total-memory")
    assert wait_for("it is back", lambda: cluster.fcgi("php2", "who.php"))["php"] == "php2"


def test_socket_buffers_count_as_its_memory(cluster):
    def killed():
        """How often by the kernel, and how often by site-limits."""
        return int(cluster.read("php2", SLICE.format("a.example", "memory.events")).partition("oom_kill ")[2].split()[0]), \
            cluster.do("php2", "log", "site-limits").count(STUCK.format("php-cgi"))
    before = killed()
    cluster.ctl("web1", "fcgi", cluster.php_port("php2"), "/srv/a.example/greedy.php", "do=sockets", timeout=BOOT_S)
    assert killed() > before
    for name in ("fs/file-max", "net/ipv4/tcp_mem", "net/ipv4/udp_mem"):
        assert int(cluster.read("php2", f"/proc/sys/{name}").split()[0]) >= 1 << 28, "one site could reach the machine's limit"


def test_a_page_can_open_only_so_many_files(cluster):
    """As test_open_files.py, but in the shipped sandboxes. The page's own script may be open too."""
    assert cluster.fcgi("php1", "greedy.php", do="files") in (255, 256)
    wait_named(cluster, "php1", "256 open files", "key open-files")
    assert "does not count" not in cluster.do("php1", "why")
    assert 'file_bytes_per_second{site="a.example"}' in cluster.read("php1", "/run/metrics-site-limits/node"), "it must see the sites' mounts"


def test_no_node_tracks_connections(cluster):
    """The table would be one for all sites and clients."""
    for node in NODES:
        assert "nf_conntrack" not in cluster.read(node, "/proc/modules")


def test_one_busy_page_of_the_neighbour_gets_as_much_processor_time_as_all_of_its_own(cluster, measured):
    node = home(cluster)

    def used():
        return [int(cluster.read(node, SLICE.format(site, "cpu.stat")).split()[1]) for site in ("a.example", "b.example")]
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        ask_many(cluster, pool, 16, "do=spin&s=20")
        wait_for("its workers", lambda: len(cluster.workers(node, "php-cgi@a.example")) >= 8)
        before = used()
        assert cluster.fcgi(node, "greedy.php", "b.example", do="spin", s=6)
        own, neighbour = (now - then for now, then in zip(used(), before))
    measured("processor time of 8 busy pages, and of the neighbour's one, s", (round(own / 1e6, 1), round(neighbour / 1e6, 1)))
    assert own > 0 and neighbour > own / 3  # an eighth, if the kernel shared by process


def test_a_page_reaches_no_port_or_socket_of_the_nodes(cluster):
    """Whatever listens on a php or data node, as their kernels list it: the neighbour's FastCGI port and the file server among it."""
    def ports(node):
        rows = [line.split() for name in ("tcp", "tcp6") for line in cluster.read(node, f"/proc/net/{name}").splitlines()[1:]]
        return {int(row[1].rpartition(":")[2], 16) for row in rows if row[3] == "0A"}
    names = {line.split()[7] for line in cluster.read("php1", "/proc/net/unix").splitlines()[1:] if len(line.split()) > 7}
    names.add("/run/supervisor/control")
    targets = [f"tcp://{cluster.inside(NODES[node])}:{port}" for node in ("php1", "php2", "data1") for port in ports(node)]
    targets += [f"tcp://127.0.0.1:{PORTS['b.example']}", *(f"tcp://{cluster.inside(address)}:2049" for address, _ in SHARES.values())]
    targets += [f"{kind}://{name}" for name in names for kind in ("unix", "udg")]
    assert f"tcp://{cluster.php_port('php2', 'b.example')}" in targets
    web = "tcp://10.77.0.100:80"
    assert cluster.fcgi("php1", "reach.php", to=web) == [web]
    assert [found for at in range(0, len(targets), 4) for found in cluster.fcgi("php1", "reach.php", to=",".join(targets[at:at + 4]))] == []


def test_the_classic_leaks_of_shared_hosting_are_closed(cluster):
    """As tests/system/test_php_neighbours.py, but over NFS and with APCu."""
    look = {"site": "b.example", "pid": cluster.fcgi("php1", "secrets.php", "b.example", keep=1)["pid"]}
    own = cluster.fcgi("php1", "secrets.php", "b.example", **look)
    assert own["found"] == own["all"]
    assert cluster.fcgi("php1", "secrets.php", **look)["found"] == []


def test_at_the_quota_a_page_is_told_that_its_file_is_not_whole(cluster, with_task_and_quota):
    """file_put_contents reported success for an empty file: NFS told of the quota at close(2), whose result PHP ignores."""
    def save(name, kib):
        return cluster.fcgi("php1", "greedy.php", do="save", name=name, kib=kib)
    assert save("saved", 64) == [64 << 10, 64 << 10]
    try:
        assert save("large", 9000)[0] is False
        for kib in (2000, 8):
            said, has = save("saved", kib)
            assert said is False or said == has
    finally:
        save("large", 0)
        save("saved", 0)
    wait_for("there is room again", lambda: save("saved", 8) == [8 << 10, 8 << 10])


def test_a_write_beyond_the_quota_is_sent_once(cluster, with_task_and_quota, measured):
    """Each refused WRITE changed the server's write verifier, which makes all sites send their uncommitted data again. One page sent gigabytes."""
    rounds, mib = 20, 9  # a WRITE carries 1 MiB
    before = cluster.asked("php1", "WRITE")
    for _ in range(rounds):
        assert cluster.fcgi("php1", "greedy.php", do="save", name="large", kib=mib << 10)[0] is False
        cluster.fcgi("php1", "greedy.php", do="save", name="large", kib=0)
    writes = (cluster.asked("php1", "WRITE") - before) / rounds
    measured(f"WRITE requests for {mib} MiB beyond the quota", writes)
    assert 0 < writes < 1.5 * mib


def test_a_task_starts_php_and_is_held_to_its_sites_memory(cluster, with_task_and_quota):
    def used(node):
        return int(cluster.read(node, SLICE.format("a.example", "cron@a.example/memory.current")))

    cluster.fcgi("php1", "greedy.php", do="save", name="task.wanted", kib=0)
    task = json.loads(wait_for("the task", lambda: (answer := cluster.get("/task.json"))[0] == 200 and answer[1], 300))
    assert (task["home"], task["php"]) == ("/srv/a.example", f"{100 << 20} 1")
    assert cluster.read(task["node"], SLICE.format("a.example", "php-cgi@a.example/pids.max")) == "128\n"
    limit = int(cluster.read(task["node"], SLICE.format("a.example", "memory.max")))
    wait_for("it is charged to the site, or killed", lambda: limit // 2 < used(task["node"]) <= limit or
             re.search(r"Memory cgroup out of memory: Killed process \d+ \(php8", cluster.console(task["node"])) or
             STUCK.format("cron") in cluster.do(task["node"], "log", "site-limits"), BOOT_S)
    assert cluster.fcgi(task["node"], "who.php", "b.example")["php"] == task["node"]
