"""The fault suite's own parts that need no machines: what a seed stands for, what is written down, what counts as a broken promise."""

import http.server
import itertools
import json
import os
import sys
import threading
import time
import types
import urllib.parse
import xml.etree.ElementTree

import pytest

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(TESTS, "chaos"), os.path.join(TESTS, "vm")]
import chaos  # noqa: E402
import clients  # noqa: E402
import evidence  # noqa: E402
import faults  # noqa: E402
import timeline  # noqa: E402


def first(seed, count=200, families=None):
    plan = faults.schedule(seed, families or sorted(faults.catalogue()))
    return [(fault.name, hold, peace) for fault, hold, peace in itertools.islice(plan, count)]


def test_a_seed_is_the_same_schedule_each_time_and_another_one_another():
    assert first(7) == first(7)
    assert first(7) != first(8)
    assert len({name for name, _, _ in first(7)}) > 50


def test_the_command_that_is_printed_repeats_the_schedule():
    options = chaos.parse(["--only", "clock,two", "--minutes", "0.5", "--clients", "2", "--upgrade-from", "HEAD"])
    again = chaos.Chaos(options).again()
    assert again.startswith("./build.sh test chaos ")
    repeated = chaos.parse(again.split()[3:])
    assert vars(repeated) == vars(options)
    assert first(options.seed, families=options.families) == first(repeated.seed, families=repeated.families)


def test_faults_meet_both_releases_in_each_role_and_all_are_upgraded_in_the_end():
    options = chaos.parse(["--upgrade-from", "HEAD", "--fault", "power cut of data1"])
    names = [fault.name for fault, _, _ in chaos.Chaos(options).plan()]
    before = names[:names.index("power cut of data1")]
    for role in (faults.DATA, faults.PHP, faults.WEB):
        assert sum(f"{node} is upgraded" in before for node in role) == 1
    assert sorted(names) == sorted(["power cut of data1", "each data node reads the other's files", *(f"{node} is upgraded" for node in faults.NODES)])


def test_a_release_that_is_not_there_is_refused(capsys):
    with pytest.raises(SystemExit):
        chaos.parse(["--upgrade-from", "no-such-release"])
    assert "--upgrade-from: found 'no-such-release', expected a commit" in capsys.readouterr().err


def test_two_faults_at_once_leave_a_machine_a_role_and_a_majority():
    voters = {"data1", "data2", "php1", "php2", "web1"}
    for fault in faults.at_once():
        off = fault.name.partition(", and ")[0]
        gone = {node for node in faults.NODES if off.startswith("power cut") and node in off}
        for role in (faults.DATA, faults.PHP, faults.WEB):
            assert set(role) - gone, fault.name
        assert len(voters - gone) > len(voters) / 2, fault.name


def attempt(client, number, act, promised=True, start=0.0, error=None):
    made = clients.Attempt(client, number, act, start)
    made.end, made.promised, made.error = start + 0.1, promised, error
    return made


def test_the_timeline_is_in_order_and_the_picture_can_be_read():
    made = timeline.Timeline()
    made.add("repair", "data1", "over", made.zero + 2)
    made.add("fault", "data1", "power cut of <data1>", made.zero + 1)
    attempts = [attempt(0, 1, "append", start=made.zero), attempt(0, 2, "append", False, made.zero + 1.1, "503"),
                attempt(0, 3, "append", start=made.zero + 1.5)]
    lines = made.text(attempts).splitlines()
    assert [line.split()[1] for line in lines] == ["fault", "seen", "repair", "repair"]
    assert "error: 503" in lines[1] and "served again" in lines[2]
    picture = xml.etree.ElementTree.fromstring(made.svg(["data1"], attempts, "a & b"))
    bars = [element for element in picture.iter() if element.tag.endswith("rect") and len(element)]
    assert len(bars) == 4  # three requests and a fault


# ---- the judge, with a site that is one small server: it has a record of its own, and may be dead


