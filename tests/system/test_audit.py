"""supervisor audit: what services may still do, from the files alone; and that the shipped ones may do little."""

import json
import os
import pathlib
import re
import subprocess

import pytest

from checked_config import BIN, directory  # noqa: F401

OPEN = "kind = oneshot\nstart = /bin/true\ncapabilities = all\nno-new-privileges = no\numask = 000\n"
SHUT = """start = /bin/true
user = nobody
root = empty
private-network = yes
seccomp = read write exit_group
deny-write-execute = yes
umask = 077
"""

# Tenths. Those above 23 mount something, but for virtual machines, wake, and the agent, the host's hand in the machine.
MOST = {"log": 10, "gossip": 10, "address": 21, "backends": 21, "dlm": 21, "drbd": 22, "fence": 22, "hear-changes": 23, "dlm-cluster": 24,
        "nfs-clients": 31, "ocfs2": 28, "nfsd": 36, "cachefiles": 34, "netns": 38, "share": 40, "share-root": 40, "wake": 28, "swap": 22,
        "ocfs2-check": 22, "https-store": 40, "ssh-store": 40, "agent": 44,
        "vm": 25, "spare-web": 25, "backup": 36}  # backup confines its programs further


def run(*arguments):
    return subprocess.run([BIN, "audit", *map(str, arguments)], capture_output=True, text=True, timeout=60, check=False)


def audit(*arguments):
    answer = run(*arguments, "--json")
    assert answer.returncode == 0, answer.stderr
    return {found["service"]: found for found in json.loads(answer.stdout)}


@pytest.fixture(name="two")
def two_services(tmp_path):
    (tmp_path / "services").mkdir()
    (tmp_path / "profiles").mkdir()
    (tmp_path / "services/open.service").write_text(OPEN)
    (tmp_path / "services/shut.service").write_text(SHUT + "instances = 3\n")
    (tmp_path / "services/all.service").write_text("kind = group\nrequires = open shut\n")
    (tmp_path / "profiles/mine.profile").write_text("services = all\n")
    return [f"--config={tmp_path}", "--profile=mine"]


def test_the_tightest_first(two):
    text = run(*two).stdout.splitlines()
    assert [line.split()[0] for line in text] == ["shut", "open"]
    found = audit(*two)
    assert list(found) == ["shut", "open"]
    assert found["shut"]["exposure_tenths"] == 2 and found["shut"]["band"] == "safe"
    assert found["shut"]["open"] == [{"key": "private-users", "what": "sees the machine's users", "hundredths": 17, "calls": ""}]
    assert found["open"]["exposure_tenths"] >= 95 and found["open"]["band"] in ("unsafe", "dangerous")
    weights = [question["hundredths"] for question in found["open"]["open"]]
    assert weights == sorted(weights, reverse=True)


def test_every_key_that_it_names_is_one(two):
    """What `supervisor audit NAME` says would close a question stands in the table of keys."""
    docs = pathlib.Path(__file__).parents[2] / "docs"
    rows = [line.split("|")[1] for page in ("advanced/services.md", "advanced/sandbox.md")
            for line in (docs / page).read_text().splitlines() if line.startswith("| `")]
    keys = {question["key"] for question in audit(*two)["open"]["open"]}
    assert len(keys) > 15
    assert [key for key in keys if not any(f"`{key}`" in row for row in rows)] == []


def test_one_of_them(two):
    said = run("open", *two).stdout.splitlines()
    assert said[0].split()[0] == "open" and said[1].split() == ["0.44", "private-network", "uses", "the", "machine's", "network"]
    assert any(line.endswith(" is root") for line in said)
    assert list(audit("shut:2", *two)) == ["shut"]
    nobody = run("nobody", *two)
    assert nobody.returncode == 1 and 'no service called "nobody" that runs anything' in nobody.stderr


def test_calls_are_named(two):
    """The story: "privileged" named nothing that could be taken out of a filter."""
    with open(os.path.join(two[0].removeprefix("--config="), "services/open.service"), "a", encoding="utf-8") as file:
        file.write("seccomp = @start acct quotactl\n")
    said = run("open", *two).stdout
    assert re.search(r"seccomp +privileged: acct quotactl$", said, re.M)
    calls = {question["what"]: question["calls"] for question in audit("open", *two)["open"]["open"]}
    assert calls["privileged"] == "acct quotactl" and calls["is root"] == ""


def test_wrong_use_and_wrong_files(two, tmp_path):
    assert run("--what").returncode == 2
    assert run("a", "b").returncode == 2
    assert "usage: supervisor audit" in run("--help").stdout
    assert "--profile=NAME" in run(f"--config={tmp_path}").stderr
    (tmp_path / "services/open.service").write_text("start = /bin/true\nseccomp = rede\n")
    wrong = run(*two)
    assert wrong.returncode == 1 and "open.service:2: seccomp" in wrong.stderr


def test_the_shipped_ones_of_a_node(directory):  # noqa: F811
    """Without --profile, those of the node's role. Who talks to strangers may do little."""
    alone = {**audit(f"--config={directory}", "--node=web1"), **audit(f"--config={directory}", "--node=data1")}  # without nginx
    with open(directory / "cluster.conf", "a", encoding="utf-8") as file:
        file.write("[site c.example]\naddress = nfs-a\nuser = 1003\nidle-stop = 15m\npage-cache = 1m\nhtaccess = yes\ncron = @daily php a.php\n")
    found = audit(f"--config={directory}")
    assert "php-cgi@a.example" in found and "lighttpd" not in found
    found.update(audit(f"--config={directory}", "--node=web1"))
    found.update(audit(f"--config={directory}", "--node=data1"))
    (directory / "profiles").mkdir()
    (directory / "profiles/machines.profile").write_text("services = log gossip vm@db spare-web@web2\n")
    found.update(audit(f"--config={directory}", "--profile=machines"))
    assert {"vm@db", "spare-web@web2", "wake", "nginx", "page-cache", "apache@c.example", "access-log-store"} <= set(found)
    assert len(found) > 30
    for name, judged in [*found.items(), *alone.items()]:
        most = MOST.get(name.split("@")[0], 20)
        assert judged["exposure_tenths"] <= most, judged
