"""supervisor check and keygen, as an operator calls them: what they print, where, and how they exit."""

import base64
import json
import os
import pathlib
import re

import pytest

from checked_config import NODES, directory, keygen, run  # noqa: F401


def check(directory, *arguments):
    return run("check", f"--accounts={directory}", *arguments, directory)


def test_keygen_prints_a_pair_that_belongs_together(directory):
    """Seen through check: a node.conf whose key is another node's is refused."""
    keys = keygen()
    assert set(keys) == {"secret-key", "key"}
    assert all(len(base64.b64decode(key)) == 32 for key in keys.values())
    assert check(directory).returncode == 0

    (directory / "node.conf").write_text(f"name = php1\nsecret-key = {keys['secret-key']}\n")
    result = check(directory)
    assert result.returncode == 1
    assert "secret-key does not belong to the key of [node php1]" in result.stderr


def test_keygen_json():
    keys = json.loads(run("keygen", "--json").stdout)
    assert set(keys) == {"secret-key", "key"}
    assert run("keygen", "--jason").returncode == 2


def test_the_built_in_profiles_are_fine_on_every_node(directory):
    result = check(directory)
    assert (result.returncode, result.stderr) == (0, "")
    assert re.fullmatch(r"ok: \d+ services in \d+ profiles, 6 nodes, 2 shares\n", result.stdout)
    for name, role, _, _ in NODES:
        result = check(directory, f"--profile={role}", f"--node={name}")
        assert (result.returncode, result.stderr) == (0, "")


def test_a_cluster_needs_no_web_node(directory):
    path = directory / "cluster.conf"
    path.write_text(re.sub(r"\[(node web.|address web)\][^[]*| php2 web1", "", path.read_text()))
    result = check(directory, "--profile=data", "--node=data1")
    assert (result.returncode, result.stderr) == (0, "")


def test_it_says_that_two_sites_have_one_user(directory):
    path = directory / "cluster.conf"
    path.write_text(path.read_text().replace("user = 1002", "user = 1001"))
    result = check(directory)
    assert result.returncode == 0
    assert result.stderr.startswith("warning: sites a.example and b.example have the same user: ")


def test_it_says_that_locks_do_not_hold_across_nearest_servers(directory):
    path = directory / "cluster.conf"
    path.write_text(path.read_text() + "nfs = nearest\n")
    result = check(directory)
    assert result.returncode == 0
    assert result.stderr.startswith("warning: site b.example: nfs = nearest: ")
    assert "flock and fcntl then exclude each other only among nodes of the same server" in result.stderr


def test_every_finding_is_printed_with_file_and_line(directory):
    services = directory / "services"
    services.mkdir()
    (services / "own.service").write_text("start = @nothing\nseccomp = opne\ncolour = red\n")
    result = check(directory)
    assert result.returncode == 1
    assert result.stdout == ""
    assert result.stderr.splitlines() == [
        f"{services}/own.service:3: colour: unknown key",
        f'{services}/own.service:1: start: found "@nothing", expected the name of a built-in worker after @',
        f'{services}/own.service:2: seccomp: unknown system call "opne"',
        "wrong: 3 findings",
    ]
    result = check(directory, "--json")
    assert (result.returncode, result.stderr) == (1, "wrong: 3 findings\n")
    assert json.loads(result.stdout)[1] == {
        "file": f"{services}/own.service", "line": 1,
        "text": 'start: found "@nothing", expected the name of a built-in worker after @'}
    (services / "own.service").unlink()
    result = check(directory, "--json")
    assert (result.returncode, result.stdout, result.stderr) == (0, "[]\n", "")


def test_an_override_is_what_counts(directory):
    services = directory / "services"
    services.mkdir()
    (services / "network.service").write_text("kind = oneshot\nstart = @network up eth0\nnice = x\n")
    result = check(directory, "--profile=web", "--node=web2")
    assert result.returncode == 1
    assert f"{services}/network.service:3: nice: " in result.stderr