class Site(http.server.BaseHTTPRequestHandler):
    """GET /still.txt, POST /record.php as tests/vm/site has them. `site.up`: whether anybody is answered; `site.slow`: how the next one
    who writes is answered, and after what."""

    def say(self, status, text):
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_GET(self):  # noqa: N802
        self.say(200 if self.server.up else 503, clients.FILE)

    def do_POST(self):  # noqa: N802
        asked = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        record = (asked["client"], asked["n"])
        if asked["do"] == "read":
            status = 200 if record in self.server.records and not self.server.forgets else 410
        else:
            slow, self.server.slow = self.server.slow, None
            if slow:
                slow[0].set()
                slow[1].wait(60)
            status = 500 if slow or not self.server.up else 200
            self.server.records.add(record)
        self.say(status if self.server.up else 503, json.dumps({"ok": status == 200}))

    def log_message(self, *_):
        pass


class Stage:
    """A Run whose machines are always well, and whose site is the server above."""

    def __init__(self, directory):
        self.site = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Site)
        self.site.daemon_threads = True
        self.site.up, self.site.slow, self.site.forgets, self.site.records = True, None, False, set()
        threading.Thread(target=self.site.serve_forever, daemon=True).start()
        state = types.SimpleNamespace(in_run=lambda name: os.path.join(directory, name))
        self.cluster = types.SimpleNamespace(port=self.site.server_port, state=state, is_ready=lambda _: True, is_home=lambda: True,
                                             drbd=lambda _: {"ds": "UpToDate/UpToDate", "cs": "Connected"},
                                             describe=lambda: "", hold_in_firmware=lambda _: None,
                                             ctl=lambda *_: types.SimpleNamespace(out=""))
        self.run = chaos.Run(self.cluster, clients=2, pause_s=0.01)

    def goes(self, up):
        def do(_):
            self.site.up = up
        return do

    def says(self, node, *lines):
        with open(self.cluster.state.in_run(f"{node}.console"), "a", encoding="ascii") as file:
            file.write("".join(f"supervisor: {line}\r\n" for line in lines))


@pytest.fixture
def stage(tmp_path):
    made = Stage(str(tmp_path))
    yield made
    made.site.shutdown()
    made.site.server_close()


def test_a_site_that_nobody_takes_over_while_the_fault_lasts_is_not_served_again(stage, monkeypatch):
    """The dead machine was switched on again within a minute, and the suite had taken that for a failover."""
    monkeypatch.setattr(faults, "HEAL_S", 1)
    with stage.run as run:
        assert run.one(faults.Fault("all die", ["web1"], stage.goes(False), stage.goes(True), (0, 0)), 0, 0) is False
    assert any("while it lasts: nobody is served" in line for line in run.wrong), run.wrong


def test_the_fault_lasts_until_the_site_is_served(stage):
    """However long the takeover takes on a busy host."""
    order = []

    def take_over():
        order.append("taken over")
        stage.site.up = True

    def die(_):
        stage.site.up = False
        threading.Timer(1, take_over).start()
    with stage.run as run:
        assert run.one(faults.Fault("web1 dies", ["web1"], die, lambda _: order.append("undone"), (0, 0)), 0, 0)
    assert order == ["taken over", "undone"] and run.wrong == []
    assert [lane for _, lane, _ in run.timeline.told(0, float("inf"), "served")] == [timeline.SITE]


def test_a_request_that_was_under_way_when_the_fault_came_counts(stage):
    """A restart in order may fail none: also not one that had been asked before."""
    asked, go_on = threading.Event(), threading.Event()
    with stage.run as run:
        stage.site.slow = (asked, go_on)
        assert asked.wait(60)
        run.judged = time.monotonic()  # the fault before it has been, and this client was served since
        run.one(faults.Fault("restart", ["web1"], lambda _: go_on.set(), hold=(0, 0), unnoticed=True), 0, 0)
    assert len(run.wrong) == 1 and "restart: client" in run.wrong[0], run.wrong


def until(condition, deadline_s=60):
    end = time.monotonic() + deadline_s
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.01)


def one_fails_in_peace(stage, monkeypatch):
    """After a fault, when all is as before and before the next one begins."""
    judge = stage.run.judge

    def fail_one(fault, times):
        stage.site.up, now = False, time.monotonic()
        until(lambda: [a for a in stage.run.crowd.attempts() if a.error and a.end and a.start > now])
        stage.site.up = True
        judge(fault, times)
    monkeypatch.setattr(stage.run, "judge", fail_one)
    with stage.run as run:
        run.one(faults.Fault("web1 dies", ["web1"], lambda _: None, hold=(0, 0)), 0, 0)
    return run


