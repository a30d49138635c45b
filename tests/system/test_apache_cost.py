"""Every site has an Apache, also one that hardly gets a request. `pytest -s` prints the figures of bench/README.md."""

import concurrent.futures
import pathlib
import re
import statistics
import time
import zlib

from apache_site import YES, get
from front import Front, sites
from supervised import wait_for
from web_site import pytestmark  # noqa: F401

PAGE, THREAD_KIB = 4096, 24  # a thread's kernel stack and task


def processes(node):
    """Those of the node's Apache."""
    root, found = pathlib.Path(f"/proc/{node.supervised.main_pid()}/ns/net").readlink(), []
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            found += [process] * ((process / "comm").read_text() == "apache2\n" and (process / "ns/net").readlink() == root)
        except OSError:
            pass
    return found


def total(node, file, name):
    return sum(int(re.search(rf"^{name}:\s*(\d+)", (process / file).read_text(), re.MULTILINE)[1]) for process in processes(node))


def compressed_kib(node):
    """Its own pages, each compressed alone as zswap does."""
    pages = {}
    for process in processes(node):
        with open(process / "mem", "rb", 0) as memory, open(process / "pagemap", "rb", 0) as table:
            for start, end in re.findall(r"(?m)^(\w+)-(\w+) r..p", (process / "maps").read_text()):
                table.seek(int(start, 16) // PAGE * 8)
                for index, entry in enumerate(memoryview(table.read((int(end, 16) - int(start, 16)) // PAGE * 8)).cast("Q")):
                    if entry >> 61 == 0b100:  # present, and of no file
                        memory.seek(int(start, 16) + index * PAGE)
                        pages[entry & (1 << 55) - 1] = len(zlib.compress(memory.read(PAGE), 1))
    return sum(pages.values()) // 1024


def cost(node, when):
    threads, own = total(node, "status", "Threads"), total(node, "smaps_rollup", "Pss_Anon")
    kernel = threads * THREAD_KIB + total(node, "status", "VmPTE")
    print(f"\n{when}: {len(processes(node))} processes, {threads} threads, KiB: {own} own, {compressed_kib(node)} compressed, {kernel} kernel")
    return own + kernel


def test_a_used_apache_stays_small():
    with Front(sites(a=YES, b="")) as node:
        assert get(node, "/name.txt") == "a.example"
        cost(node, "after one request")
        assert all(node.tell("/", host="a.example") and get(node, "/name.txt") == "a.example" for _ in range(150))
        assert cost(node, "after 300") < 6 << 10
        node.file("a.example", "slow.php", "<?php usleep(300000); echo 'ran';")
        with concurrent.futures.ThreadPoolExecutor(72) as pool:
            assert set(pool.map(lambda _: get(node, "/slow.php"), range(150))) == {"ran"}
        cost(node, "with 72 clients")
        wait_for("its further processes to end", lambda: len(processes(node)) == 2)
        assert cost(node, "after them") < 8 << 10


def test_a_resting_site_has_no_apache():
    def first_page(host):
        began = time.monotonic()
        assert node.tell("/", host=host)
        return time.monotonic() - began

    with Front(sites(a=YES, b=""), idle_stop="5s") as node:
        rounds = []
        for _ in range(5):
            rounds.append([first_page(host) for host in ("a.example", "b.example")])
            wait_for("their rest", lambda: "php-cgi@" not in node.supervised.ctl("status").stdout and not processes(node))
        print("\nfirst page with and without Apache, ms:", [round(statistics.median(times) * 1000) for times in zip(*rounds)])