def test_without_a_cluster_file_only_lone_profiles_are_checked(tmp_path):
    profiles = tmp_path / "profiles"
    profiles.mkdir()
    (profiles / "alone.profile").write_text("services = one\n")
    services = tmp_path / "services"
    services.mkdir()
    (services / "one.service").write_text("start = /bin/true\n")
    result = run("check", tmp_path)
    assert result.returncode == 0
    assert result.stdout.startswith("ok: 1 services in 1 profiles, 0 nodes, 0 shares (")
    result = run("check", "--profile=web", tmp_path)
    assert result.returncode == 1
    assert "needs cluster.conf, and there is none" in result.stderr


@pytest.mark.parametrize("arguments", [["--profil=web"], ["--profile="], ["a", "b"], ["-x"]])
def test_wrong_usage(arguments):
    result = run("check", *arguments)
    assert result.returncode == 2
    assert "usage: supervisor check " in result.stderr


def test_a_directory_that_is_not_there(tmp_path):
    for path in (tmp_path / "nothing", pathlib.Path("/dev/null")):
        result = run("check", path)
        assert result.returncode == 1
        assert str(path) in result.stderr


def test_hostile_files_end_in_messages(directory):
    """A FIFO must not make it wait, nor bytes make it fall over."""
    services = directory / "services"
    services.mkdir()
    os.mkfifo(services / "pipe.service")
    (services / "bytes.service").write_bytes(bytes(range(256)) * 64)
    (services / "huge.service").write_bytes(b"#" * (2 << 20))
    (services / "nul.service").write_bytes(b"start = /bin/true\0\n")
    result = check(directory)
    assert result.returncode == 1
    for name in ("pipe", "bytes", "huge", "nul"):
        assert f"{services}/{name}.service:" in result.stderr


def test_it_finds_what_would_fail_on_the_machines_only(directory):
    """Each of these was loaded, and somebody looked for the reason at night."""
    path = directory / "cluster.conf"
    good = path.read_text()
    for found, changed, finding in [
            ("cluster = demo", "cluster = my-long-company-name", 'cluster: found "my-long-company-name", expected at most 16 letters'),
            ("10.77.0.32/24", "10.77.0.255/24", "address: found 10.77.0.255/24 of node web2, expected an address of a host"),
            ("10.77.0.101/24", "10.77.0.0/24", "address: found 10.77.0.0/24 of address nfs-a"),
            ("[node web2]\nrole = web", "[node web2]\nrole = webb", 'role: found "webb" of node web2, expected the name of a profile, did you mean "web"?'),
    ]:
        path.write_text(good.replace(found, changed))
        result = check(directory)
        assert result.returncode == 1, finding
        assert finding in result.stderr
    path.write_text(good)
    assert check(directory).returncode == 0


def test_the_mistake_comes_before_what_follows_from_it(directory):
    """With a role misspelt everywhere, services that need its nodes miss them as well."""
    path = directory / "cluster.conf"
    path.write_text(path.read_text().replace("role = web", "role = wbe"))
    result = check(directory)
    assert 'role: found "wbe" of node web1, expected the name of a profile, did you mean "web"?' in result.stderr.splitlines()[0]


def test_it_finds_files_where_nobody_looks_for_them(directory):
    (directory / "thumbs.service").write_text("start = /bin/true\n")
    (directory / "profiles").mkdir()
    (directory / "profiles" / "web.profile").write_text("# nothing yet\n")
    result = check(directory)
    assert result.returncode == 1
    assert "found thumbs.service, where nobody looks for it, expected it in services/" in result.stderr
    assert "profile web: services: found none" in result.stderr


def test_a_directory_without_configuration_is_told(tmp_path):
    result = run("check", tmp_path)
    assert result.returncode == 1
    assert "found no cluster.conf, no services/*.service and no profiles/*.profile" in result.stderr


@pytest.mark.parametrize("passwd, group", [("app:x:1000:1000::/:", "log:x:802:"), ("app:x:1000:1000\n", "log:x:802\n")])
def test_users_and_groups_are_found_in_the_files_of_a_container(tmp_path, passwd, group):
    """Made by hand: the last line without its newline, lines without their last fields."""
    for name, text in (("passwd", passwd), ("group", group), ("profiles/t.profile", "services = x\n"),
                       ("services/x.service", "start = /bin/x\nuser = app\ngroup = log\n")):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text, encoding="utf-8")
    answer = run("check", "--profile=t", f"--accounts={tmp_path}", tmp_path)
    assert (answer.returncode, answer.stderr) == (0, "")
