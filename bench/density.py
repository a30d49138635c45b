"""The memory of WordPress sites beside one server, and their pages after a pause: ./build.sh bench density

A bot requests each front page. The sites are then idle for five minutes, and then sleep. At last a php node loses power.
Each copy has its own database and its own files, but only the parts of WordPress that a front page can need.
The stopped disks are kept in CACHE/full-cluster.
"""

import argparse
import concurrent.futures
import functools
import os
import pathlib
import re
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator

os.environ["DEMO_PHP_MEMORY"] = "2048"
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests/helpers"))

import one_server  # noqa: E402
import waking  # noqa: E402
from default_cluster import PATIENCE_S, get, https_port, print_table  # noqa: E402

import application  # noqa: E402
import full  # noqa: E402
import nodes  # noqa: E402

CLIENTS = 2
SAMPLES = 3  # sites whose pages are timed
IDLE_S = 310
PHP = nodes.of_role("php")
NEEDED = (r"[^/]*\.php|wp-admin/includes/(plugin|class-wp-site-health)\.php|"
          r"wp-(includes|content/themes)/.*(\.php|\.json|\.html|/style\.min\.css|five/style\.css|loader\.min\.js)")
UNUSED = r"wp-includes/(SimplePie|ID3|IXR|PHPMailer|Text|sodium_compat|customize|css|Requests/src/(?!Autoload|Req|Hook|Utility/I))|.*/styles/[^bs]"
TABLES = "commentmeta comments links options postmeta posts term_relationships term_taxonomy termmeta terms usermeta users".split()
Memory = dict[str, float]  # MiB in use, by machine
Rows = dict[str, list[str]]


@functools.cache
def wordpress() -> dict[str, bytes]:
    top = pathlib.Path(application.share_of(application.place("wordpress"), nodes.BUILD, print).folder, "wordpress")
    names = sorted(os.path.relpath(f"{folder}/{name}", top) for folder, _, names in os.walk(top, followlinks=True) for name in names)
    return {name: (top / name).read_bytes() for name in names if re.fullmatch(NEEDED, name) and not re.match(UNUSED, name)}


def copy_statements(site: str) -> Iterator[str]:
    own = site.replace(".", "_")
    yield f"SET sql_mode = '';\nCREATE DATABASE IF NOT EXISTS {own};\n"
    for name in TABLES:
        yield f"CREATE TABLE {own}.wp_{name} LIKE wordpress_example.wp_{name};\n"
        yield f"INSERT INTO {own}.wp_{name} SELECT * FROM wordpress_example.wp_{name};\n"
    yield f"UPDATE {own}.wp_options SET option_value = 'https://{site}' WHERE option_name IN ('home', 'siteurl');\n"


class Cluster(full.Cluster):
    def __init__(self, count: int) -> None:
        super().__init__(full.Size(f"density-{count}", 3 + count, 0, 0), os.path.join(nodes.BUILD, "bench-density"), plain=False)
        self.sites: list[str] = self.size.site_names()[-count:]

    def kept(self) -> pathlib.Path:
        empty = self.keep(f"{self.size.name}-empty", None, self.install)
        return pathlib.Path(self.keep(self.size.name, empty, lambda: self.offline("copy", self.copies)))

    def copies(self, disk: str, folder: pathlib.Path) -> Iterator[tuple[str, bytes]]:
        yield from self.database_after("".join(line for site in self.sites for line in copy_statements(site)), disk, folder)
        yield from ((f"/data/{site}/{name}", content) for site in self.sites for name, content in wordpress().items())

    def sleep_after(self, duration: str) -> None:
        lines = "\n".join(nodes.recipe.production.site_lines((f"idle-stop = {duration}", "php = max_execution_time=600")))
        self.apply(re.sub("(cron|warm-up) = .*\n", "", self.cluster_file()).replace("idle-stop = 2m", lines))

    def front_page(self, site: str) -> bytes:
        return get(https_port(self), site, "/")[1]

    def memory(self) -> Memory:
        return {name: one_server.used_mib(self.read(name, "/proc/meminfo")) for name in ("data1", "data2", "web1", *PHP)}

    def all_sleep(self) -> bool:
        time.sleep(5)
        return all(self.service(node, "wake")["why"].startswith("awake: 0") for node in PHP)

    def sites_on(self, node: str) -> list[str]:
        mounts = self.mounts(node)
        return [site for site in self.sites if f"/srv/{site}" in mounts]


