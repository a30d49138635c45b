"""A program that has taken the place of the web server or of PHP, under their shipped cages, tries to get out: tests/helpers/escapes.h.

ESCAPES.md has a row for each attempt; UPDATE_SECURITY=1 writes the rows anew.
"""

import json
import os
import re
import shutil
import subprocess

import pytest

from sandboxed_site import Site, cage_of, pytestmark, site, without  # noqa: F401
from supervised import TOP, wait_for
from unpacked import LIGHTTPD, PHP

SECURITY = os.path.join(TOP, "tests/system/ESCAPES.md")
BEGIN, END = "<!-- attempts: begin -->\n", "<!-- attempts: end -->\n"

# Who has fallen into wrong hands: the web server, PHP, the two helpers that strangers and services can reach, and two workers that have root's number.
CAGES = ("lighttpd", "php-cgi", "gossip", "log", "drbd", "backends")
PLACES = {"lighttpd": LIGHTTPD, "php-cgi": PHP}
OWN_PLACE = "/mnt/escapes"  # of the others: this program's own parts, which are started by descriptor

# Where the supervisor's own directories are for those who try: not below /tmp, which many have for themselves. RUN is the real place; CONFIG stands for
# /etc/supervisor, which the machine of the test need not have.
CONFIG, RUN = "/mnt/supervisor", "/run/supervisor"
ENTER_FURTHER = f'mkdir {CONFIG}; mount --bind "$0" {CONFIG}; mount --bind "$1" {RUN}; mount --bind "$2" "$3"; shift 3; exec "$@"'

# What a refusal is: not allowed, or not there. Any other error would mean that the kernel had begun to listen.
REFUSALS = {"EPERM", "EACCES", "EROFS", "ENOENT", "ESRCH", "ENXIO", "ENODEV", "ECONNREFUSED", "EAFNOSUPPORT", "EPROTONOSUPPORT",
            "ESOCKTNOSUPPORT", "ELOOP"}
NOT_HERE = "–"

# What not every machine has, so that it may fail there without any cage: devices, protocols, call tables, parts of the kernel, rights of a container's root.
DEPENDS = {"disk", "physical_memory", "kernel_memory", "kernel_log", "i386", "x32", "ports", "segments", "vsock", "crypto", "key_socket", "xdp", "bluetooth",
           "userfaultfd", "io_uring", "secret_memory", "swap", "accounting", "quota", "kexec", "module", "module_file", "module_away", "modprobe_path",
           "sysrq", "cgroup_leave", "device_node", "perf", "request_key", "oom_immune", "raise_limit"}

# The control: root with every right, in namespaces of the test's own, where it harms nobody.
UNCAGED = "capabilities = all\nno-new-privileges = no\nprivate-tmp = yes\nprivate-uts = yes\nprivate-ipc = yes\n"
# The keys of php-cgi.service that say what it may do.
NOT_OF_A_CAGE = r"(user|group|seccomp|private|hidden|links|read-only|writable|protect|proc|paths|tcp|deny|address|namespaces|lock|limit|memory|pids|slice)\b"


@pytest.fixture(scope="module", name="program")
def compile_program(tmp_path_factory):
    path = tmp_path_factory.mktemp("escapes") / "escapes"
    subprocess.run(["musl-gcc", "-O1", "-static", "-idirafter", "/usr/include", "-idirafter", f"/usr/include/{os.uname().machine}-linux-gnu",
                    "-o", path, os.path.join(TOP, "tests/helpers/escapes.c")], check=True)
    return str(path)


def attempts(program):
    listed = subprocess.run([program, "--list"], capture_output=True, text=True, check=True).stdout
    return dict(line.split("\t") for line in listed.splitlines())


def caged(cage):
    """The shipped file without what makes it a service of its own; an empty root holds the program, and nothing else."""
    text = without(cage_of(cage), "start", "listen", "template", "live-template", "requires", "wants", "after", "instances", "restart", "kind", "environment",
                   "healthy-after", "ready", "check", "stop", "reload", "reads", "channel", "first", "unwaited", "hidden")
    hidden = re.search(r"^hidden = (.*)$", cage_of(cage), re.M)
    if hidden:
        text += f"hidden = {hidden.group(1)} {CONFIG}\n"
    return text.replace("root = empty", f"root = {OWN_PLACE}")


