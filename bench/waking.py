"""The first page of a resting WordPress, beside its next ones: ./build.sh bench waking"""

import collections
import re
import statistics
import time

from default_cluster import BLOG, PATIENCE_S, new_parser, print_table, running  # it sets the path of the others

import nodes

PHP = nodes.of_role("php")


def nfs_requests(cluster: nodes.Cluster) -> collections.Counter[str]:
    found: collections.Counter[str] = collections.Counter()
    for node in PHP:
        counts = cluster.read(node, "/proc/1/mountstats").partition(f"mounted on /srv/{BLOG} ")[2].partition("\ndevice ")[0]
        found.update({name: int(count) for name, count in re.findall(r"(?m)^\s+([A-Z_]+): (\d+)", counts)})
    return found


def page(cluster: nodes.Cluster) -> dict[str, float]:
    before, begun = nfs_requests(cluster), time.monotonic()
    assert "Hello world!" in cluster.get("/", f"127.0.0.1:{cluster.port}")[1]
    seconds, requests = time.monotonic() - begun, nfs_requests(cluster) - before
    return {"seconds": seconds, "NFS requests": requests.total(), **{name: count for name, count in requests.most_common() if count > 9}}


def rests(cluster: nodes.Cluster) -> bool:
    time.sleep(2)  # each question is work for an emulated node
    return not any(f"/srv/{BLOG}" in cluster.mounts(node) for node in PHP)


def measure(cluster: nodes.Cluster, count: int) -> None:
    cluster.apply(re.sub("(cron|warm-up) = .*\n", "", cluster.cluster_file()).replace("idle-stop = never", "idle-stop = 10s"))
    rounds = []
    for _ in range(1 + count):  # the emulator translates php-fpm in the first
        nodes.wait_for("the site rests", lambda: rests(cluster), PATIENCE_S)
        rounds.append([page(cluster) for _ in range(3)][::2])
    print_table(["", "first page", "third page"], {name: [f"{statistics.median(one.get(name, 0) for one in pages):.1f}" for pages in zip(*rounds[1:])]
                                                   for name in rounds[-1][0]})


if __name__ == "__main__":
    parser = new_parser(__doc__)
    parser.add_argument("--count", type=int, default=3, metavar="N", help="rounds (3)")
    options = parser.parse_args()
    with running(options.state) as demo:
        measure(demo, options.count)
