"""What one site can do to another on a php node, with real PHP in the shipped sandbox.

Limits of memory need the kernel of the images: tests/vm/test_3_php_neighbours.py.
"""

import contextlib
import json
import os
import pathlib
import subprocess
import sys

import pytest

from cgroups import cgroup_of
from sandboxed_site import FASTCGI_CLIENT, NOTHING, Site, pytestmark, shipped  # noqa: F401
from supervised import BINARY, SANITIZED, TOP, wait_for

SECRETS = pathlib.Path(TOP, "tests/vm/site/secrets.php").read_text(encoding="utf-8")
PORTS = {"a.example": 9000, "b.example": 9002, "twin.example": 9003}
MORE = """port = 9002
total-memory = 40M
[share twin.example]
address = nfs-a
user = 1002
port = 9003
"""
FILL_TMP = "<?php for ($n = 0; $n < 100 && @file_put_contents(\"/tmp/$n\", str_repeat('x', 1 << 20)); $n++); echo $n;"
CLEAR_TMP = "<?php array_map('unlink', glob('/tmp/[0-9]*'));"

product_only = pytest.mark.skipif(SANITIZED, reason="the sandboxes are those of the product")


@pytest.fixture(scope="module", name="node")
def php_node():
    pages = {f"srv/{site}/secrets.php": SECRETS for site in PORTS}
    pages |= {"srv/b.example/fill.php": FILL_TMP, "srv/b.example/clear.php": CLEAR_TMP, "srv/twin.example/.sessions/": None,
              "srv/b.example/private.php": "<?php echo 'foreign page';", "srv/b.example/private.txt": "foreign text"}
    services = {"php-cgi@": shipped("php-cgi@").replace("restart-delay = 20ms", "restart-delay = 10s"), "network": NOTHING}
    start = "log php-cgi@%{shares}" + ("" if SANITIZED else " gossip site-limits")
    with Site(services, start, pages, more=MORE) as node:
        node.in_network("chown", "-R", "1002", "/srv/b.example", "/srv/twin.example")
        for site in PORTS:
            node.wait_state(f"php-cgi@{site}", "ready")
        yield node


def ask(node, site, script):
    """The body of a page, requested as the web node does it."""
    script, _, query = script.partition("?")
    client = FASTCGI_CLIENT.replace("9000", str(PORTS[site])).replace('"GET")', f'"GET") + pair("QUERY_STRING", "{query}")')
    records = node.in_network(sys.executable, "-c", client.replace("write(text)", "write(text.hex().encode())"),
                              "127.0.0.1", "127.0.0.2", f"/srv/{site}/{script}", "60")
    records, output = bytes.fromhex(records.stdout), b""
    while records:
        length = int.from_bytes(records[4:6], "big")
        output += records[8:8 + length] if records[1] == 6 else b""
        records = records[8 + length + records[6]:]
    assert b"\r\n\r\n" in output
    return output.partition(b"\r\n\r\n")[2].decode()


@pytest.mark.parametrize("neighbour", ["a.example", "twin.example"])
def test_the_classic_leaks_of_shared_hosting_are_closed(node, neighbour):
    """twin.example has the same user, and b.example has opened its directory to all: either could once chmod, touch or stat its files."""
    node.in_network("chmod", "777", "/srv/b.example")
    kept = json.loads(ask(node, "b.example", "secrets.php?keep"))
    look = f"secrets.php?site=b.example&pid={kept['pid']}"
    own = json.loads(ask(node, "b.example", look))
    assert own["found"] == [way for way in own["all"] if way != "APCu" or kept["apcu"]]
    assert json.loads(ask(node, neighbour, look))["found"] == []


@pytest.mark.parametrize("neighbour", ["a.example", "twin.example"])
def test_a_script_behind_a_link_that_leaves_the_site_is_not_run_or_shown(node, neighbour):
    assert ask(node, "b.example", "private.php") == "foreign page"
    links = {"page.php": "/srv/b.example/private.php", "text.php": "../b.example/private.txt", "folder": "/srv/b.example",
             "key.php": "/run/supervisor/secret", "own.php": "secrets.php"}
    for name, target in links.items():
        assert node.in_network("ln", "-s", target, f"/srv/{neighbour}/{name}").returncode == 0
    assert "pid" in ask(node, neighbour, "own.php?keep")
    for script in ("page.php", "text.php", "folder/private.php", "key.php", "../b.example/private.php"):
        assert ask(node, neighbour, script) in ("No input file specified.\n", "Access denied.\n"), script


