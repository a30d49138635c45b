"""`supervisor apply`: other settings for a whole cluster, by real supervisors in network namespaces. The replicated filesystem is a directory
that the data nodes share."""

import json
import os
import re
import shutil
import signal
import time

from settings_cluster import NODES, pytestmark, sites  # noqa: F401
from supervised import based_on, wait_for


def test_a_site_comes_and_goes_everywhere_at_once(sites):
    sites.wait_sites("a.example")
    before = {name: sites.sites(name)["site@a.example"] for name in NODES}
    sites.shares["b.example"] = 1002
    answer = sites.apply(sites.write())
    assert "+ [share b.example]" in answer.stdout and "+ user = 1002" in answer.stdout
    assert "a.example" not in answer.stdout
    assert re.search(r"php1, if applied: .*started site@b.example", answer.stderr)
    sites.wait_sites("a.example", "b.example")
    assert {name: sites.sites(name)["site@a.example"] for name in NODES} == before, "nothing was done to the other site"
    sites.apply("--back", on="data2")
    sites.wait_sites("a.example")


def test_all_take_it_or_none(sites):
    sites.wait_sites("a.example")
    answer = sites.apply(sites.write(sites.cluster_file() + "usr = 7\n"), code=1)
    assert "data1: cluster.conf:" in answer.stderr and "usr" in answer.stderr and "nothing was changed" in answer.stderr
    # What running nodes cannot change is refused before anybody has changed anything.
    answer = sites.apply(sites.write(sites.cluster_file().replace("voters = data1 data2 php1", "voters = data1 data2 web1")), code=1)
    assert "voters" in answer.stderr and "nothing was changed" in answer.stderr
    # What only one node cannot do: it has a service of its own that needs the other site.
    sites.stop("php1")
    sites.extra["php1"] = {"mine": "kind = daemon\nstart = /bin/sleep 1000000\nrequires = site@a.example\n"}
    sites.start("php1")
    sites.wait_settled()
    sites.shares = {"b.example": 1002}
    answer = sites.apply(sites.write(), code=1)
    assert "php1: services/site@.service:" in answer.stderr and "data1:" not in answer.stderr and "nothing was changed" in answer.stderr
    sites.wait_sites("a.example")


def test_a_node_that_cannot_take_them_is_named(sites):
    """As one of an older release, which knows nothing of this."""
    assert sites.nodes["php1"].ctl("stop", "settings").returncode == 0
    sites.shares["b.example"] = 1002
    answer = sites.apply(sites.write(), code=1)
    assert "php1: is there, but does not ask for settings" in answer.stderr and "nothing was changed" in answer.stderr
    assert len(list((sites.directory / "settings").glob("*.tar"))) == 0


def test_a_silent_process_1_does_not_let_settings_pass_unchecked(sites):
    data1 = sites.nodes["data1"].supervised
    assert sites.nodes["php1"].ctl("stop", "settings").returncode == 0  # apply waits 3 s for it, and then lists the nodes
    sites.shares["b.example"] = 1002
    apply = data1.ctl_begin("apply", sites.write(), "--yes")
    assert "data1, if applied" in apply.stderr.readline()
    data1.signal(signal.SIGSTOP)
    try:
        said = apply.communicate(timeout=180)[1]
    finally:
        data1.signal(signal.SIGCONT)
    assert not list((sites.directory / "settings").glob("*.tar"))
    assert apply.returncode == 1 and "data1: process 1 did not list the nodes in time" in said


def test_what_counts_is_taken_also_when_its_operator_and_a_node_die_over_it(sites):
    """The settings are in the store: whoever has not heard of them does so from the other data node."""
    sites.shares["b.example"] = 1002
    sites.nodes["web1"].gossip_pid_before = sites.nodes["web1"].gossip_pid()
    sites.freeze("web1")
    apply = sites.nodes["data1"].supervised.ctl_begin("apply", sites.write(), "--yes")
    store = sites.directory / "settings"
    wait_for("web1 is dead, and they are in the store", lambda: len(list(store.glob("*.tar"))) == 2)
    sites.kill("data1")
    apply.communicate()
    sites.thaw("web1")
    sites.wait_sites("a.example", "b.example")


def test_who_was_off_has_them_before_it_is_ready(sites):
    sites.kill("web1")
    wait_for("web1 is dead", lambda: "dead" in sites.nodes["data1"].ctl("members").stdout)
    sites.shares["b.example"] = 1002
    answer = sites.apply(sites.write())
    assert "web1: is off: it gets them when it is back" in answer.stderr
    sites.shares.pop("b.example")  # what is on its config disk
    sites.start("web1")
    sites.nodes["web1"].supervised.wait_state("settings", "ready")
    sites.wait_sites("a.example", "b.example", among=["web1"])


