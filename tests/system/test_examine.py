"""The operator's tools for a hacked site, against a site that works against them. test_hacked.py has their ordinary use."""

import contextlib
import json
import os
import pathlib
import socket
import subprocess
import time
from collections.abc import Iterator
from typing import Any

import pytest

from backup_cluster import A, B, pytestmark  # noqa: F401
from operated import RUNAWAY_S, Operated, operated
from supervised import wait_for
from unpacked import PHP_VERSION

PHP = f"/usr/bin/php{PHP_VERSION}"
SITES = (f"[site {A}]\naddress = nfs\nuser = 1001\nworkers = 2\nprograms = {PHP}\nbackup-exclude = /cache\n"
         f"[site {B}]\naddress = nfs\nuser = 1002\nworkers = 2\nhtaccess = yes\n")
ODD, ODD_SHOWN = "-$(id) \n\x1b[2J%é.php", "/-%24%28id%29%20%0A%1B%5B2J%25%C3%A9.php"
COMPUTE = "set_time_limit(0); while (@fopen('computes', 'r')) for ($i = 0; $i < 1e6; $i++);"


@pytest.fixture(scope="module")
def h(image_programs: None) -> Iterator[Operated]:
    with operated(SITES) as cluster:
        cluster.put(B, {"secret": "the neighbour's"})
        yield cluster


def files(h: Operated, words: str, code: int = 0) -> str:
    return h.type(f"supervisor -H hosting files {words}", code)


def rows(text: str) -> list[dict[str, Any]]:
    return [json.loads(line) for line in text.splitlines()]


@contextlib.contextmanager
def suspended(h: Operated) -> Iterator[None]:
    h.run("suspend", A, "--yes")
    yield
    h.run("resume", A, "--yes")
    h.wait_ready()


def test_a_forged_time_an_odd_name_and_a_closed_folder_hide_no_file(h: Operated) -> None:
    h.put(A, {"old.php": "old", "edited.php": "old"})
    since = int(time.time()) + 1
    wait_for("the next second", lambda: time.time() > since + 0.1)
    h.put(A, {"edited.php": "new", ODD: "a\x1b[2Jb\rc\r\n", "closed/shell.php": "", ".sessions/sess_1": ""})
    os.utime(h.data / A / "edited.php", (1e9, 1e9))
    (h.data / A / "closed").chmod(0)
    found = {row["path"]: row for row in rows(files(h, f"list {A} --json --since {time.strftime('%FT%TZ', time.gmtime(since))}"))}
    assert set(found) == {"/", "/edited.php", ODD_SHOWN, "/closed", "/closed/shell.php"}
    assert found["/edited.php"]["modified"].startswith("2001-")
    assert f"  {ODD_SHOWN}\n" in files(h, f"list {A}") and "/.sessions/sess_1\n" in files(h, f"list {A} /.sessions/")
    assert files(h, f"cat {A} {ODD_SHOWN}") == "a\\x1b[2Jb\\x0dc\n"
    assert files(h, f"tar {A} {ODD_SHOWN} | tar -xO | head -c2") == "a\x1b"


def test_a_tree_that_is_too_deep_is_named_and_can_be_deleted(h: Operated) -> None:
    subprocess.run(["mkdir", "-p", "deep/" * 250], cwd=h.data / A, check=True)
    assert "/old.php" in files(h, f"list {A}", 1) and "nested too deeply): /deep/deep/" in h.messages
    with suspended(h):
        files(h, f"delete {A} /deep {ODD_SHOWN} /.sessions --yes")
    assert not {"deep", ODD} & set(os.listdir(h.data / A)) and os.listdir(h.data / A / ".sessions") == []


def test_no_link_and_no_path_leads_to_a_neighbour(h: Operated) -> None:
    (h.data / A / "folder").symlink_to(f"../{B}")
    (h.data / A / "file").symlink_to(f"/data/{B}/secret")
    assert "secret" not in files(h, f"list {A} /folder") and f"/file -> /data/{B}/secret" in files(h, f"list {A}")
    assert "neighbour" not in files(h, f"tar {A} | tar -xO | tr -d '\\0'")
    with suspended(h):
        for action in ("list", "cat", "tar", "delete --yes"):
            for path, code in (("/folder/secret", 1), (f"/../{B}/secret", 2), (f"/%2E%2E%2F{B}", 2), ("/old.php%00", 2), ("/%2", 2), ("''", 2)):
                assert files(h, f"{action} {A} {path}", code) == ""
        assert files(h, f"cat {A} /file", 1) == ""
        files(h, f"delete {A} / --yes", 2)
        files(h, f"remove {A} delete --yes", 2)
        files(h, f"delete {A} /old.php --as-of 1d --yes", 2)
        files(h, f"delete {A} /old.php", 1)
        files(h, f"delete {A} /folder /file --yes")
    files(h, f"delete {A} /old.php --yes", 1)
    assert "expected a suspended site" in h.messages
    assert (h.data / B / "secret").exists() and (h.data / A / "old.php").exists()


