"""What small files cost, beside the usual file server (stock_server.py): ./build.sh bench files

The counts hold on real machines too. They include the background work of an idle cluster.
"""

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
from default_cluster import BLOG, PATIENCE_S, get, https_port, print_table, running

import application
import nodes

DATA = ("data1", "data2")
FILES, FILL_FILES, WRITERS = 200, 1000, 8
OPERATIONS = {"new file of 6 KB": "write", "chmod": "chmod", "rename": "rename", "delete": "delete"}
COLUMNS = ("KiB to each disk", "flushes: server", "peer", "packets at the peer", "NFS requests", "in a second")
# A fifth of WordPress, and what files.php needs.
UPDATED = ("wp-admin/**/*.*", *(f"wp-includes/{name}.php" for name in "load plugin formatting functions option class-wp-error class-wp-hook".split()))
Work = Callable[[], object]


def counters(cluster: nodes.Cluster, site: str) -> list[float]:
    """The data disk is the one that was flushed most."""
    own, peer = (max((list(map(int, line.split()[3:])) for line in cluster.read(node, "/proc/diskstats").splitlines()), key=lambda row: row[15])
                 for node in DATA)
    cards = [line.split() for line in re.findall(r":(.*)", cluster.read(DATA[1], "/proc/1/net/dev"))]
    requests = sum(cluster.asked(node, "[A-Z_]+", site) for node in nodes.of_role("php"))
    return [own[6] / 2, own[15], peer[15], max(int(card[1]) + int(card[9]) for card in cards), requests]


def small_files() -> bytes:
    """An archive with a new folder."""
    archive, folder = io.BytesIO(), secrets.token_hex(4)
    with tarfile.open(fileobj=archive, mode="w:gz") as tar:
        for number in range(FILL_FILES):
            info = tarfile.TarInfo(f"{folder}/{number // 20}/{number}.php")
            info.size = 6000
            tar.addfile(info, io.BytesIO(b"x" * info.size))
    return archive.getvalue()


def site_files() -> dict[str, bytes]:
    wordpress = application.share_of(application.place("wordpress"), nodes.BUILD, print).folder
    package = io.BytesIO()
    with zipfile.ZipFile(package, "w", zipfile.ZIP_DEFLATED, strict_timestamps=False) as core:
        for pattern in UPDATED:
            for path in sorted(pathlib.Path(wordpress, "wordpress").glob(pattern)):
                core.write(path, path.relative_to(f"{wordpress}/wordpress"))
    return {"files.php": pathlib.Path(__file__).with_suffix(".php").read_bytes(), "fill.tar": small_files(), "wordpress.zip": package.getvalue()}


def measure(cluster: nodes.Cluster, site: str, page: Callable[[str], str], writers: Work, fill: Work, core_files: int) -> dict[str, list[float]]:
    """`page` takes a query, and returns the output."""
    folder, rows = secrets.token_hex(4), {}

    def run(what: str, files: int = FILES) -> bool:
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
        add_row(name, FILES, functools.partial(run, what))
    add_row(f"new file, {WRITERS} writers", 2 * FILES, writers)
    add_row("file of `fill`", FILL_FILES, fill)
    add_row(f"one of {core_files} files of a WordPress update", core_files, lambda: run("update", files=1))
    return rows


def measure_stock(cluster: nodes.Cluster, files: dict[str, bytes], queries: list[str], core_files: int) -> dict[str, list[float]]:
    stock_server.start(cluster, files, queries)
    cluster.wait_ready(stock_server.SCRIPTS)
    return measure(cluster, "stock", lambda query: str(cluster.do("php1", *stock_server.FCGI.split(), query, timeout=PATIENCE_S)),
                   lambda: cluster.do("php1", "start", "writers", timeout=PATIENCE_S),
                   lambda: cluster.do(DATA[0], "start", "fill", timeout=PATIENCE_S), core_files)


def compare(cluster: nodes.Cluster) -> None:
    files = site_files()
    core_files = len(zipfile.ZipFile(io.BytesIO(files["wordpress.zip"])).namelist())
    cluster.apply(re.sub("(cron|warm-up) = .*\n", "", cluster.cluster_file()))
    cluster.send(DATA[0], f"{BLOG}/wordpress", files)
    queries = [f"do=write&in={secrets.token_hex(4)}&files={2 * FILES // WRITERS}" for _ in range(WRITERS)]

    def own_page(query: str) -> str:
        return get(https_port(cluster), BLOG, f"/files.php?{query}")[1].decode()

    def own_writers() -> None:
        assert set(nodes.at_once(*(functools.partial(own_page, query) for query in queries))) == {"done"}

    ours = measure(cluster, BLOG, own_page, own_writers,
                   lambda: cluster.feed(DATA[0], ["fill", BLOG, "--replace"], io.BytesIO(files["fill.tar"])), core_files)
    stock = measure_stock(cluster, files, queries, core_files)
    print_table(["for each: ours / stock", *COLUMNS], {name: [f"{a:.1f} / {b:.1f}" for a, b in zip(ours[name], stock[name])] for name in ours})


if __name__ == "__main__":
    with running(__doc__) as demo:
        compare(demo)
