"""What sites, dead nodes and damaged repositories do to the nightly jobs. Each test stands alone."""

import contextlib
import gzip
import os
import pathlib
import shutil
import signal
import subprocess
import time

import pytest

from backup_cluster import A, B, hosting, log_for_a_failure, pytestmark  # noqa: F401
from process_cluster import OUTSIDE, peers
from supervised import wait_for

ENVIRONMENT = {**os.environ, **peers.RESTIC_ENVIRONMENT}
JOB_S = 280  # less than restic waits for a lock


@pytest.fixture(scope="module")
def h(image_programs):
    with hosting() as cluster:
        cluster.change("backup = ", "backup-memory = 160M\nbackup = ")
        cluster.wait_saved()
        yield cluster


def start(h, *words):
    return subprocess.Popen(h.inside(h.active(), "/init", *words), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def reader_of(h, text):
    for pid in h.nodes[h.active()].supervised.processes():
        with contextlib.suppress(OSError):
            if any(text in os.readlink(fd) for fd in pathlib.Path(f"/proc/{pid}/fd").iterdir()):
                return pid


@contextlib.contextmanager
def endless_backup(h, site, nightly=False):
    """restic has listed the top directory, and is in its first entry. It is stopped there, to save processor time."""
    if nightly:
        h.run("backup", "now", site)  # else an earlier request may still be open, and the job is an operator's
    holes = [h.data / site / f"0/hole{n}" for n in range(200)]
    for hole in holes:
        h.put(site, {f"0/{hole.name}": ""})
        os.truncate(hole, 1 << 30)
    command = h.age_record(site, 24) if nightly else start(h, "backup", "now", site)
    restic = os.pidfd_open(wait_for("restic", lambda: reader_of(h, "/0/hole"), JOB_S))
    signal.pidfd_send_signal(restic, signal.SIGSTOP)
    try:
        yield command
    finally:
        for hole in filter(pathlib.Path.exists, holes):
            os.truncate(hole, 0)
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(restic, signal.SIGCONT)
        os.close(restic)
        if command:
            command.said = command.communicate(timeout=JOB_S)[0]


@contextlib.contextmanager
def server(h, port, path, *options):
    with peers.running(peers.rest_server(h.directory / "rest", f"{OUTSIDE}:{port}", *options)):
        h.change("backup = .*", f"backup = rest:http://{OUTSIDE}:{port}/{path}")
        try:
            h.wait_saved()
            yield
        finally:
            h.change("backup = .*", f"backup = rest:http://{OUTSIDE}:8000/hosting")


def alarm(h, text, raised=True):
    wait_for(f"the alarm {text}: {raised}", lambda: (text in h.run("why")) == raised or time.sleep(1), JOB_S)


def test_a_job_reads_no_index_but_that_of_its_own_site(h):
    """With one index for all sites, the night grew with their square."""
    junk = [h.repository(site) / "index" / ("0" * 64) for site in (None, B)]
    for path in junk:
        path.write_bytes(bytes(100))
    for words in (("backup", "now", A), ("backup", "prove", A)):
        h.run(*words)
    for path in junk:
        path.unlink()


def test_an_endless_backup_holds_up_no_neighbour_and_no_restore(h):
    h.put(A, {"page": "good"})
    h.run("backup", "now", A)
    h.put(A, {"page": "hacked"})
    with endless_backup(h, A) as backup:
        assert f"{B}: saved" in h.run("backup", "now", B) and backup.poll() is None
        h.run("restore", A, "--yes")
        assert (h.data / A / "page").read_text() == "good"


def test_without_memory_for_two_jobs_a_nightly_backup_gives_way(h):
    h.change("160M", "1024G")
    with endless_backup(h, A, nightly=True):
        restic = reader_of(h, "/0/hole")
        assert f"{B}: saved" in h.run("backup", "now", B) and reader_of(h, "/0/hole") != restic
    h.change("1024G", "160M")
    h.run("backup", "now", A)


def test_a_restore_and_its_undoing_leave_excluded_files_alone(h):
    h.change("user = 1002", "user = 1002\nbackup-exclude = /films/*/*.mp4 /[raw] /link/*")
    h.put(B, {"films/old/1.mp4": "1", "films/old/list": "good", "[raw]/2": "2", "r": "good"})
    (h.data / B / "link").symlink_to(f"../{A}")
    h.run("backup", "now", B)
    h.change("backup-exclude = .*", "")
    listed = h.restic("ls", "latest", site=B).partition("\n")[2]
    assert "mp4" not in listed and "raw" not in listed and f"{B}/r\n" in listed
    (h.data / B / "link").unlink()
    h.put(B, {"films/new/3.mp4": "3", "films/old/list": "hacked", "link/planted": "evil"})
    for words, text in (([], "good"), (["--back"], "hacked"), (["--path=films/old"], "good")):
        said = h.run("restore", B, *words, "--yes")
        assert "*.mp4 is not in the backup, and stays" in said and (words or "/link/* is not in the backup, and not all" in said)
        assert [(h.data / B / name).read_text() for name in ("films/old/1.mp4", "[raw]/2", "films/new/3.mp4", "films/old/list")] == [*"123", text]
        assert {path.stat().st_uid for path in (h.data / B / "films").rglob("*")} == {1002} and not (h.data / A / "planted").exists()
    assert (h.data / B / "link/planted").exists()


def test_a_directory_that_is_renamed_during_a_backup_is_saved(h):
    """It was missing under both names. An append-only server keeps the first snapshot without its mark, too."""
    with server(h, 8001, "hosting", "--append-only"):
        h.put(A, {"photos/one": "1"})
        count = len(h.backups(A))
        with endless_backup(h, A) as backup:
            (h.data / A / "photos").rename(h.data / A / "pictures")
        assert backup.said == f"{A}: saved\n"
        assert [row["incomplete"] for row in h.backups(A)[count:]] == [True, False]
        assert h.restic("dump", "latest", f"/data/{A}/pictures/one", site=A) == "1"


def test_a_restore_takes_an_incomplete_backup_only_on_request(h):
    for text in ("whole", "partial"):
        h.put(A, {"page": text})
        h.run("backup", "now", A)
    for row in reversed(h.backups(A)):
        if h.restic("dump", row["id"], f"/data/{A}/page", site=A) != "partial":
            break
        h.restic("tag", "--add=incomplete", row["id"], site=A)
    as_of = f"--as-of={h.backups(A)[-1]['time']}"
    assert as_of in h.run("restore", A, "--path=page", "--yes") and (h.data / A / "page").read_text() == "whole"
    assert "the incomplete backup" in h.run("restore", A, as_of, "--path=page", "--yes") and (h.data / A / "page").read_text() == "partial"


def lock(h, site, user):
    """A check on another machine is killed."""
    locks = h.repository(site) / "locks"
    script = f"hostname elsewhere; mount --bind {h.directory}/passwd /etc/passwd; exec setpriv --reuid={user} restic -q --no-cache check"
    address = f"rest:http://{OUTSIDE}:8000/{h.repository(site).relative_to(h.directory / 'rest')}"
    environment = {**ENVIRONMENT, "RESTIC_REPOSITORY": address}
    h.restic("unlock", "--remove-all", site=site)
    while not any(locks.glob("?" * 64)):
        with subprocess.Popen(["unshare", "-um", "sh", "-ec", script], env=environment) as p:
            while p.poll() is None and not any(locks.glob("?" * 64)):
                time.sleep(0.005)
            p.kill()
        assert p.returncode <= 0
    return next(locks.glob("?" * 64))


def test_the_lock_of_a_dead_node_is_removed_and_that_of_an_operator_stops_no_restore(h):
    h.run("backup", "now")
    locks = [lock(h, site, 813) for site in (None, A)]
    h.run("backup", "now")
    assert not any(path.exists() for path in locks)
    locks = [lock(h, site, 0) for site in (None, A)]
    h.run("restore", "--keys", "--yes")
    with start(h, "backup", "now", A):
        wait_for("its job", lambda: A in h.nodes[h.active()].supervised.status("backup")["why"], JOB_S)
        h.run("backup", "now", B)
        h.run("restore", A, "--yes")
        for path in locks:
            path.unlink()


def nest(top, length):
    """A file whose path on a data node has this many bytes."""
    fd, left = os.open(top, os.O_RDONLY), length - len(f"/data/{top.name}")
    while left > 220:
        os.mkdir("d" * 199, dir_fd=fd)
        below, left = os.open("d" * 199, os.O_RDONLY, dir_fd=fd), left - 200
        os.close(fd)
        fd = below
    os.mknod("f" * (left - 1), dir_fd=fd)
    os.close(fd)


def test_the_longest_path_can_be_restored(h):
    nest(h.data / B, 4095)
    try:
        assert h.run("backup", "now", B) + h.run("backup", "prove", B) == f"{B}: saved\n{B}: proved\n"
    finally:
        subprocess.run(["rm", "-r", "d" * 199], cwd=h.data / B, check=True)


def test_what_restic_cannot_save_is_left_out_and_named_until_it_is_excluded(h):
    h.put(B, {"h*\n\udce9": "", "here": "saved"})
    os.truncate(h.data / B / "h*\n\udce9", 8 << 40)
    nest(h.data / B, 4096)
    try:
        said = h.run("backup", "now", B)
        assert "(sparse file)" in said and "(path too long)" in said
        assert h.restic("dump", "latest", f"/data/{B}/here", site=B) == "saved"
        alarm(h, f"the backup of {B} lacks files")
        h.change("user = 1002", "user = 1002\nbackup-exclude = /h* /dd*")
        assert h.run("backup", "now", B) == f"{B}: saved\n"
        alarm(h, "lacks files", False)
    finally:
        subprocess.run(["rm", "-r", "d" * 199, "h*\n\udce9"], cwd=h.data / B, check=True)
    for wrong in ("cache", "/", "/a/../..", "/a/**/b", "/a " * 65):
        assert "expected" in h.change("backup-exclude = .*", f"backup-exclude = {wrong}", code=None).stderr
    h.change("backup-exclude = .*", "")


def test_a_directory_that_needs_too_much_memory_costs_the_site_no_other_file(h):
    h.put(B, {"cache/0": "", "page": "beside the cache"})
    for n in range(60000):
        os.link(h.data / B / "cache/0", h.data / B / "cache" / str(n).rjust(250, "\1"))  # such a name is long in restic's JSON
    said = h.run("backup", "now", B)
    shutil.rmtree(h.data / B / "cache")
    assert "/cache (too many entries" in said
    assert h.restic("dump", "latest", f"/data/{B}/page", site=B) == "beside the cache"


def test_a_site_is_proved_in_the_night_and_a_damaged_backup_is_an_alarm(h):
    before = set(h.repository(B).glob("data/*/*"))
    h.put(B, {"large": os.urandom(1 << 18).hex()})
    h.run("backup", "now", B)
    h.age_record(f"{B}~proof", 24)
    wait_for("the proof", lambda: (row := h.jobs()[B])["last_proved"] >= row["last_good"] or time.sleep(1), JOB_S)
    proved = h.jobs()[B]["last_proved"]
    assert proved in h.run("backup", "list")
    pack = max(set(h.repository(B).glob("data/*/*")) - before, key=lambda path: path.stat().st_size)
    whole = pack.read_bytes()
    pack.write_bytes(whole[:99999] + bytes(8) + whole[100007:])
    for _ in range(2):
        assert "restic restore" in h.run("backup", "prove", B, code=1)
    alarm(h, f"the backup of {B} fails its trial restore")
    assert h.jobs()[B]["last_proved"] == proved and not (h.data / ".restore/_proof").exists()
    pack.write_bytes(whole)
    h.run("backup", "prove", B)
    alarm(h, "trial restore", False)


def test_a_proof_compares_the_copy_with_the_files_that_have_not_changed(h):
    h.put(B, {"a/file": "one", "b/file": "two", "edited": "old"})
    time.sleep(3)  # newer files are not compared
    h.run("backup", "now", B)
    for old, new in ("ac", "ba", "cb"):
        (h.data / B / old).rename(h.data / B / new)
    h.put(B, {"edited": "new"})
    h.run("backup", "prove", B)
    for forged, message in (("rm edited", "is missing"), ("printf odd > edited", "differs")):
        time.sleep(3)
        script = f"mount -t tmpfs x /tmp; cp -a /data/{B} /tmp; mount --bind /tmp/{B} /data/{B}; cd /data/{B}; {forged}; restic --no-cache"
        script += f" -r rest:http://{OUTSIDE}:8000/hosting/site-{B} backup -q --tag=site:{B} /data/{B}"
        subprocess.run(h.inside(h.active(), "unshare", "-m", "sh", "-ec", script), env=ENVIRONMENT, check=True)
        assert f"edited has not changed since the backup, but {message}" in h.run("backup", "prove", B, code=1)
    h.run("backup", "now", B)
    h.run("backup", "prove", B)


def test_a_proof_does_not_fill_the_disk(h):
    h.put(A, {"large": "x" * (2 << 20)})
    h.run("backup", "now", A)
    node = h.nodes[h.active()].supervised
    enter = ["nsenter", "-m", "-p", "-t", str(node.outside(node.status("backup")["pid"]))]
    subprocess.run([*enter, "mount", "--mkdir", "-t", "tmpfs", "-osize=1M", "small", "/data/.restore"], check=True)
    try:
        assert "the files were only read" in h.run("backup", "prove", A)
    finally:
        subprocess.run([*enter, "umount", "--lazy", "/data/.restore"], check=True)


def test_a_dump_that_does_not_load_fails_the_proof(h):
    dump = h.data / f".backup/{A}.sql.gz"
    dump.write_bytes(gzip.compress(b"INSERT INTO missing VALUES (1);\n"))
    words = ["restic", "--no-cache", f"--repo=rest:http://{OUTSIDE}:8000/hosting/site-{A}", "backup", "-q", f"--tag=site:{A},database"]
    subprocess.run(h.inside(h.active(), *words, f"/data/{A}", f"/data/.backup/{dump.name}"), env=ENVIRONMENT, check=True)
    assert "missing" in h.run("backup", "prove", A, code=1)
    h.run("backup", "now", A)


def test_a_repository_that_has_disappeared_is_not_replaced_in_silence(h):
    shutil.rmtree(h.repository(B))
    h.age_record(B, 24)
    wait_for("the failure", lambda: "has disappeared" in h.jobs()[B]["note"] or time.sleep(1), JOB_S)
    h.run("backup", "now", B)


def test_a_rest_server_allows_no_third_level_of_directories(h):
    with server(h, 8002, "hosting/cluster/", "--private-repos"):
        assert h.backups(A)[-1]["repository"].endswith(f"/hosting/cluster_site-{A}")


def test_a_server_that_allows_one_repository_gets_all_sites_there(h):
    """This one takes nothing but the user's name as the first directory. A proxy puts a prefix before that."""
    (h.directory / "proxy.conf").write_text(
        f'server.document-root = "/nonexistent"\nserver.bind = "{OUTSIDE}"\nserver.port = 8004\nserver.modules = ("mod_proxy")\n'
        f'proxy.server = ("" => (("host" => "{OUTSIDE}", "port" => 8003)))\nproxy.header = ("map-urlpath" => ("/prefix/" => "/"))\n')
    with (peers.running(peers.rest_server(h.directory / "single", f"{OUTSIDE}:8003", "--private-repos")),
          peers.running(["/usr/sbin/lighttpd", "-Df", h.directory / "proxy.conf"])):
        h.change(":8000/", ":8004/prefix/")
        try:
            assert "the server refuses another one" in h.run("backup", "now")
            h.run("backup", "prove", A)
        finally:
            h.change(":8004/prefix/", ":8000/")
