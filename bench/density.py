"""The memory of WordPress sites on four php nodes, on two, and on one server: ./build.sh bench density

A bot requests each front page, and then clients choose sites with a long tail. Two php nodes lose power, and all that is repeated.
Each copy has its own database and its own files, but only the parts of WordPress that a front page can need.
The stopped disks are kept in CACHE/full-cluster.
"""

import argparse
import concurrent.futures
import functools
import os
import pathlib
import random
import re
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator

os.environ |= {"DEMO_PHP_NODES": "4", "DEMO_PHP_MEMORY": "4096",
               "PATH": f"{pathlib.Path(__file__).resolve().parent}/slow-clocks:{os.environ['PATH']}"}

import one_server  # noqa: E402
from default_cluster import get, https_port, print_table  # noqa: E402

import application  # noqa: E402
import full  # noqa: E402
import nodes  # noqa: E402

CLIENTS = 2
NEEDED = (r"[^/]*\.php|wp-admin/includes/(plugin|class-wp-site-health)\.php|"
          r"wp-(includes|content/themes)/.*(\.php|\.json|\.html|/style\.min\.css|five/style\.css|loader\.min\.js)")
UNUSED = r"wp-includes/(SimplePie|ID3|IXR|PHPMailer|Text|sodium_compat|customize|css|Requests/src/(?!Autoload|Req|Hook|Utility/I))|.*/styles/[^bs]"
TABLES = "commentmeta comments links options postmeta posts term_relationships term_taxonomy termmeta terms usermeta users".split()
Memory = dict[str, float]  # MiB in use, by machine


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

    def use_settings_of_new_sites(self) -> None:
        """Real bots come every few minutes, so no site rests. An emulated round takes longer than that."""
        lines = "\n".join(nodes.recipe.production.site_lines(("idle-stop = 6h", "php = max_execution_time=600")))
        self.apply(re.sub("(cron|warm-up) = .*\n", "", self.cluster_file()).replace("idle-stop = 2m", lines))
        self.demo("stop", "web2")  # it would only take processor time from the others
        self.wait_ready(nodes.of_role("data"), 900)

    def front_page(self, site: str) -> bytes:
        return get(https_port(self), site, "/")[1]

    def memory(self, names: list[str]) -> Memory:
        return {name: one_server.used_mib(self.read(name, "/proc/meminfo")) for name in ("data1", "data2", "web1", *names)}


def visit(front_page: Callable[[str], bytes], sites: list[str]) -> list[float]:
    """The seconds of each page."""
    def one(site: str) -> float:
        begun = time.monotonic()
        while b"Hello world!" not in (body := front_page(site)):
            full.say(f"{site} has failed: {body[-200:]!r}")
            assert time.monotonic() < begun + 600
            time.sleep(5)
        full.say(f"{site}: {time.monotonic() - begun:.1f} s")
        return time.monotonic() - begun

    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        return list(pool.map(one, sites))


def column(sites: list[str], front_page: Callable[[str], bytes], before: Memory, memory: Callable[[], Memory]) -> dict[str, float]:
    visit(front_page, sites)
    pages = visit(front_page, random.Random(1).choices(sites, [1 / rank for rank in range(1, len(sites) + 1)], k=2 * len(sites)))
    added = {name: mib - before[name] for name, mib in memory().items()}
    full.say(f"MiB before: {before}; added: {added}")
    return {"MiB in use before the first page": sum(before[name] for name in added), "MiB for each site": sum(added.values()) / len(sites),
            "MiB for the sites of the fullest machine": max(added.values()), "a warm page, s": statistics.median(pages)}


def measure_cluster(cluster: Cluster) -> list[dict[str, float]]:
    php = nodes.of_role("php")
    cluster.use_settings_of_new_sites()
    before = cluster.memory(php)
    four = column(cluster.sites, cluster.front_page, before, lambda: cluster.memory(php))
    for name in php[2:]:
        cluster.demo("kill", name)
    return [four, column(cluster.sites, cluster.front_page, before, lambda: cluster.memory(php[:2]))]


def measure_server(cluster: Cluster) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as folder:
        disk = str(cluster.kept() / "disks/data1-data.raw")
        files = {path.replace("/data/.database/files", ".database"): data for path, data in cluster.database_after("", disk, pathlib.Path(folder))}
        files |= {f"{site}/{name}": content for site in cluster.sites for name, content in wordpress().items()}
        server = one_server.Server(folder, cluster.image("php"), cluster.sites, files)
        try:
            server.begin()
            nodes.wait_for("php-fpm", lambda: cluster.sites[-1] in server.read("/proc/1/net/unix"))
            return column(cluster.sites, server.front_page, server.memory(), server.memory)
        finally:
            server.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--sites", type=int, default=100, metavar="N", help="copies of WordPress (100)")
    if (count := parser.parse_args().sites) < 2:
        parser.error(f"--sites: found {count}, expected 2 or more")
    with full.running(Cluster(count)) as cluster:
        columns = measure_cluster(cluster)
    columns.append(measure_server(cluster))
    print_table(["", "four php nodes", "two", "one server"], {name: [f"{values[name]:.1f}" for values in columns] for name in columns[0]})


if __name__ == "__main__":
    main()
