"""The first page of a resting and of a sleeping WordPress, beside its next ones: ./build.sh bench waking"""

import collections
import re
import statistics
import time
from collections.abc import Callable, Sequence

from default_cluster import BLOG, PATIENCE_S, new_parser, print_table, running  # it sets the path of the others

import nodes

PHP = nodes.of_role("php")


def nfs_requests(cluster: nodes.Cluster, site: str = BLOG, names: Sequence[str] = PHP) -> collections.Counter[str]:
    found: collections.Counter[str] = collections.Counter()
    for node in names:
        counts = cluster.read(node, "/proc/1/mountstats").partition(f"mounted on /srv/{site} ")[2].partition("\ndevice ")[0]
        found.update({name: int(count) for name, count in re.findall(r"(?m)^\s+([A-Z_]+): (\d+)", counts)})
    return found


def page(cluster: nodes.Cluster) -> dict[str, float]:
    before, begun = nfs_requests(cluster), time.monotonic()
    assert "Hello world!" in cluster.get("/", f"127.0.0.1:{cluster.port}")[1]
    seconds, requests = time.monotonic() - begun, nfs_requests(cluster) - before
    return {"seconds": seconds, "NFS requests": requests.total(), **{name: count for name, count in requests.most_common() if count > 9}}


def homes(cluster: nodes.Cluster) -> list[str]:
    time.sleep(2)  # each question is work for an emulated node
    return [node for node in PHP if f"/srv/{BLOG}" in cluster.mounts(node)]


def memory_mib(cluster: nodes.Cluster) -> float:
    """Of its processes on the php nodes, compressed or not. Without cached files."""
    texts = (cluster.read(node, f"/sys/fs/cgroup/supervisor/slice={BLOG}/memory.stat") for node in homes(cluster))
    return sum(int(count) for text in texts for count in re.findall(r"(?m)^(?:anon|shmem|kernel) (\d+)", text)) / (1 << 20)


def is_awake(cluster: nodes.Cluster) -> bool:
    return any(not cluster.service(node, "wake")["why"].startswith("awake: 0") for node in homes(cluster))


def pages_after(cluster: nodes.Cluster, count: int, is_idle: Callable[[], bool]) -> list[tuple[dict[str, float], ...]]:
    """The first and the third page of each round."""
    rounds = []
    for _ in range(1 + count):  # the emulator translates php-fpm in the first
        nodes.wait_for("the site's idle time", is_idle, PATIENCE_S)
        before = {"MiB before": memory_mib(cluster)}
        first, _, third = (page(cluster) for _ in range(3))
        rounds.append((first | before, third | {"MiB before": memory_mib(cluster)}))
    return list(zip(*rounds[1:]))


def measure(cluster: nodes.Cluster, count: int) -> None:
    cluster.apply(re.sub("(cron|warm-up) = .*\n", "", cluster.cluster_file()).replace("idle-stop = never", "idle-stop = 20s"))
    asleep, _ = pages_after(cluster, count, lambda: not is_awake(cluster))
    for node in PHP:
        cluster.do(node, "stop", "swap")
    try:
        page(cluster)
        resting, warm = pages_after(cluster, count, lambda: not homes(cluster))
    finally:
        for node in PHP:
            cluster.do(node, "start", "swap")
    print_table(["", "resting", "asleep", "third page"],
                {name: [f"{statistics.median(one.get(name, 0) for one in pages):.1f}" for pages in (resting, asleep, warm)] for name in resting[-1]})


if __name__ == "__main__":
    parser = new_parser(__doc__)
    parser.add_argument("--count", type=int, default=3, metavar="N", help="rounds (3)")
    options = parser.parse_args()
    with running(options.state) as demo:
        measure(demo, options.count)
