"""A data node loses its power in each step of a restore, a load, a clone and a rename. What was only in its memory is gone.

tests/system/test_restore.py has the same steps with errors and killed processes, which lose nothing that was written.
"""

import concurrent.futures
import contextlib
import io
import json
import pathlib
import time

import pytest

import faults
import full
from full import own_machines
from nodes import TOP, UP_S, CommandFailed, agent, wait_for

SITE = "a.example"
WORK, TABLES = f"/data/.restore/{SITE}", "/data/.database/files"
# The path that appears in each step.
RESTORE = {"fetch": f"{WORK}/next/*", "trial": f"{TABLES}/_scratch_*/state_saved_1.frm", "dump": f"{WORK}/old/database.sql.gz",
           "load": f"{TABLES}/a_example/state_saved_1.frm", "files out": f"{WORK}/old/files/state_*", "files in": f"/data/{SITE}/state_saved_*",
           "keep": f"{WORK}/before"}


class Shop:
    def __init__(self, cluster):
        self.cluster = cluster

    def state(self, site=SITE, query=""):
        return json.loads(self.cluster.wait_page(site, f"/state.php{query}"))

    def active(self):
        def runs_backups(node):
            return self.cluster.service(node, "backup")["why"].startswith("active")
        return wait_for("the active node", lambda: next(filter(runs_backups, faults.DATA), None) or time.sleep(1), UP_S)

    def run(self, *words):
        return self.cluster.do(self.active(), *words, timeout=UP_S)

    def boot_of(self, node):
        return self.cluster.members("web1")[node]["generation"]

    def cut_at(self, pattern, *words, given=b""):
        """The command loses its node. Returns when that one is back."""
        cluster, node = self.cluster, self.active()
        boot = self.boot_of(node)
        cluster.send(node, "b.example", {"cut-at": pattern.encode()})
        cluster.do(node, "kill", "cutter", "USR1")
        wait_for("the cutter", lambda: f"waiting for {pattern}" in cluster.do(node, "log", "cutter"))
        with concurrent.futures.ThreadPoolExecutor() as beside:
            command = beside.submit(cluster.feed, node, words, io.BytesIO(given), UP_S)
            wait_for("the reset", lambda: cluster.members("web1")[node]["state"] == "dead" or self.boot_of(node) > boot or time.sleep(1), 600)
            cluster.demo("kill", node)
            with contextlib.suppress(agent.NoAnswer, agent.Refused, CommandFailed):
                command.result()
        cluster.demo("start", node)
        self.wait_pair()

    def wait_pair(self):
        for node in faults.DATA:
            wait_for(f"{node} is ready", lambda: self.cluster.is_ready(node) or time.sleep(2), 600)
        wait_for("two current disks", lambda: self.cluster.drbd("data1").get("ds") == "UpToDate/UpToDate")


@pytest.fixture(scope="module")
def saved():
    with own_machines(full.EMPTY, "restore", DEMO_FAILBACK="1h") as cluster, cluster.backups():
        shop = Shop(cluster)
        faults.cut_power(cluster, "php2", "web2")  # the data nodes need the host's processors
        cluster.send("data1", SITE, {"state.php": pathlib.Path(TOP, "tests/vm/site/state.php").read_bytes()})
        shop.saved = shop.state(query="?write=saved")
        shop.dump = shop.run("database", "dump", SITE).encode()
        shop.run("backup", "now", SITE)
        shop.as_of = f"--as-of={json.loads(shop.run('backup', 'list', SITE, '--json'))[-1]['time']}"
        yield shop


@pytest.fixture
def shop(saved):
    saved.today = saved.state(query=f"?write=today{int(time.time())}")
    assert len(saved.today["files"]) == 20 and len(saved.today["tables"]) == 3
    return saved


@pytest.mark.parametrize("step", RESTORE)
def test_a_restore_is_whole_or_undone_and_todays_data_can_be_had(shop, measured, step):
    shop.cut_at(RESTORE[step], "restore", SITE, shop.as_of, "--yes")
    found = shop.state()
    measured(f"cut in the step {step}", "restored" if found == shop.saved else "undone")
    if found == shop.saved:
        shop.run("restore", SITE, "--back", "--yes")
        found = shop.state()
    assert found == shop.today


def test_a_load_that_is_cut_in_its_trial_changes_nothing(shop):
    shop.cut_at(RESTORE["trial"], "database", "load", SITE, given=shop.dump)
    assert shop.state() == shop.today


def test_a_load_that_is_cut_half_way_can_be_taken_back(shop):
    drops = "".join(f"DROP TABLE {name};\n" for name, _ in shop.today["tables"]).encode()
    shop.cut_at(RESTORE["load"], "database", "load", SITE, given=drops + shop.dump)
    assert shop.today["tables"][0] not in shop.state()["tables"]
    shop.run("database", "load", SITE, "--back")
    assert shop.state() == shop.today


def test_a_clone_can_be_repeated_and_a_finished_rename_survives_the_loss_of_both_nodes_and_their_caches(shop):
    shop.cut_at("/data/copy.example/state_*", "site", "clone", SITE, "copy.example", "--yes")
    assert shop.state() == shop.today
    if shop.cluster.get("/state.php", "copy.example")[0] != 200:
        shop.run("site", "clone", SITE, "copy.example", "--yes")
    shop.run("site", "rename", "copy.example", "store.example", "--yes")
    faults.cut_power_and_caches(shop.cluster, *faults.DATA)
    faults.power_on(shop.cluster, *faults.DATA)
    shop.wait_pair()
    assert shop.state("store.example") == shop.state() == shop.today
