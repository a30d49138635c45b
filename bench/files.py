"""What small files cost, beside the usual file server (stock_server.py): ./build.sh bench files

The counts hold on real machines too. They include the background work of an idle cluster.
"""

import argparse
import functools
import io
import pathlib
import re
import secrets
import tarfile
import time
import zipfile
from collections.abc import Callable

import stock_server
from default_cluster import BLOG, PATIENCE_S, get, https_port, new_parser, print_table, running

import application
import nodes

DATA = ("data1", "data2")
FILL_TIMES, UPDATE_TIMES, WRITERS = 5, 3, 8  # the first two: as many files as --files
OPERATIONS = {"new file of 6 KB": "write", "chmod": "chmod", "rename": "rename", "delete": "delete"}
COLUMNS = ("KiB to each disk", "flushes: server", "peer", "packets at the peer", "NFS requests", "in a second")
UPDATED = "wp-admin/**/*.*"  # a fifth of WordPress
NEEDED = [*(f"wp-includes/{name}.php" for name in "load plugin formatting functions option class-wp-error class-wp-hook".split()),
          *(f"wp-admin/includes/{name}.php" for name in ("file", "class-wp-filesystem-base", "class-wp-filesystem-direct"))]  # by files.php
Work = Callable[[], object]


def counters(cluster: nodes.Cluster, site: str) -> list[float]:
    """The data disk is the one that was flushed most."""
    own, peer = (max((list(map(int, line.split()[3:])) for line in cluster.read(node, "/proc/diskstats").splitlines()), key=lambda row: row[15])
                 for node in DATA)
    cards = [line.split() for line in re.findall(r":(.*)", cluster.read(DATA[1], "/proc/1/net/dev"))]
    requests = sum(cluster.asked(node, "[A-Z_]+", site) for node in nodes.of_role("php"))
    return [own[6] / 2, own[15], peer[15], max(int(card[1]) + int(card[9]) for card in cards), requests]


def small_files(count: int) -> bytes:
    """An archive with a new folder."""
    archive, folder = io.BytesIO(), secrets.token_hex(4)
    with tarfile.open(fileobj=archive, mode="w:gz") as tar:
        for number in range(count):
            info = tarfile.TarInfo(f"{folder}/{number // 20}/{number}.php")
            info.size = 6000
            tar.addfile(info, io.BytesIO(b"x" * info.size))
    return archive.getvalue()


def site_files(count: int) -> dict[str, bytes]:
    wordpress = pathlib.Path(application.share_of(application.place("wordpress"), nodes.BUILD, print).folder, "wordpress")
    package = io.BytesIO()
    with zipfile.ZipFile(package, "w", zipfile.ZIP_DEFLATED, strict_timestamps=False) as core:
        for path in dict.fromkeys([*sorted(wordpress.glob(UPDATED))[:UPDATE_TIMES * count], *(wordpress / name for name in NEEDED)]):
            core.write(path, path.relative_to(wordpress))
    return {"files.php": pathlib.Path(__file__).with_suffix(".php").read_bytes(), "fill.tar": small_files(FILL_TIMES * count),
            "wordpress.zip": package.getvalue()}


def measure(cluster: nodes.Cluster, site: str, page: Callable[[str], str], writers: Work, fill: Work, count: int,
            core_files: int) -> dict[str, list[float]]:
    """`page` takes a query, and returns the output."""
    folder, rows = secrets.token_hex(4), {}

    def run(what: str, files: int = count) -> bool:
        if not (output := page(f"do={what}&in={folder}&files={files}")).endswith("done"):
            raise nodes.CommandFailed(f"{what}: {output}")
        return True

    def add_row(name: str, files: int, work: Work) -> None:
        before, begun = counters(cluster, site), time.monotonic()
        work()
        rate = files / (time.monotonic() - begun)
        rows[name] = [*((new - old) / files for old, new in zip(before, counters(cluster, site))), rate]
        print(site, name, *(f"{value:.1f}" for value in rows[name]), flush=True)

    nodes.wait_for("the page", lambda: run("write", 0), 300)
    for name, what in OPERATIONS.items():
        add_row(name, count, functools.partial(run, what))
    add_row(f"new file, {WRITERS} writers", 2 * count, writers)
    add_row("file of `fill`", FILL_TIMES * count, fill)
    add_row(f"one of {core_files} files of a WordPress update", core_files, lambda: run("update", files=1))
    return rows


def measure_stock(cluster: nodes.Cluster, files: dict[str, bytes], queries: list[str], count: int, core_files: int) -> dict[str, list[float]]:
    stock_server.start(cluster, files, queries)
    cluster.wait_ready(stock_server.SCRIPTS)
    return measure(cluster, "stock", lambda query: str(cluster.do("php1", *stock_server.FCGI.split(), query, timeout=PATIENCE_S)),
                   lambda: cluster.do("php1", "start", "writers", timeout=PATIENCE_S),
                   lambda: cluster.do(DATA[0], "start", "fill", timeout=PATIENCE_S), count, core_files)


def compare(cluster: nodes.Cluster, count: int) -> None:
    files = site_files(count)
    core_files = len(zipfile.ZipFile(io.BytesIO(files["wordpress.zip"])).namelist())
    cluster.apply(re.sub("(cron|warm-up) = .*\n", "", cluster.cluster_file()))
    cluster.send(DATA[0], f"{BLOG}/wordpress", files)
    queries = [f"do=write&in={secrets.token_hex(4)}&files={2 * count // WRITERS}" for _ in range(WRITERS)]

    def own_page(query: str) -> str:
        return get(https_port(cluster), BLOG, f"/files.php?{query}")[1].decode()

    def own_writers() -> None:
        assert set(nodes.at_once(*(functools.partial(own_page, query) for query in queries))) == {"done"}

    ours = measure(cluster, BLOG, own_page, own_writers,
                   lambda: cluster.feed(DATA[0], ["fill", BLOG, "--replace"], io.BytesIO(files["fill.tar"])), count, core_files)
    stock = measure_stock(cluster, files, queries, count, core_files)
    print_table(["for each: ours / stock", *COLUMNS], {name: [f"{a:.1f} / {b:.1f}" for a, b in zip(ours[name], stock[name])] for name in ours})


def add_size(parser: argparse.ArgumentParser) -> None:
    def number(text: str) -> int:
        return -(-int(text) // WRITERS) * WRITERS

    parser.add_argument("--files", type=number, default=200, metavar="N", help=f"for each operation, rounded up to a multiple of {WRITERS} (200)")


if __name__ == "__main__":
    parser = new_parser(__doc__)
    add_size(parser)
    options = parser.parse_args()
    with running(options.state) as demo:
        compare(demo, options.files)
