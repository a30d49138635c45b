"""One site's request crashes or hangs a data node.

The client repeated that request on the other data node, and again after each boot. All sites were offline until a person came.
"""

import contextlib
import re
import signal
import time

import pytest

import fatal_module
from data_boots import boots, shipped
from data_pair import visits, whole_again
from nodes import NODES, PORTS, CommandFailed, agent, of_role, wait_for

SITE, PORT = "fatal.example", 9990
NEIGHBOUR = "a.example"  # on the same address, and asked on the same php node: they have one NFS session
RECOVERY_S = 900  # two faults, each with a boot

MAKE = b"""<?php
ignore_user_abort(true);
echo json_encode(['done' => !isset($_GET['name']) || mkdir(__DIR__ . '/' . $_GET['name'])]);
"""
# Holds a lock and an open file, and renames between directories, until the file `enough` is there.
WORK = b"""<?php
ignore_user_abort(true);
set_time_limit(0);
$here = __DIR__ . '/' . $_GET['name'];
mkdir("$here/below", 0755, true);
$file = fopen("$here/file", 'w');
$good = flock($file, LOCK_EX);
while (!file_exists("$here/enough")) {
    $good = fwrite($file, 'x') && fsync($file) && rename("$here/file", "$here/below/file") && rename("$here/below/file", "$here/file") && $good;
    usleep(500000);
    clearstatcache();
}
file_put_contents("$here/draft", $good && fclose($file) ? 'good' : 'errors');
rename("$here/draft", "$here/result.txt");
"""
ENOUGH = b"<?php echo json_encode(['done' => touch(__DIR__ . '/' . $_GET['name'] . '/enough')]);"


def reboot_with(cluster, files):
    before = visits(cluster)
    for node in of_role("data"):
        cluster.state.process(node).send(signal.SIGSTOP)
    for node in of_role("data"):
        cluster.demo("kill", node)
    for node in of_role("data"):
        cluster.configure(node, files)
        cluster.demo("start", node)
    whole_again(cluster, before)
    cluster.wait_home()


def faulty_files():
    profile = re.sub(r"(?m)^services = ", "services = fatal ", shipped("profiles/data.profile"))
    return {"fatal.ko": fatal_module.build(),
            "profiles/data.profile": profile.replace("lock-down = yes", "lock-down = no"),
            "services/fatal.service": "kind = oneshot\nstart = /usr/share/supervisor/site/trouble module /etc/supervisor/fatal.ko\n"
                                      "capabilities = all\n",
            "services/nfsd-watchdog.service": re.sub(r"@nfsd-watchdog \d+", "@nfsd-watchdog 12",
                                                     shipped("services/nfs/nfsd/nfsd-watchdog.service"))}


@pytest.fixture(scope="module")
def faulty(cluster):
    cluster.wait_home()
    cluster.do("data1", "site", "add", SITE, "address=nfs-a", f"port={PORT}", "--yes", timeout=240)
    cluster.send("data1", SITE, {"make.php": MAKE})
    cluster.send("data1", NEIGHBOUR, {"work.php": WORK, "enough.php": ENOUGH})
    reboot_with(cluster, faulty_files())
    yield cluster
    cluster.do("data1", "site", "remove", SITE, "--yes", timeout=240)
    reboot_with(cluster, {})


def begin(cluster, site, port, page, name):
    """On php1. It goes on when nobody waits for it any more."""
    with contextlib.suppress(agent.NoAnswer):
        cluster.ctl("web2", "fcgi", f"{cluster.inside(NODES['php1'])}:{port}", f"/srv/{site}/{page}", f"name={name}", timeout=5)


def patiently(what, condition):
    def look():
        with contextlib.suppress(CommandFailed, agent.NoAnswer, agent.Refused, OSError):
            if result := condition():
                return result
        return time.sleep(2)
    return wait_for(what, look, RECOVERY_S)


def alarm(cluster, node):
    return cluster.service(node, "quarantine").get("alarm") or ""


def resume(cluster):
    cluster.do("data1", "resume", SITE, "--yes", timeout=240)
    patiently("the site is served", lambda: cluster.get("/make.php", SITE, 20) == (200, '{"done":true}'))
    patiently("the end of the alarm", lambda: not any(alarm(cluster, node) for node in of_role("data")))
    cluster.wait_home()


@pytest.mark.kernel_faults("warning", "bug", "panic", "hung")
@pytest.mark.parametrize("fault", ["bug", "hang", "panic"])
def test_the_cluster_comes_up_without_the_site_whose_request_is_fatal(faulty, fault, measured):
    """One request, once. With `hang`, the neighbour's renames wait for the culprit's lock."""
    cluster = faulty
    patiently("the site is served", lambda: cluster.get("/make.php", SITE, 20)[0] == 200)
    before, first = visits(cluster), boots(cluster)
    begin(cluster, NEIGHBOUR, PORTS[NEIGHBOUR], "work.php", fault)
    patiently("the neighbour works", lambda: cluster.get(f"/{fault}/file", NEIGHBOUR, 20)[0] == 200)
    start = time.monotonic()
    begin(cluster, SITE, PORT, "make.php", f"fatal-{fault}")

    patiently("both nodes have booted", lambda: all(now > first[node] for node, now in boots(cluster).items()))
    patiently("the neighbour is served", lambda: cluster.get("/?json", NEIGHBOUR, 20)[0] == 200)
    measured(f"a fatal request ({fault}): the neighbour is served again after, s", round(time.monotonic() - start))
    for node in of_role("data"):
        patiently(f"the alarm of {node}", lambda node=node: alarm(cluster, node).endswith(f"`supervisor resume {SITE}`"))
        assert alarm(cluster, node).startswith(f"quarantine: {SITE}: ")
    patiently("the site is suspended", lambda: cluster.get("/make.php", SITE, 20)[0] == 503)

    assert cluster.fcgi("php1", "enough.php", NEIGHBOUR, name=fault)["done"]
    patiently("the neighbour's result", lambda: cluster.get(f"/{fault}/result.txt", NEIGHBOUR, 20)[0] == 200)
    assert cluster.get(f"/{fault}/result.txt", NEIGHBOUR)[1] == "good"
    whole_again(cluster, before)
    assert boots(cluster) == {node: number + 1 for node, number in first.items()}
    if fault == "bug":  # the local walkers leave its files alone
        cluster.ctl("data1", "restart", "quota-recount", timeout=240)
        assert f"{SITE}: no exact count" in cluster.do("data1", "log", "quota-recount")
        cluster.do("data1", "stop", "quota-recount")  # a failed service keeps its node from being ready
    resume(cluster)
    if fault == "panic":  # what an operator does when only the kernel's report names the site
        thread = re.search(r"Comm: (nfsd/\d+)", cluster.do("data1", "log", "last-crash"))[1]
        cluster.do("data1", "suspend", thread, "--yes", timeout=240)
        patiently("the site is suspended", lambda: cluster.get("/make.php", SITE, 20)[0] == 503)
        resume(cluster)