def test_a_backup_shows_a_change_that_kept_size_and_time(h: Operated) -> None:
    h.put(A, {"edited.php": "old", "gone/file": "", "turned": "", "touched": "same", "cache/page": ""})
    os.utime(h.data / A / "edited.php", (1e9, 1e9))
    h.run("backup", "now", A)
    h.put(A, {"edited.php": "new", "touched": "same", "new/shell.php": ""})
    os.utime(h.data / A / "edited.php", (1e9, 1e9))
    subprocess.run("rm -r gone turned; mkdir turned; touch turned/in; chmod 666 old.php", shell=True, cwd=h.data / A, check=True)
    assert {row["path"]: row["change"] for row in rows(files(h, f"diff {A} --json"))} == {
        "/edited.php": "changed", "/old.php": "changed", "/turned": "changed", "/turned/in": "added", "/new": "added", "/new/shell.php": "added",
        "/gone": "deleted", "/cache": "excluded"}
    assert not list(h.data.glob(".restore*/_proof"))
    files(h, f"diff {A} --as-of 9d", 1)


def requests(h: Operated, site: str, options: str = "") -> str:
    return h.type(f"supervisor -H hosting access-log {site} {options}", None)


def is_logged(h: Operated, site: str, mark: str) -> None:
    h.get(site, f"/secret?{mark}")
    wait_for("its line", lambda: mark in requests(h, site))


def test_a_site_cannot_stop_the_operators_access_log(h: Operated) -> None:
    is_logged(h, A, "first")
    wait_for("the owner's copy", lambda: any("first" in path.read_text() for path in h.data.glob(f"{A}/.logs/*")))
    h.put(A, {"wipe.php": "<?php array_map('unlink', glob('.logs/*')); rmdir('.logs'); touch('.logs'); echo count(glob('/*/.access-logs'));"})
    assert h.get(A, "/wipe.php") == (200, "0")
    is_logged(h, A, "second")
    is_logged(h, A, "third")
    assert [requests(h, A).count(word) for word in ("first", "wipe.php", "second")] == [1, 1, 1]
    assert requests(h, A, "--grep 'SEC.ND'").count("\n") == 1 and requests(h, A, "--since 2999-01-01") == ""
    with contextlib.suppress(OSError):  # or site-folders has set it aside
        (h.data / A / ".logs").unlink()


def test_a_flood_ends_the_days_log_and_displaces_nothing(h: Operated) -> None:
    is_logged(h, B, "before")
    log, disk = sorted(h.data.glob(f".access-logs/*/{B}"))[-1], os.statvfs(h.data)
    kept, most = log.read_bytes(), disk.f_blocks * disk.f_frsize // 2000
    os.truncate(log, most - 1)
    for mark in ("last", "dropped"):
        h.get(B, f"/secret?{mark}")
        wait_for("the owner's copy", lambda: any(mark in path.read_text() for path in h.data.glob(f"{B}/.logs/*")))
    with open(log, "rb") as file:
        file.seek(most - 1)
        log.write_bytes(kept + file.read())
    assert [word in requests(h, B) for word in ("before", "last", "dropped")] == [True, True, False] and "is missing" in h.messages


def test_old_days_are_deleted(h: Operated) -> None:
    days = [h.data / ".access-logs" / time.strftime("%F", time.gmtime(time.time() - age * 86400)) for age in (33, 30)]
    for day in days:
        day.mkdir()
        (day / A).write_text(f"{day.name}T00:00:00Z of {day.name} \x1b\n")
    h.do("data1", "restart", "access-log-store")
    wait_for("its end", lambda: not days[0].exists())
    assert requests(h, A).startswith(f"of {days[1].name} ?\n")


