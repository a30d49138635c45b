"""What small files cost, in counts that hold on real machines too: ./build.sh bench files

The counts include the background work of an idle cluster.
"""

import argparse
import json
import os
import pathlib
import re
import secrets
import sys
import time
from collections.abc import Callable

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "tests", "vm"))

import nodes  # noqa: E402

SITE, DATA = "a.example", ("data1", "data2")
FILES, FILL_FILES, WRITERS = 200, 1000, 8
OPERATIONS = {"new file of 6 KB": "write", "chmod": "chmod", "rename": "rename", "delete": "delete"}
PAGE = b"""<?php set_time_limit(0); @mkdir($_GET['in']); chdir($_GET['in']);
for ($i = 0; $i < $_GET['files']; $i++)
    match ($_GET['do']) { 'write' => file_put_contents("$i", str_repeat('x', 6000)), 'chmod' => chmod("$i", 0640),
        'rename' => rename("$i", "$i.new"), 'delete' => unlink("$i.new") } or exit;
echo 'done';"""
COLUMNS = ("KiB to each disk", "flushes: server", "peer", "packets at the peer", "NFS requests", "in a second")


def counters(cluster: nodes.Cluster) -> list[float]:
    """The data disk is the one that was flushed most."""
    own, peer = (max((list(map(int, line.split()[3:])) for line in cluster.read(node, "/proc/diskstats").splitlines()), key=lambda row: row[15])
                 for node in DATA)
    cards = [line.split() for line in re.findall(r":(.*)", cluster.read(DATA[1], "/proc/1/net/dev"))]
    requests = sum(cluster.asked(node, "[A-Z_]+", SITE) for node in nodes.of_role("php"))
    return [own[6] / 2, own[15], peer[15], max(int(card[1]) + int(card[9]) for card in cards), requests]


def print_row(cluster: nodes.Cluster, name: str, files: int, work: Callable[[], object]) -> None:
    before, begun = counters(cluster), time.monotonic()
    work()
    rate = files / (time.monotonic() - begun)
    values = [(new - old) / files for old, new in zip(before, counters(cluster))]
    print(f"| {name} | {' | '.join(f'{value:.1f}' for value in [*values, rate])} |", flush=True)


def measure(cluster: nodes.Cluster) -> None:
    folder = secrets.token_hex(4)

    def run(what: str, writer: int = WRITERS, files: int = FILES) -> None:
        if (found := cluster.get(f"/files.php?do={what}&in={folder}{writer}&files={files}", SITE, 900)) != (200, "done"):
            raise SystemExit(f"{what}: {found}")

    cluster.send(DATA[0], SITE, {"files.php": PAGE})
    nodes.wait_for("the page", lambda: cluster.get("/files.php?in=.&files=0", SITE) == (200, "done"))
    print(f"| for each | {' | '.join(COLUMNS)} |\n|---|{'---|' * len(COLUMNS)}")
    for name, what in OPERATIONS.items():
        print_row(cluster, name, FILES, lambda: run(what))
    writers = [lambda writer=writer: run("write", writer, 2 * FILES // WRITERS) for writer in range(WRITERS)]
    print_row(cluster, f"new file, {WRITERS} writers", 2 * FILES, lambda: nodes.at_once(*writers))
    files = {f"{folder}/{number // 20}/{number}.php": b"x" * 6000 for number in range(FILL_FILES)}
    print_row(cluster, "file of `fill`", FILL_FILES, lambda: cluster.send(DATA[0], SITE, files))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--state", metavar="DIR", help="of a demo that is running")
    if state := parser.parse_args().state:
        cluster = nodes.Cluster(state)
        cluster.state, cluster.port = nodes.state.State(state), json.loads(pathlib.Path(state, "options").read_bytes())["port"]
        measure(cluster)
        return
    with nodes.own_machines("bench-files", plain=False) as cluster:
        cluster.make_site()
        cluster.up()
        cluster.wait_home()
        measure(cluster)


if __name__ == "__main__":
    main()
