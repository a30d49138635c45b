"""The DLM's messages for each small file, and the rate without them: ./build.sh bench locks

The cluster is plain, because the tunnel would hide the messages.
"""

import argparse
import collections
import io
import pathlib
import re
import struct
import time
from collections.abc import Iterator

from default_cluster import PATIENCE_S, print_table
from files import DATA, FILL_TIMES, OPERATIONS, Work, add_size, small_files

import nodes

SITE = "a.example"
DLM_PORT = 21064
# As in fs/dlm/dlm_internal.h: a header of version 3.2 with DLM_MSG, and m_type.
VERSION = b"\x02\0\x03\0"
MESSAGE = re.compile(VERSION + rb".{10}\x01\0(.)\0\0\0", re.DOTALL)
TYPES = {"lookups": (11,), "requests and conversions": (1, 2), "all messages": range(1, 15)}
WALK = """<?php set_time_limit(0); $count = 0;
foreach (glob('*/*/*.php') as $path) $count += filesize($path) == 6000;
echo $count;"""


def frames(pcap: bytes) -> Iterator[bytes]:
    at = 24
    while at < len(pcap):
        size, = struct.unpack_from("=I", pcap, at + 8)
        yield pcap[at + 16:at + 16 + size]
        at += 16 + size


def message_types(pcap: bytes) -> collections.Counter[int]:
    """A segment that TCP has repeated counts once."""
    segments = {}
    for frame in frames(pcap):
        if frame[12:15] == b"\x08\x00\x45" and frame[23] == 6 and DLM_PORT in struct.unpack_from("!HH", frame, 34):
            if data := frame[34 + 4 * (frame[46] >> 4):14 + int.from_bytes(frame[16:18], "big")]:
                segments[frame[26:42]] = data  # by addresses, ports and sequence number
    stream = b"".join(data for _, data in sorted(segments.items()))
    if stream and VERSION not in stream:
        raise ValueError(f"the DLM's packets start with {stream[:4].hex()}, expected version {VERSION.hex()}")
    return collections.Counter(map(ord, MESSAGE.findall(stream)))


def row(cluster: nodes.Cluster, files: int, work: Work) -> list[str]:
    server = nodes.recipe.Cluster(cluster.state, nodes.BUILD, cluster.site, None).machines[DATA[0]]
    pcap = pathlib.Path(cluster.directory, "locks.pcap").resolve()
    assert server.qmp("object-add", **{"qom-type": "filter-dump", "id": "locks", "netdev": "net", "file": str(pcap)})
    begun = time.monotonic()
    work()
    rate = files / (time.monotonic() - begun)
    assert server.qmp("object-del", id="locks")
    found = message_types(pcap.read_bytes())
    return [*(f"{sum(found[kind] for kind in kinds) / files:.1f}" for kinds in TYPES.values()), f"{rate:.0f}"]


def measure(cluster: nodes.Cluster, count: int) -> dict[str, list[str]]:
    filled = FILL_TIMES * count

    def page(path: str, expected: str) -> None:
        assert (found := cluster.get(path, SITE, PATIENCE_S)) == (200, expected), found

    def fill() -> None:
        cluster.feed(DATA[0], ["fill", SITE, "--replace"], io.BytesIO(small_files(filled)))

    cluster.make_site(a={"walk.php": WALK, "files.php": pathlib.Path(__file__).with_name("files.php").read_text()})
    cluster.up()
    cluster.wait_home()
    rows = {name: row(cluster, count, lambda: page(f"/files.php?do={what}&in=new&files={count}", "done")) for name, what in OPERATIONS.items()}
    rows["file of `fill`"] = row(cluster, filled, fill)
    cluster.demo("down", timeout=nodes.UP_S)
    cluster.up()
    cluster.wait_home()
    rows["first `stat` after a boot"] = row(cluster, filled, lambda: page("/walk.php", str(filled)))
    cluster.demo("stop", DATA[1])
    rows["file of `fill`, one data node"] = row(cluster, filled, fill)
    return rows


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    add_size(parser)
    options = parser.parse_args()
    with nodes.own_machines("bench-locks", plain=True) as demo:
        print_table(["for each", *TYPES, "in a second"], measure(demo, options.files))