def seconds_of(front_page: Callable[[str], bytes], site: str) -> float:
    begun = time.monotonic()
    while b"Hello world!" not in (body := front_page(site)):
        full.say(f"{site} has failed: {body[-200:]!r}")
        assert time.monotonic() < begun + PATIENCE_S
        time.sleep(5)
    full.say(f"{site}: {time.monotonic() - begun:.1f} s")
    return time.monotonic() - begun


def crawl(front_page: Callable[[str], bytes], sites: list[str]) -> None:
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(functools.partial(seconds_of, front_page), 2 * sites))


def next_pages(cluster: Cluster, sites: list[str], alive: list[str]) -> list[str]:
    """Medians of the next page: in warm pages of the same site, in seconds, and its NFS requests."""
    rows = []
    for site in sites[:SAMPLES]:
        before = waking.nfs_requests(cluster, site, alive)
        first = seconds_of(cluster.front_page, site)
        requests = (waking.nfs_requests(cluster, site, alive) - before).total()
        rows.append((first / statistics.median(seconds_of(cluster.front_page, site) for _ in range(5)), first, requests))
    return [f"{statistics.median(column):.1f}" for column in zip(*rows)]


def for_each_site(before: Memory, after: Memory, count: int) -> list[str]:
    """MiB on all machines, and on those that run PHP."""
    added = {name: mib - before[name] for name, mib in after.items()}
    full.say(f"MiB before: {before}; added: {added}")
    with_php = [mib for name, mib in added.items() if name.startswith(("php", "server"))]
    return [f"{total / count:.1f}" for total in (sum(added.values()), sum(with_php))]


def measure_cluster(cluster: Cluster, memory: Rows, pages: Rows) -> None:
    sites, count = cluster.sites, len(cluster.sites)
    cluster.sleep_after("6h")
    cluster.wait_ready(nodes.of_role("data"), PATIENCE_S)
    before = cluster.memory()
    crawl(cluster.front_page, sites)
    time.sleep(IDLE_S)
    memory["after five idle minutes"] = for_each_site(before, cluster.memory(), count)
    pages["after five idle minutes"] = next_pages(cluster, sites, PHP)
    cluster.sleep_after("1s")
    nodes.wait_for("their sleep", cluster.all_sleep, PATIENCE_S)
    cluster.sleep_after("6h")
    assert sum(len(cluster.sites_on(node)) for node in PHP) >= count, "none rests"
    memory["asleep"] = for_each_site(before, cluster.memory(), count)
    pages["asleep"] = next_pages(cluster, sites, PHP)
    dead, survivor = sorted(PHP, key=lambda node: len(cluster.sites_on(node)), reverse=True)
    orphans = sorted({*cluster.sites_on(dead)} - {*cluster.sites_on(survivor)})
    cluster.demo("kill", dead)
    nodes.wait_for("its death", lambda: dead not in cluster.service("web1", "backends")["why"])
    pages["after its php node died"] = next_pages(cluster, orphans, [survivor])


def measure_server(cluster: Cluster) -> list[str]:
    with tempfile.TemporaryDirectory() as folder:
        disk = str(cluster.kept() / "disks/data1-data.raw")
        files = {path.replace("/data/.database/files", ".database"): data for path, data in cluster.database_after("", disk, pathlib.Path(folder))}
        files |= {f"{site}/{name}": content for site in cluster.sites for name, content in wordpress().items()}
        server = one_server.Server(folder, cluster.image("php"), cluster.sites, files)
        try:
            server.begin()
            nodes.wait_for("php-fpm", lambda: cluster.sites[-1] in server.read("/proc/1/net/unix"))
            before = server.memory()
            crawl(server.front_page, cluster.sites)
            time.sleep(20)  # its idle workers end after ten seconds
            return for_each_site(before, server.memory(), len(cluster.sites))
        finally:
            server.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--sites", type=int, default=12, metavar="N", help="copies of WordPress (12)")
    if (count := parser.parse_args().sites) < 2:
        parser.error(f"--sites: found {count}, expected 2 or more")
    memory: Rows = {}
    pages: Rows = {}
    with full.running(Cluster(count)) as cluster:
        measure_cluster(cluster, memory, pages)
    print_table(["the next page", "in warm pages", "seconds", "NFS requests"], pages)
    memory["one server, idle"] = measure_server(cluster)
    print_table(["MiB for each site", "on all machines", "where PHP runs"], memory)


if __name__ == "__main__":
    main()
