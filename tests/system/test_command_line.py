"""The command line as people type it: values behind blanks, misspelt words, --json everywhere, TAB; and its manual page."""

import json
import os
import pathlib
import re
import shutil
import subprocess

import pytest

from supervised import BINARY, DEADLINE_S, Supervised, wait_for

TOP = pathlib.Path(__file__).resolve().parents[2]
SLEEPER = "kind = daemon\nstart = /bin/sleep 1000000\n"
LONG = "php-cgi@a-customer-with-a-long-name.example.org"


@pytest.fixture(scope="module", name="node")
def a_node():
    services = {"sleeper": SLEEPER, "pool": SLEEPER + "instances = 2\n", "php-cgi@": SLEEPER + "instances = 2\n",
                "talker": "kind = oneshot\nstart = /bin/echo one \"and two\"\n"}
    with Supervised(services, f"sleeper pool {LONG} talker log") as s:
        s.wait_state("talker", "ready")
        wait_for("its words", lambda: s.ctl("log", "talker").stdout)
        yield s


def run(*words):
    return subprocess.run([BINARY, *words], text=True, capture_output=True, timeout=DEADLINE_S, check=False)


def table():
    return json.loads(run("help", "--json").stdout)


def test_values_stand_behind_an_equals_sign_or_a_blank(node):
    for words in (["status", f"--run={node.run}"], ["status", "--run", node.run], ["--run", node.run, "status"], [f"--run={node.run}", "status"]):
        answer = run(*words, "sleeper")
        assert answer.returncode == 0 and "sleeper" in answer.stdout, (words, answer)
    assert "--run: DIR is missing" in run("status", "--run").stderr
    assert "--run: DIR is missing" in run("status", "--run", "--json").stderr
    assert "name too long" in run("apply", "--back", f"--run=/{'x' * 150}").stderr
    assert run("check", "--profile", "nobodys").stderr == run("check", "--profile=nobodys").stderr


def test_the_nearest_word_is_offered():
    assert "did you mean status" in run("statsu").stderr
    assert "did you mean --no-wait?" in run("restart", "x", "--nowait").stderr
    assert "did you mean" not in run("xylophone").stderr


def test_help_of_one_verb_explains_its_options():
    answer = run("help", "restart")
    assert answer.stdout.startswith(run("restart", "--help").stdout)
    assert answer.stdout.startswith("usage: supervisor restart SERVICE... [--force]") and "  --no-wait  " in answer.stdout
    assert run("help", "restrat").returncode == 2


def test_help_of_a_key_names_each_file_that_may_have_it():
    assert run("help", "watchdog").stdout.count("watchdog\n  ") == 2  # a profile, a service
    assert "[site NAME] of cluster.conf: upload" in run("help", "upload").stdout
    assert "a service's file: restart\n" in run("help", "restart").stdout  # which is a verb as well
    assert run("help", "Private_Tmp").stdout == run("help", "private-tmp").stdout != ""
    assert "did you mean private-tmp;" in run("help", "privat-tmp").stderr
    assert json.loads(run("help", "upload", "--json").stdout)["text"] == run("help", "upload").stdout.strip()


def test_version_has_the_releases_number():
    number = (TOP / "VERSION").read_text().strip()
    assert re.fullmatch(r"\d+\.\d+\.\d+", number)
    assert run("--version").stdout.split("+")[0].strip() == number


def test_every_answer_is_json_on_request(node):
    for words, code, text in (
        (["restart", "sleeper"], 0, "sleeper: ready"),
        (["kill", "nobody"], 1, 'no service called "nobody"'),
        (["start"], 2, "an argument is missing"),
        (["nonsense"], 2, "unknown verb nonsense"),
        (["check", "/nowhere"], 1, "/nowhere"),
        (["fcgi", "127.0.0.1:x", "/a"], 2, "expected an IP address"),
    ):
        answer = node.ctl(*words, "--json")
        said = json.loads(answer.stdout)
        assert (answer.returncode, said["code"]) == (code, code)
        assert text in said["error" if code else "text"], words
    lines = [json.loads(line) for line in node.ctl("log", "talker", "--json").stdout.splitlines()]
    assert [line["text"] for line in lines] == ["one and two"] and lines[0]["time"].endswith("Z")


def test_status_keeps_its_columns_with_long_names_and_tells_of_a_pools_members(node):
    _, _, titles, *rows = node.ctl("status").stdout.splitlines()
    state = titles.index("STATE")
    assert {row[state - 1] for row in rows} == {" "} and all(row[state] != " " for row in rows)
    rows = node.ctl("status", "pool").stdout.splitlines()[3:]
    assert {row.split()[0] for row in rows} == {"pool", "pool:1", "pool:2"}


def manual():
    """Of each verb in the manual's list: its entries there."""
    text = (TOP / "docs/supervisor.8").read_text().split(".Ss Verbs")[1].split("\n.Sh ")[0]
    found = {}
    for entry in re.split(r"^\.It (?:Xo )?Cm ", text, flags=re.M)[1:]:
        first, *others = re.match(r"[a-z -]+(?:\| [a-z]+ ?)*", entry)[0].split("|")  # "poweroff | halt", "lease move"
        for name in [first.split()[0], *(other.strip() for other in others)]:
            found[name] = found.get(name, "") + entry
    return found


def test_the_manual_page_knows_each_verb_and_option():
    pages = manual()
    for row in table():
        if not row["verb"]:
            continue
        assert row["verb"] in pages, row
        for option in set(row["options"]) - {"--json", "--run", "--help"}:
            assert re.search(rf"Fl -{option[2:]}\b", pages[row["verb"]]), (row["verb"], option)


def complete(node, line):
    """What bash offers behind this line."""
    script = 'eval "$("$1" completion bash)"; COMP_LINE=$2 COMP_POINT=${#2}; _supervisor "$1" 2>/dev/null; printf "%s\\n" "${COMPREPLY[@]}"'
    done = subprocess.run(["bash", "-c", script, "bash", BINARY, line], env={**os.environ, "SUPERVISOR_RUN": node.run}, text=True,
                          capture_output=True, timeout=DEADLINE_S, check=True)
    return set(done.stdout.split())


def test_a_shell_completes_verbs_options_and_services(node):
    assert complete(node, "supervisor st") == {"status", "start", "stop"}
    assert complete(node, "supervisor help warm") == {"warm-up"}
    assert complete(node, "supervisor restart --n") == {"--no-wait"}
    assert complete(node, "supervisor restart sl") == {"sleeper"}
    assert complete(node, "supervisor stop sleeper pool:") == {"1", "2"}  # bash takes words apart at colons
    assert complete(node, "supervisor lease move x ") == set()  # no cluster
    assert complete(node, "supervisor fence ") == {"confirm", "discard"}
    assert complete(node, "supervisor check /et") == set()  # then it offers files


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_the_scripts_for_shells_can_be_read_by_them(shell, tmp_path):
    script = tmp_path / "script"
    script.write_text(run("completion", shell).stdout)
    if not shutil.which(shell):
        pytest.skip(f"no {shell} here")
    assert subprocess.run([shell, "-n", script], capture_output=True, check=False).stderr == b""
