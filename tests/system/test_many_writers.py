"""Several people and scripts change the cluster file. Eight of ten simultaneous `site add` were refused, `apply --back` removed a colleague's site,
and one site could take another's www. name."""

import concurrent.futures
import json
import os
import pathlib
import random
import re
import shutil
import socket
import subprocess

import pytest

from settings_cluster import Sites, pytestmark  # noqa: F401
from supervised import BINARY, DEADLINE_S, wait_for

OPERATORS = ("ann", "bob", "eve", "joe")
Model = dict[str, dict[str, str]]


class Writers(Sites):
    def __init__(self) -> None:
        super().__init__()
        self.shares = {f"{name}.example": 1001 + i for i, name in enumerate("abc")}
        self.fingerprints: dict[str, str] = {}

    def prepare(self) -> None:
        for name in ("data", "run"):
            (self.directory / "root" / name).mkdir(parents=True)
        shutil.copy(BINARY, self.directory / "root/init")
        self.options = "lease = 10s\n"
        for name in OPERATORS:
            key = self.directory / f"{name}.pub"
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", name, "-f", key.with_suffix("")], check=True)
            self.fingerprints[name] = subprocess.check_output(["ssh-keygen", "-lf", key], text=True).split()[1]
            self.options += f"operator-key = admin {key.read_text()}"

    def run(self, *words: str, on: str = "data1", key: str = "ann", feed: str = "", code: int | None = 0) -> dict[str, str]:
        """`site add` reads /data, so the command gets a root directory of its own."""
        script = 'mount --bind "$1" "$0/run"; shift; SUPERVISOR_RUN=/run exec chroot "$0" /init "$@" --yes --json'
        done = subprocess.run(["unshare", "-m", "sh", "-ec", script, self.directory / "root", self.nodes[on].supervised.run, *words],
                              input=feed, capture_output=True, text=True, timeout=10 * DEADLINE_S,
                              env={**os.environ, "SUPERVISOR_OPERATOR": self.fingerprints[key]})
        answer = json.loads(done.stdout)
        if code == 0 and words[:2] == ("site", "add"):
            code = 3  # these nodes make no directories
        assert answer["code"] == done.returncode and code in (None, done.returncode), done.stderr
        return dict(answer)

    def config(self) -> str:
        return str(self.nodes["data1"].ctl("config").stdout)


def model_of(text: str) -> Model:
    return {name: dict(re.findall(r"(?m)^([\w-]+) = (.*)", keys)) for name, keys in re.findall(r"\[(?:site|share) (\S+)\]\n([^[]*)", text)}


def edited(text: str, site: str, key: str, value: str) -> str:
    return re.sub(rf"(\[\w+ {site}\]\n)([^[]*)", lambda found: f"{found[1]}{key} = {value}\n" + re.sub(rf"(?m)^{key} = .*\n", "", found[2]), text)


@pytest.fixture
def w():
    with Writers() as cluster:
        cluster.prepare()
        cluster.start()
        cluster.wait_settled()
        yield cluster


def test_writers_on_both_data_nodes_wait_in_turn(w):
    w.wait_sites(*w.shares)
    before = w.sites("php1")
    new = [f"new{i}.example" for i in range(12)]
    with concurrent.futures.ThreadPoolExecutor(len(new)) as pool, socket.socket(socket.AF_UNIX) as silent:
        silent.connect(os.path.join(w.nodes["data1"].supervised.run, "settings"))
        list(pool.map(lambda i: w.run("site", "add", new[i], on=f"data{1 + i % 2}"), range(len(new))))
    w.wait_sites(*w.shares, *new)
    assert len({keys["user"] for keys in model_of(w.config()).values()}) == 15
    w.run("site", "set", "new0.example", "user=2000")
    assert before.items() <= w.sites("php1").items(), "no other site was restarted"


def test_a_host_name_has_one_owner(w):
    w.run("site", "set", "c.example", "names=*.c.example")
    before = w.config()
    for words in (["add", "www.a.example"], ["add", "d.example", "names=WWW.a.example."], ["add", "x.c.example"],
                  ["set", "b.example", "redirect=www.a.example b.example"], ["set", "b.example", "host-root=www.a.example /a"],
                  ["set", "b.example", "names=*.a.example"], ["rename", "b.example", "www.a.example"]):
        assert re.search("takes the host name .* from the site", w.run("site", *words, code=1)["error"])
    assert "takes the host name" in w.run("apply", "-", feed=edited(before, "b.example", "names", "www.a.example"), code=1)["error"]
    assert w.config() == before
    assert "subdomain of the site a.example" in w.run("site", "add", "blog.a.example")["error"]

    w.run("site", "add", "www.a.example", "--force")
    w.run("site", "set", "a.example", "workers=3")  # an old clash blocks nothing
    checked = subprocess.run([BINARY, "check", w.nodes["data1"].supervised.config], capture_output=True, text=True)
    assert "www.a.example takes the host name www.a.example from the site a.example" in checked.stderr