def test_a_request_that_fails_after_all_was_as_before_counts(stage, monkeypatch):
    """Whatever the fault was: it is over."""
    run = one_fails_in_peace(stage, monkeypatch)
    assert run.wrong and all(line.startswith(("web1 dies: client", "after all was as before: client")) for line in run.wrong)


def test_a_machine_without_a_processor_is_no_fault_of_the_site(stage, monkeypatch):
    """The host gives it none for a second, the others miss it, and whom it served is cut off: that is as if it had died."""
    def missed(line, _):
        stage.says("data1", "data1: php2 is suspect", "data1: php2 is alive")
        until(lambda: stage.run.timeline.told(0, float("inf"), "seen")[1:])
        return line
    monkeypatch.setattr(stage.run, "wait_calm", missed)
    run = one_fails_in_peace(stage, monkeypatch)
    assert run.wrong == []
    assert "the others had missed php2" in run.timeline.text(run.crowd.attempts())


@pytest.mark.parametrize("seconds, error, lease, wrong", [(5.5, "RemoteDisconnected", "web", 0), (4.5, "RemoteDisconnected", "web", 1),
                                                          (5.5, "RemoteDisconnected", "nfs-a", 1), (5.5, "502", "web", 1)])
def test_a_move_of_the_web_address_may_cut_only_a_slow_request(stage, seconds, error, lease, wrong):
    failed = attempt(0, 1, "append", False, stage.run.timeline.zero, error)
    failed.end = failed.start + seconds
    stage.run.timeline.add("lease", "web2", f"{lease}: held here", failed.end)
    stage.run.failed("restart", [failed], failed.start, ["web1"])
    assert len(stage.run.wrong) == wrong


def test_what_was_promised_must_be_there_to_be_read_also_while_a_fault_lasts(stage):
    def forget(_):
        stage.site.forgets = True
        until(lambda: any(a.lost for a in stage.run.crowd.attempts()))
        stage.site.forgets = False
    with stage.run as run:
        run.one(faults.Fault("data1 dies", ["data1"], forget, hold=(0, 0)), 0, 0)
    assert run.wrong and all("410" in line for line in run.wrong)


def test_detection_takeover_and_first_success_are_told(stage):
    """By the machines' consoles, of which each start begins a new one."""
    def die(_):
        stage.says("data1", "lease nfs-a: let go")
        until(lambda: stage.run.timeline.told(0, float("inf"), "lease"))
        os.replace(stage.cluster.state.in_run("data1.console"), stage.cluster.state.in_run("data1.console.old"))
        stage.says("data1", "data1: data2 is alive")
        stage.says("data2", "data2: data1 is dead", "fence: ready", "fence: goes on without data1", "lease nfs-a: held here")
        until(lambda: len(stage.run.timeline.events) >= 6)
    with stage.run as run:
        run.one(faults.Fault("data1 dies", ["data1"], die, hold=(0, 0)), 0, 0)
    text = run.timeline.text(run.crowd.attempts())
    told = {tuple(line.split(maxsplit=3)[1:]) for line in text.splitlines()}
    assert told >= {("lease", "data1", "nfs-a: let go"), ("seen", "data1", "data2: alive"), ("seen", "data2", "data1: dead"),
                    ("storage", "data2", "goes on without data1"), ("lease", "data2", "nfs-a: held here"),
                    ("served", "site", "everything is served again")}, text
    assert text.count("  storage  ") == 1, text
    (_, outcome), = run.timeline.outcomes
    assert all(f"{what} after " in outcome for what in ("called dead", "taken over", "all served")), outcome
    picture = run.timeline.svg(faults.NODES, run.crowd.attempts(), "title")
    assert all(f": {what}</title>" in picture for what in ("data1: dead", "nfs-a: held here", "everything is served again")) and outcome in picture


def test_both_disks_are_equal_before_the_machines_go_off(tmp_path, monkeypatch):
    """A busy host alone had cost a link: the disk that was behind, and knew it, was read as one that had lost promises."""
    done = []
    suite = chaos.Chaos(chaos.parse(["--directory", str(tmp_path)]))
    monkeypatch.setattr(suite.cluster, "demo", lambda *words, **_: done.append(words[0]))
    monkeypatch.setattr(evidence, "examine", lambda *_: ["it is lost"])
    run = types.SimpleNamespace(crowd=types.SimpleNamespace(attempts=lambda: []), share_of=dict, complain=done.append,
                                wait_healed=lambda _: done.append("as before"))
    suite.examine(run)
    assert done == ["heal", "as before", "down", "it is lost"]