def test_nothing_touches_a_site_in_quarantine(h: Operated) -> None:
    marks = [h.mark(node, f"quarantined@{A}") for node in ("data1", "data2")]
    for mark in marks:
        mark.touch()
    is_logged(h, A, "quarantined")
    is_logged(h, A, "later")
    assert not any("quarantined" in path.read_text() for path in h.data.glob(f"{A}/.logs/*"))
    for words in (f"list {A}", f"cat {A} /old.php", f"tar {A}", f"diff {A}"):
        assert files(h, words, 1) == "" and "is in quarantine" in h.messages
    for mark in marks:
        mark.unlink()


def alarm(h: Operated) -> str:
    return str(h.nodes["php1"].supervised.status("runaways").get("alarm") or "")


@contextlib.contextmanager
def computing(h: Operated, site: str, page: str) -> Iterator[socket.socket]:
    h.put(site, {"computes": "", "compute.php": f"<?php {COMPUTE}", (name := f"{time.time_ns()}.php"): f"<?php {page}"})
    with socket.create_connection((h.address("web1"), 80)) as client:
        client.sendall(f"GET /{name} HTTP/1.1\r\nHost: {site}\r\n\r\n".encode())
        try:
            yield client
        finally:
            (h.data / site / "computes").unlink()
    wait_for("the end of the alarm", lambda: site not in alarm(h))


def processes(h: Operated, site: str) -> list[dict[str, Any]]:
    return [row["output"] for row in rows(h.type(f"supervisor -H hosting ps {site} --json"))]


START = f"$p = proc_open(['{PHP}', 'compute.php', '--password=hidden'], [], $pipes);"


def test_a_process_that_a_page_has_left_is_an_alarm(h: Operated) -> None:
    with computing(h, A, f"proc_close(proc_open(['{PHP}', '-r', '{START.replace(chr(39), chr(34))}'], [], $pipes));"):
        assert wait_for("the alarm", lambda: alarm(h)).startswith(f"runaway: {A}: ")
        [miner] = [row for row in processes(h, A) if "compute.php" in row["command"]]
        assert miner["service"] == f"php-cgi@{A}" and miner["cpu_ms"] > 0 and not any("compute" in row["command"] for row in processes(h, B))
        log = h.do("php1", "log", "runaways").stdout
        assert f"{A}: process {miner['pid']} in /srv/{A}: {PHP} compute.php\n" in log and "hidden" not in log


def test_a_worker_that_goes_on_after_its_response_is_an_alarm(h: Operated) -> None:
    """Another request of that site is open meanwhile."""
    h.put(B, {"waits.php": "<?php touch('begun'); while (@fopen('computes', 'r')) sleep(1);"})
    with computing(h, B, f"fastcgi_finish_request(); {COMPUTE}"), socket.create_connection((h.address("web1"), 80)) as client:
        client.sendall(f"GET /waits.php HTTP/1.1\r\nHost: {B}\r\n\r\n".encode())
        assert B in wait_for("the alarm", lambda: alarm(h)) and (h.data / B / "begun").exists()


def test_a_request_may_compute_for_longer_and_a_command_for_ever(h: Operated) -> None:
    begun, before = time.monotonic(), h.do("php1", "log", "runaways", "--lines=99").stdout
    with computing(h, A, f"{START} proc_close($p);"), computing(h, B, f"ignore_user_abort(true); {COMPUTE}") as client, \
            subprocess.Popen(h.inside("php1", "/init", "run", A, "--", "php", "-r", COMPUTE), stdin=subprocess.DEVNULL) as command:
        try:
            wait_for("an alarm", lambda: alarm(h), 180)
            assert time.monotonic() - begun > 4 * RUNAWAY_S
            client.close()
            wait_for("both sites", lambda: A in alarm(h) and B in alarm(h), 180)
            assert any(row["service"] == f"command@{A}" and row["state"] == "R" for row in processes(h, A))
        finally:
            command.kill()
    assert h.do("php1", "log", "runaways", "--lines=99").stdout.removeprefix(before).count(": process ") == 2


def test_a_purge_deletes_the_access_log(h: Operated) -> None:
    h.run("site", "remove", B, "--yes")
    assert "before" in requests(h, B)
    h.run("site", "purge", B, "--yes")
    assert [path.name for path in pathlib.Path(h.data).glob(".access-logs/*/*") if path.name != A] == []