def run_attempts(program, cage=None):
    """{attempt: "done", an error's name, or how it was killed}, all of them made at once, each as a service of its own; without a cage if none is named.

    The program lies where the real one does: whatever the cage allows for that place holds for it.
    """
    names = ["nothing", *attempts(program)]
    s = Site({}, "log bystander " + " ".join(f"attempt@{name}" for name in names))
    text = caged(cage) if cage else UNCAGED
    place = PLACES.get(cage)
    os.mkdir(s.run)
    s.prefix += ["/bin/sh", "-ec", ENTER_FURTHER, s.config, s.run, program, place or program]
    if not place:
        place = "/program" if OWN_PLACE in text else f"{OWN_PLACE}/program"
        os.makedirs(s.stage + OWN_PLACE)
        shutil.copy(program, f"{s.stage}{OWN_PLACE}/program")
    s.write("services/attempt@.service", text + f"kind = oneshot\nrequires = log logged\nrestart = never\nstart = {place} %i {CONFIG} {RUN}\n")
    s.write("services/bystander.service", "kind = daemon\nready = now\nstart = /bin/sh -c \"echo here; exec sleep 1000\"\n")
    # The log that is to be stolen has to be there first.
    s.write("services/logged.service", f"kind = oneshot\nstart = /bin/sh -c \"until [ -e {RUN}/log/bystander.log ]; do sleep 0.05; done\"\n")
    found, named = {}, 0
    with s:
        def over():
            states = {one["name"]: one for one in s.status()["services"] if one["name"].startswith("attempt@")}
            return len(states) == len(names) and all(one["state"] in ("ready", "failed") for one in states.values()) and states
        for name, one in wait_for("the end of all attempts", over).items():
            name = name.removeprefix("attempt@")
            if one["state"] == "failed":
                why = s.status(f"attempt@{name}")["why"]
                found[name] = "killed" if "forbidden system call" in why else why
                named += "forbidden system call: " in why
            else:
                said = wait_for("output", lambda name=name: s.ctl("log", f"attempt@{name}").stdout)
                result = re.search(rf"{name}: (\w+)$", said, re.M)
                found[name] = result.group(1) if result else "done"  # another program has spoken
        assert s.state("bystander") == "ready" and s.state("log") == "ready"
        # Where this machine's kernel tells them: with their arguments, as many as its ring holds of so many at once.
        assert named >= min(10, list(found.values()).count("killed")) or "denied system calls are not named" in s.messages()
    assert found.pop("nothing") == "done"
    return found


@pytest.fixture(scope="module", name="uncaged")
def results_without_a_cage(program):
    return run_attempts(program)


@pytest.fixture(scope="module", name="results")
def results_of_all(program):
    return {cage: run_attempts(program, cage) for cage in CAGES}


def cannot(result):
    """Without a cage: this machine cannot do that at all."""
    return result in REFUSALS | {"ENOSYS", "EOPNOTSUPP"} or " " in result


def verdict(result, free):
    """As the table has it. ENOSYS is what a filter says of calls that it cannot see through."""
    if result == "killed":
        return result
    return NOT_HERE if cannot(free) else "refused" if result in REFUSALS | {"ENOSYS"} else "may"


def test_each_attempt_succeeds_without_a_cage(uncaged):
    """Else its failure in the cage would prove nothing: it would be one that never can succeed."""
    assert len(uncaged) >= 60
    assert {name: result for name, result in uncaged.items() if cannot(result) and name not in DEPENDS} == {}


@pytest.mark.parametrize("cage", CAGES[:4])
def test_nothing_gets_out(results, uncaged, cage):
    assert {name: result for name, result in results[cage].items() if verdict(result, uncaged[name]) == "may"} == {}