def test_the_processes_of_the_site_that_uses_most_memory_are_killed_first(tmp_path):
    """The kernel killed the one large worker of a small site, and spared the fifty of the site that had filled the node.

    The cgroups are files here, and the processes are real.
    """
    with contextlib.ExitStack() as stack:
        def start(*command):
            process = stack.enter_context(subprocess.Popen(command))
            stack.callback(process.kill)
            return process.pid

        def use(site, mib, cached_mib):
            (tmp_path / site / "memory.stat").write_text(f"anon 1\ninactive_file {cached_mib << 20}\nactive_file 0\n")
            (tmp_path / site / "memory.current").write_text(f"{mib << 20}\n")
        scores = []
        for service, score in (("slice=a/php", 500), ("slice=a/apache", 400), ("slice=b/php", 500), ("system/log", 500)):
            pid = start("sleep", "infinity")
            (tmp_path / service).mkdir(parents=True)
            (tmp_path / service / "cgroup.procs").write_text(f"{pid}\n")
            scores.append(pathlib.Path(f"/proc/{pid}/oom_score_adj"))
            scores[-1].write_text(str(score))
        for site, mib, cached_mib in (("slice=a", 300, 0), ("slice=b", 900, 800), ("system", 2000, 0)):
            use(site, mib, cached_mib)
        start(BINARY, "worker", "oom-order", tmp_path)
        wait_for("a is first", lambda: [int(file.read_text()) for file in scores] == [900, 800, 500, 500])
        use("slice=b", 900, 100)
        wait_for("b is first", lambda: [int(file.read_text()) for file in scores] == [500, 400, 900, 500])


@product_only
def test_oom_order_may_change_a_sites_score_in_its_sandbox(node):
    """At its start it lowers what an earlier process has raised."""
    pid = node.outside(node.status("php-cgi@a.example")["pid"])
    if "slice=" not in (cgroup_of(pid) or ""):
        pytest.skip("no cgroups here")
    score = pathlib.Path(f"/proc/{pid}/oom_score_adj")
    if pathlib.Path(cgroup_of(pid), "memory.current").exists():
        pytest.skip("it may be the largest site")
    subprocess.run(["setpriv", "--bounding-set=-sys_resource", "tee", score], input=b"900", check=True)
    assert node.ctl("restart", "oom-order").returncode == 0
    wait_for("its own score", lambda: score.read_text() == "500\n")


@product_only
def test_why_names_the_site_that_has_filled_its_tmp(node):
    assert ask(node, "b.example", "fill.php") in ("9", "10")
    alarm = "alarm site-limits: site-limit: b.example has filled its /tmp of 10 MiB (a quarter of key total-memory)\n"
    wait_for("the alarm", lambda: alarm in node.ctl("why").stdout)
    ask(node, "b.example", "clear.php")
    wait_for("its end", lambda: "site-limit" not in node.ctl("why").stdout)


@product_only
def test_site_limits_may_freeze_a_site_and_change_nothing_else_of_it(node):
    cgroup = cgroup_of(node.outside(node.status("php-cgi@a.example")["pid"]))
    if not cgroup or "slice=" not in cgroup:
        pytest.skip("no cgroups here")
    sandbox = ["nsenter", f"--target={node.outside(node.status('site-limits')['pid'])}", "--mount", "--setuid=803", "--setgid=803"]

    def may_write(name):
        return subprocess.run([*sandbox, "sh", "-c", f": >>'{os.path.dirname(cgroup)}/{name}'"], check=False).returncode == 0
    assert may_write("cgroup.freeze") and not may_write("cgroup.procs") and not may_write("cgroup.kill")


@product_only
def test_a_site_that_has_lost_its_workers_leaves_the_node_ready(node):
    """A site can run out of memory at will. The web nodes then took the requests of all sites away from the node."""
    def own_row():
        return next(member for member in json.loads(node.ctl("members", "--json").stdout) if member["name"] == "php1")
    ready = wait_for("the node is ready", lambda: node.status()["ready"] and own_row()["ready"] and own_row())["services_ready"]
    os.kill(node.outside(node.status("php-cgi@twin.example")["pid"]), 9)
    assert wait_for("the others are told", lambda: (row := own_row())["services_ready"] < ready and row)["ready"]
    node.wait_state("php-cgi@twin.example", "ready", 2)