def test_a_repeated_command_does_no_harm(w):
    for words, first, code, second in (
            (["add", "d.example"], "not-ready", 1, "exists"),
            (["set", "d.example", "closed=/a", "Closed=/b", "workers=3"], "applied", 0, "unchanged"),
            (["set", "d.example", "closed="], "applied", 0, "unchanged"), (["rename", "d.example", "e.example"], "applied", 0, "unchanged"),
            (["remove", "d.example"], "applied", 1, "no-site")):
        assert w.run("site", *words)["result"] == first
        once = w.config()
        assert (w.run("site", *words, code=code)["result"], w.config()) == (second, once)
        assert once.lower().count("closed = ") == 2 * ("closed=/a" in words)
    for setting in ("wrokers=", "workers=many", "workers", "=", "", "address=", "short-name=x", "suspended=yes", "workers=3\nupload=1M"):
        assert w.run("site", "set", "a.example", setting, code=1)["result"] == "refused"
    assert w.config() == once


def test_a_copy_is_merged_and_only_real_conflicts_are_refused(w):
    copy = w.config()
    w.run("site", "set", "a.example", "workers=3")
    w.run("site", "add", "d.example", "htaccess=no")  # with Apache, the parser would refuse a shared user first
    w.run("site", "remove", "c.example")
    before = w.config()
    user = model_of(before)["d.example"]["user"]
    for text, why in ((edited(copy, "a.example", "workers", "4"), "[site a.example] workers"), (edited(copy, "c.example", "workers", "4"), "removed"),
                      (re.sub(r"\[share a.example\][^[]*", "", copy), "this one removes it"), (copy, "since this copy was fetched"),
                      (copy + "[site d.example]\naddress = nfs\nuser = 3000\n", "added it with other keys"),
                      (copy + f"[site e.example]\naddress = nfs\nuser = {user}\n", f"has given {user} to d.example"),
                      (copy + "no key\n", f"cluster.conf:{len(copy.splitlines()) + 1}:")):
        assert why in w.run("apply", "-", feed=text, code=1)["error"]
    assert w.config() == before
    moved = re.sub(r"(\[share a.example\][^[]*)(\[share b.example\][^[]*)", r"\2# the old default\n\1", edited(copy, "a.example", "upload", "5M"))
    w.run("apply", "-", feed=moved)
    now = model_of(w.config())
    assert list(now) == ["b.example", "a.example", "d.example"] and "# the old default\n[share a" in w.config()
    assert now["a.example"] == {**model_of(before)["a.example"], "upload": "5M"}


def test_back_undoes_its_own_change_alone(w):
    w.run("apply", "-", feed=edited(w.config(), "a.example", "workers", "5"))
    w.run("site", "add", "d.example")
    w.run("apply", "-", feed=edited(w.config(), "a.example", "upload", "5M"), key="bob")
    expected = model_of(w.config())
    assert "no `apply` of yours" in w.run("apply", "--back", key="eve", code=1)["error"]
    w.run("apply", "--back", on="data2")
    del expected["a.example"]["workers"]
    assert model_of(w.config()) == expected
    w.run("site", "set", "a.example", "upload=6M")
    assert "conflict: [site a.example] upload" in w.run("apply", "--back", key="bob", code=1)["error"]
    w.run("apply", "--back", "--force", key="eve")
    assert model_of(w.config()) == expected
    for path in (w.directory / "settings").glob("*.by"):  # as an earlier release has stored them
        path.unlink()
    w.run("apply", "--back", key="bob")
    assert model_of(w.config())["a.example"]["upload"] == "6M"


@pytest.mark.parametrize("seed", [1, 2])
def test_random_edits_at_once_lose_nothing(w, seed):
    """Each writer owns one key of the shared sites, and one site. So nothing conflicts, and the order of the writers does not matter."""
    def write(number: int, key: str, unit: str) -> Model:
        dice, own = random.Random(10 * seed + number), f"own{number}.example"
        mine: Model = {site: {} for site in w.shares}
        undone = None
        for step in range(2, 10):
            on, site, value = dice.choice(["data1", "data2"]), dice.choice(sorted(mine)), f"{step}{unit}"
            action, before = dice.choice(["set", "apply", "apply", "back", "site"]), {name: dict(keys) for name, keys in mine.items()}
            if action == "back" and undone:
                w.run("apply", "--back", on=on, key=OPERATORS[number])
                mine = undone
            elif action == "site" and mine.pop(own, None) is not None:
                w.run("site", "remove", own, on=on)
            elif action == "site":
                w.run("site", "add", own, on=on)
                mine[own] = {}
            else:
                words = ["site", "set", site, f"{key}={value}"] if action == "set" else ["apply", "-"]
                w.run(*words, feed=edited(w.config(), site, key, value), on=on, key=OPERATORS[number])
                mine[site][key] = value
            undone = before if action in ("apply", "back") else None
        return mine

    keys = {"workers": "", "upload": "M", "requests": "", "hsts": ""}
    expected: Model = {}
    with concurrent.futures.ThreadPoolExecutor(len(keys)) as pool:
        for part in pool.map(write, range(len(keys)), keys, keys.values()):
            for site, values in part.items():
                expected.setdefault(site, {}).update(values)
    found = model_of(w.config())
    assert {site: {key: values[key] for key in keys if key in values} for site, values in found.items()} == expected
    assert len({values["user"] for values in found.values()}) == len(found)
    wait_for("one file on all nodes",
             lambda: len({pathlib.Path(node.supervised.config, "cluster.conf").read_text() for node in w.nodes.values()}) == 1)