def test_the_table_of_the_manual_is_what_is_tried(program, results, uncaged):
    """But for what this machine, or the one that made the table, cannot do."""
    rows = [["attempt", "what it tries", *(f"`{cage}`" for cage in CAGES)], ["---"] * (len(CAGES) + 2)]
    rows += [[name, text, *(verdict(results[cage][name], uncaged[name]) for cage in CAGES)] for name, text in attempts(program).items()]
    with open(SECURITY, encoding="utf-8") as file:
        before, _, rest = file.read().partition(BEGIN)
    shown, _, after = rest.partition(END)
    if os.environ.get("UPDATE_SECURITY"):
        shown = "".join(f"| {' | '.join(row)} |\n" for row in rows)
        with open(SECURITY, "w", encoding="utf-8") as file:
            file.write(before + BEGIN + shown + END + after)
    told = [line.strip("| ").split(" | ") for line in shown.splitlines()]
    assert len(told) == len(rows)
    assert [(a, b) for a, b in zip(told, rows) if len(a) != len(b) or any(x != y and NOT_HERE not in (x, y) for x, y in zip(a, b))] == []


def test_whoever_fills_the_log_stops_nobody(program):
    """As fast as it can, for as long as it lives: the log stays within its bounds, the others' words are kept, the node answers."""
    services = {"shouter": "start = /bin/sh -c \"while :; do echo a-long-line-of-nothing-a-long-line-of-nothing; done\"\nuser = 800\nnice = 19\n",
                "talker": "start = /bin/sh -c \"while :; do echo tick; sleep 0.1; done\"\n"}
    with Site(services, "log shouter talker") as s:
        wait_for("its own file to be full", lambda: len(s.ctl("log", "shouter", "-n", "100000").stdout) > 300_000)
        seen = s.ctl("log", "talker").stdout.count("tick")
        wait_for("the other's words", lambda: s.ctl("log", "talker", "-n", "100000").stdout.count("tick") > seen + 3)
        pids = {name: s.status(name)["pid"] for name in ("log", "talker")}
        assert sum(file.stat().st_size for file in os.scandir(os.path.join(s.run, "log"))) < 4 << 20
        assert s.ctl("stop", "shouter").returncode == 0
        assert {name: s.status(name)["pid"] for name in pids} == pids


# Of the page's attempts: what not every machine has, and what not every root may.
PAGE_DEPENDS = {"disk", "write the disk", "kernel memory", "kernel core", "kernel log", "reset the machine", "leave the cgroup", "device node",
                "never be killed for memory", "raise a limit"}


def ask_page(php):
    """What the page of the machines' tests gets here."""
    with open(os.path.join(TOP, "tests/vm/site/attempt.php"), encoding="utf-8") as file:
        page = file.read().replace("/etc/supervisor", CONFIG).replace("/init", "/bin/echo")
    s = site({"srv/a.example/attempt.php": page, "srv/b.example/index.php": "b", "srv/b.example/who.php": "b"}, php)
    os.mkdir(s.run)
    s.prefix += ["/bin/sh", "-ec", ENTER_FURTHER, s.config, s.run, "/bin/true", "/bin/true"]
    with s:
        s.wait_state("lighttpd", "ready")
        wait_for("a log to read", lambda: s.ctl("log", "lighttpd").stdout)
        before = s.workers("php-cgi@a.example")
        status, text = s.get("/attempt.php")
        assert status == 200
        assert s.workers("php-cgi@a.example") == before
        answer = json.loads(text)
        return {name: got not in (None, False, "") for name, got in answer["attempts"].items()}


def test_the_page_of_the_machines_tests_gets_nothing_here_either():
    """Nothing in its cage, and everything without."""
    tried = ask_page(lambda text: text.replace("hidden = ", f"hidden = {CONFIG} "))
    assert [name for name, got in tried.items() if got] == []
    # PHP preloads nothing as root.
    free = ask_page(lambda text: "".join(line for line in text.replace("-dopcache.preload=/run/release-%i.php", "").splitlines(True)
                                         if not re.match(NOT_OF_A_CAGE, line)) + UNCAGED)
    assert [name for name, got in free.items() if not got and name not in PAGE_DEPENDS] == []
    assert len(tried) >= 60 and set(tried) == set(free)


def test_every_fuzz_target_is_in_their_table():
    with open(os.path.join(TOP, "tests/fuzz/README.md"), encoding="utf-8") as file:
        told = set(re.findall(r"^\| `(fuzz_\w+)` ", file.read(), re.M))
    assert told == {name[:-2] for name in os.listdir(os.path.join(TOP, "tests/fuzz")) if re.fullmatch(r"fuzz_\w+\.c", name)}
