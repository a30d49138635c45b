"""One site held 2,000 open, locked files while its NFS address moved. The kernel reclaims them one at a time, and
every site of the node waits. The neighbour paused for 88 s, and 205 locks were lost without an alarm.

And one site opened 28,000 UDP sockets. Its neighbours then had no port to look up a name.

One small VM has the kernel of the images, NFS and the real site-limits (open_files.c).
"""

import pytest

from small_vm import boot, initrd, lines_until, make_parts

CLUSTER = """\
cluster = test
voters = data1
[node data1]
role = data
disk = /dev/none
address = 10.0.0.1/24
key = {key}
[node php1]
role = php
address = 10.0.0.2/24
key = {other_key}
[address nfs-a]
address = 10.0.0.10/24
role = data
prefer = data1
[site a.example]
address = nfs-a
sockets = 200
[site b.example]
address = nfs-a
open-files = 300
"""


@pytest.fixture(scope="module", name="said")
def run_the_machine(tmp_path_factory):
    where = tmp_path_factory.mktemp("open-files")
    parts = make_parts(where, "open_files.c")
    cluster = CLUSTER.format(key="A" * 42 + "E=", other_key="B" * 42 + "E=")
    initrd(parts, where / "initrd", stock=False, more_files={"/supervisor": (where / "root/init").read_bytes(), "/cluster.conf": cluster.encode()})
    (where / "disk").write_bytes(bytes(4096))
    text = lines_until(boot(parts, where / "initrd", where / "disk", ""), "END\n", 600)
    assert "END\n" in text, text
    return text.splitlines()


def first_alarm(said, words):
    return next(line for line in said if line.startswith("ALARM=") and words in line)


def test_a_sites_services_share_one_limit_that_counts_mapped_and_sent_files(said):
    assert f"a.example rest: {256 - 100 - 50} files, No file descriptors available" in said
    assert first_alarm(said, "ran out") == "ALARM=site-limit: a.example ran out of its 256 open files (key open-files)"


def test_a_neighbour_with_the_same_user_has_its_own_limit(said):
    assert "b.example neighbour: 300 files, No file descriptors available" in said


def test_the_files_of_killed_processes_are_given_back(said):
    assert "a.example afterwards: 256 files, No file descriptors available" in said


def test_a_site_cannot_take_the_ports_of_its_node(said):
    assert "a.example sockets: 200 sockets" in said and "a.example one-socket: No file descriptors available" in said
    assert "b.example sockets: 600 sockets" in said
    assert "a.example ran out of its 200 sockets (key sockets)" in first_alarm(said, "sockets (key")
    assert not any("b.example ran out of its 2048" in line for line in said)


def test_a_flood_of_udp_is_dropped(said):
    flood = next(line for line in said if line.startswith("a.example flood: Operation not permitted after "))
    assert int(flood.split()[-2]) >= 800 // 61
    alarm = first_alarm(said, "UDP")
    assert "a.example ran out of its 800 UDP packets a second (key sockets)" in alarm and alarm.count("UDP") == 1


def test_byte_range_locks_are_limited_and_given_back(said):
    assert "a.example locks: 255 locks, No locks available" in said and "b.example locks: 300 locks, No locks available" in said
    assert f"a.example split: {256 + 64} locks" in said
    alarm = first_alarm(said, "byte-range")
    assert "a.example ran out of its 256 byte-range locks (key open-files)" in alarm and alarm.count("byte-range") == 1


def test_a_lost_lock_is_an_alarm_that_names_its_site(said):
    alarm = first_alarm(said, "lost")
    assert "b.example lost file locks" in alarm and "a.example lost" not in alarm