def test_who_is_starting_is_not_in_the_way(sites):
    """A data node is alive long before it has its disk in order, and only then asks for settings."""
    in_order = sites.directory / "in-order"
    sites.stop("data2")
    sites.extra["data2"] = {"ocfs2": f"kind = oneshot\nstart = /bin/sh -c 'until test -e {in_order}; do sleep 0.1; done'\nstart-timeout = none\n"}
    sites.start("data2")
    wait_for("data2 is alive", lambda: {member["state"] for member in json.loads(sites.nodes["data1"].ctl("members", "--json").stdout)} == {"alive"})
    sites.shares["b.example"] = 1002
    answer = sites.apply(sites.write())
    assert "data2: is not ready, and does not ask for settings yet: it gets them when it does" in answer.stderr
    sites.wait_sites("a.example", "b.example", among=["data1", "php1", "web1"])
    sites.wait_sites("a.example", among=["data2"])
    in_order.touch()
    sites.wait_sites("a.example", "b.example", among=["data2"])


def test_an_older_file_does_not_undo_what_is_new(sites):
    old = sites.write()
    os.utime(old, (time.time() - 3600,) * 2)
    sites.shares["b.example"] = 1002
    new = sites.directory / "newer.conf"
    new.write_text(sites.cluster_file())
    sites.apply(str(new))
    answer = sites.apply(old, code=1)
    assert "before the present settings were applied" in answer.stderr and "--force" in answer.stderr
    sites.wait_sites("a.example", "b.example")
    sites.apply(old, "--force")
    sites.wait_sites("a.example")


def test_a_change_of_a_template_alone_is_applied(sites):
    """Lines that were no KEY = VALUE did not count: "nothing is different"."""
    folder = sites.directory / "whole"
    shutil.copytree(os.path.join(sites.nodes["data1"].supervised.config, "services"), folder / "services")
    (folder / "services/own").mkdir()
    for text in ("one line\n", "another line\n"):
        (folder / "cluster.conf").write_text(sites.cluster_file())
        (folder / "services/own/own.conf.in").write_text(text)
        assert "services/own/own.conf.in" in sites.apply(str(folder), "--force").stdout


def test_a_stale_override_is_refused_and_a_stored_one_runs_with_an_alarm(sites):
    def alarmed():
        return {name for name, node in sites.nodes.items() if "scrub.service: stale override" in node.ctl("why").stdout}

    folder = sites.directory / "whole"
    for name in ("php1", "data1"):
        shutil.copytree(os.path.join(sites.nodes[name].supervised.config, "services"), folder / "services", dirs_exist_ok=True)
    (folder / "cluster.conf").write_text(sites.cluster_file())
    override = folder / "services/scrub.service"
    override.write_text("start = /bin/true\n")
    assert "services/scrub.service: stale override" in sites.apply(str(folder), code=1).stderr and not alarmed()
    sites.apply(str(folder), "--force")
    wait_for("the alarms", lambda: alarmed() == set(NODES))

    sites.shares["b.example"] = 1002
    assert "stale override" in sites.apply(sites.write()).stderr
    assert sites.nodes["php1"].ctl("restart", "settings").returncode == 0
    sites.wait_sites("a.example", "b.example")
    wait_for("the alarm after a start", lambda: alarmed() == set(NODES))
    services = json.loads(sites.nodes["php1"].ctl("status", "--json").stdout)["services"]
    assert [alarm["kind"] for service in services for alarm in service["alarms"]] == ["override"]

    override.write_text("start = /bin/true\n" + based_on("services/scrub.service"))
    (folder / "cluster.conf").write_text(sites.cluster_file())
    sites.apply(str(folder), "--force")
    wait_for("their end", lambda: not alarmed())


def test_going_back_does_not_claim_to_remove_applied_services(sites):
    folder = sites.directory / "whole"
    for name in ("php1", "data1"):
        shutil.copytree(os.path.join(sites.nodes[name].supervised.config, "services"), folder / "services", dirs_exist_ok=True)
    sites.shares["b.example"] = 1002
    (folder / "cluster.conf").write_text(sites.cluster_file())
    sites.apply(str(folder))
    answer = sites.apply("--back")
    assert "services and profiles stay" in answer.stderr and "services/" not in answer.stdout
    sites.wait_sites("a.example")