class Disk:
    """In the place of the OCFS2 tools: `names`: what is in /a/records; `journal`: Dirty until fsck.ocfs2 has replayed it and looked once more."""

    def __init__(self, names):
        self.names, self.journal, self.is_replayed, self.broken = names, "Dirty", False, False

    def journals(self, _):
        return [self.journal, ""]

    def fsck(self, option, answer):
        if "F" in option and answer != "y\n":
            return 32, "Do you really want to continue (y/N): Aborting"
        if option == "-fn":
            return int(self.broken), "All passes succeeded"  # of what is there without the journal
        if not self.is_replayed:
            self.is_replayed = True
            return 8, "Slot 0's journal replayed successfully."
        self.journal = ""
        return 0, "Slot 0's journal dirty flag removed"

    def run(self, name, option, what, *_, answer=""):
        if name == "fsck.ocfs2":
            code, said = self.fsck(option, answer)
            return types.SimpleNamespace(returncode=code, stdout=said, stderr="")
        where = os.path.join(what.split()[2], "records")
        os.mkdir(where)
        for entry, text in self.names.items():
            if text is None:
                os.mkdir(os.path.join(where, entry))
            else:
                with open(os.path.join(where, entry), "w", encoding="ascii") as file:
                    file.write(text)
        return None


def test_broken_promises_are_told(tmp_path):
    """Also a file that is there under its name, and empty or another's."""
    asked = [attempt(0, 1, "append"), attempt(0, 2, "append"), attempt(0, 3, "append", False), attempt(0, 4, "create"),
             attempt(0, 5, "unlink"), attempt(0, 6, "mkdir", False), attempt(0, 7, "mkdir"), attempt(0, 8, "rename"),
             attempt(0, 9, "read"), attempt(0, 10, "file")]
    kept = {"log-0": "0 1\n0 2\n0 3\n", "create-0-4": "0 4\n", "mkdir-0-7": None, "rename-0-8": "0 8\n"}

    def broken(**other):
        names = {**kept, **{name.replace("_", "-"): text for name, text in other.items()}}
        return evidence.broken_promises(asked, {0: "a"}, Disk({name: text for name, text in names.items() if text != "gone"}), "disk", str(tmp_path))
    assert broken() == []
    assert broken(log_0="0 1\n0 2\n") == []  # nobody was promised the third
    for other, why in (({"log_0": "0 1\n"}, "record 2 of client 0 is there 0 times"),
                       ({"log_0": "0 1\n0 2\n0 2\n"}, "record 2 of client 0 is there 2 times"),
                       ({"log_0": "0 1\n0 2\n0 3\n0 3\n"}, "record 3 of client 0, not promised, is there 2 times"),
                       ({"log_0": "0 1\n0 2\n\0\0\0\n"}, "log-0 holds"),
                       ({"create_0_4": "gone"}, "create-0-4 is not there"),
                       ({"create_0_4": ""}, "create-0-4 holds ''"),
                       ({"rename_0_8": "\0\0\0\0"}, "rename-0-8 holds"),
                       ({"rename_0_8": "gone"}, "rename-0-8 is not there"),
                       ({"draft_0_8": "0 8\n"}, "draft-0-8 is there again"),
                       ({"mkdir_0_7": ""}, "mkdir-0-7 holds ''"),
                       ({"unlink_0_5": "0 5\n"}, "unlink-0-5 is there again")):
        assert len(broken(**other)) == 1 and why in broken(**other)[0], (why, broken(**other))


def test_the_journals_are_replayed_before_the_disk_is_read(tmp_path):
    """fsck.ocfs2 asks before it does so; nobody had answered, and nobody had looked at how it ended."""
    path, tools = tmp_path / "disk", Disk({})
    path.write_bytes(bytes(8192))
    view, wrong = evidence.replayed(tools, str(path), 4096, str(tmp_path), "data1")
    assert wrong == [] and tools.journal == "" and os.path.getsize(view) == 4096
    tools.broken = True
    assert "fsck.ocfs2 ends with 1" in evidence.replayed(tools, str(path), 4096, str(tmp_path), "data1")[1][0]
