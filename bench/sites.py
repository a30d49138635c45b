"""What resting sites cost: ./build.sh bench sites

The demo with WordPress is booted with 10, 100 and then 1,000 sites, on the same disks. It has the settings of `cluster create`.
Ten sites get a request by HTTPS every five seconds. The last boot has ten sites again, and the directories of the removed ones.
"""

import argparse
import contextlib
import re
import shutil
import signal
import statistics
import tempfile
import threading
import time
from collections.abc import Callable, Iterator

from default_cluster import get, https_port, print_table  # it sets the path of the others
from one_server import used_mib
from pages import Machines

import nodes

BUSY = ["wordpress.example", "b.example", *(f"s{number}.example" for number in range(2, 10))]


def seconds(work: Callable[[], object]) -> float:
    begun = time.monotonic()
    work()
    return time.monotonic() - begun


def answers(cluster: nodes.Cluster, site: str, path: str = "/", timeout: float = 120, status: int = 200) -> bool:
    return get(https_port(cluster), site, path, timeout)[0] == status


def wait_page(cluster: nodes.Cluster, site: str, path: str = "/", timeout: float = 120, status: int = 200) -> float:
    return seconds(lambda: nodes.wait_for(site, lambda: answers(cluster, site, path, timeout, status), 600))


@contextlib.contextmanager
def busy_sites(cluster: nodes.Cluster) -> Iterator[None]:
    over = threading.Event()

    def visit() -> None:
        while not over.is_set():
            for site in BUSY:
                if not over.wait(0.5):
                    answers(cluster, site, timeout=10)

    for site in BUSY[1:]:
        wait_page(cluster, site)
    thread = threading.Thread(target=visit)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()


def php_start(cluster: nodes.Cluster, site: str) -> float:
    """The page of a site that is awake, but whose PHP does not run."""
    for node in nodes.of_role("php"):
        cluster.ctl(node, "restart", f"php-cgi@{site}")
    return wait_page(cluster, site)


def power_cut(cluster: nodes.Cluster, node: str, path: str, timeout: float, status: int = 200) -> float:
    cluster.state.process(node).send(signal.SIGKILL)
    return wait_page(cluster, "s2.example", path, timeout, status)


def boot_times(cluster: nodes.Cluster) -> dict[str, float]:
    return {f"boot of a {role} node, s": max(int(re.findall(r"all services ready after (\d+)", cluster.console(node))[0])
                                             for node in nodes.of_role(role)) / 1000 for role in ("data", "web", "php")}


def measure(cluster: nodes.Cluster, count: int, samples: int) -> dict[str, float]:
    row = boot_times(cluster)
    machines = Machines({node: cluster.state.process(node).pid() for node in nodes.NODES})
    machines.learn_idle(20)
    row["idle, six VMs, % of a processor"] = 100 * sum(machines.idle.values())
    row["first page of a resting site, s"] = statistics.median(wait_page(cluster, site) for site in BUSY[2:])
    row["first page after a restart of PHP, s"] = statistics.median(php_start(cluster, site) for site in BUSY[-samples:])
    with busy_sites(cluster):
        row["warm page, ms"] = 1000 * statistics.median(wait_page(cluster, "s2.example") for _ in range(100))
        for role in ("php", "web", "data"):
            row[f"memory of a {role} node, MiB"] = max(used_mib(cluster.read(node, "/proc/meminfo")) for node in nodes.of_role(role))
        row["`-H … status`, s"] = statistics.median(seconds(lambda: cluster.demo("client", "status", code=None)) for _ in range(samples))
        new = 3000 + count  # no directory has this name yet
        row["`apply` of one more site, s"] = statistics.median(
            seconds(lambda: cluster.apply(cluster.cluster_file() + nodes.recipe.small_sites(new, new + more + 1))) for more in range(samples))
    with busy_sites(cluster):
        row["power cut of the web node, s"] = power_cut(cluster, "web1", "/", 2)
        row["power cut of the file server, s"] = power_cut(cluster, "data1", f"/missing-{count}", 120, 404)
    return row


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--sizes", type=int, nargs="+", default=[10, 100, 1000], metavar="N", help="sites (10 100 1000)")
    parser.add_argument("--count", type=int, default=3, choices=range(1, len(BUSY) - 1), metavar="N", help="samples of the slow steps (3)")
    options = parser.parse_args()
    if (sizes := sorted(options.sizes))[0] < len(BUSY):
        parser.error(f"--sizes: found {sizes[0]}, expected {len(BUSY)} or more")
    cluster = nodes.Cluster(tempfile.mkdtemp(prefix="bench-sites-"))
    columns: list[dict[str, float]] = []
    try:
        cluster.up_with("wordpress", "--sites", str(sizes[0]))
        for count in sizes:
            if columns:
                cluster.boot_with_sites(count)
                cluster.wait_seeds(count)
            cluster.boot_with_sites(count)
            columns.append(measure(cluster, count, options.count))
            print(count, columns[-1], flush=True)
            if len(sizes) == 1:
                break
            # So that the next boot has nothing to resynchronise.
            cluster.demo("kill", "data1", code=None)
            cluster.demo("start", "data1")
            cluster.wait_ready(["data1"], 600)
        else:
            cluster.boot_with_sites(sizes[0])
            print(f"after {sizes[-1] - sizes[0]} sites were removed:", boot_times(cluster))
    finally:
        cluster.reset()
        shutil.rmtree(cluster.directory, ignore_errors=True)
    print_table(["sites", *map(str, sizes), "ratio"],
                {name: [*(f"{column[name]:.1f}" for column in columns), f"{columns[-1][name] / columns[0][name]:.2f}"] for name in columns[0]})


if __name__ == "__main__":
    main()
