"""The cases of failover.py on two clusters that take turns. ./build.sh bench beside --commit COMMIT | --plain

A shared host's speed changes within minutes, so two runs cannot be compared. Here each fault follows the same fault in the other cluster.
QEMU stops the waiting cluster, and its clocks.
"""

import argparse
import contextlib
import functools
import os
import statistics
import sys
from typing import Any

import failover
import nodes

sys.path.insert(0, os.path.join(nodes.TOP, "tests", "chaos"))
import upgrade  # type: ignore[import]  # noqa: E402


def tell_qemu(bench: Any, command: str) -> None:
    nodes.at_once(*(functools.partial(machine.qmp, command) for machine in bench.machines.values()))


def new_bench(kind: Any, name: str, given: argparse.Namespace, plain: bool) -> Any:
    directory = os.path.join(nodes.BUILD, "bench-beside", name)
    os.makedirs(directory, exist_ok=True)
    options = argparse.Namespace(directory=directory, plain=plain, timeline=given.timeline, packets=False, every=given.every)
    return kind(options, failover.Results(os.path.join(directory, "results.json"), resume=False))


def table(base: Any, other: Any) -> str:
    lines = ["| case | pairs | base: median / worst | failed | compared: median / worst | failed | ratio of a pair: median, range |",
             "|---" * 7 + "|"]
    for what in dict.fromkeys(run["what"] for run in other.results.runs):
        sides = [[run for run in bench.results.runs if run["what"] == what] for bench in (base, other)]
        if ratios := [b["gap"] / a["gap"] for a, b in zip(*sides)]:
            cells = [f"{statistics.median(run['gap'] for run in runs):.2f} / {max(run['gap'] for run in runs):.2f} | "
                     f"{sum(run['under_way'] + run['failed'] for run in runs)}" for runs in sides]
            lines.append(f"| {what} | {len(ratios)} | {' | '.join(cells)} | "
                         f"{statistics.median(ratios):.2f}, {min(ratios):.2f} to {max(ratios):.2f} |")
    return "\n".join(lines)


def take_turns(benches: list[Any], cases: list[str], count: int) -> None:
    with contextlib.ExitStack() as stack:
        for bench in benches:
            stack.callback(bench.cluster.reset)
            stack.callback(tell_qemu, bench, "cont")
            bench.boot()
            tell_qemu(bench, "stop")
        for number in range(count):
            for case in cases:
                for bench in benches[::-1] if number % 2 else benches:
                    print(os.path.basename(bench.options.directory), flush=True)
                    tell_qemu(bench, "cont")
                    bench.CASES[case](bench, case)
                    bench.wait_whole()
                    tell_qemu(bench, "stop")


def main() -> None:
    parser = argparse.ArgumentParser(prog="build.sh bench beside", description="Failover of two clusters that take turns.")
    what = parser.add_mutually_exclusive_group(required=True)
    what.add_argument("--commit", help="compare plain clusters of this checkout and of that commit")
    what.add_argument("--plain", action="store_true", help="compare the settings of `cluster create` with those of a plain cluster")
    parser.add_argument("--count", type=int, default=10, metavar="N", help="pairs of each case (10)")
    parser.add_argument("--case", default="page,web,web-moved,php,data,data-moved", metavar="CASE,…", help="of `bench failover`")
    parser.add_argument("--every", type=float, default=0.05, metavar="SECONDS", help="between two requests (0.05)")
    parser.add_argument("--timeline", action="store_true", help="print the nodes' logs around each fault")
    options = parser.parse_args()
    cases, kinds = options.case.split(","), [failover.Bench, failover.Database]
    if not (kind := next((kind for kind in kinds if set(cases) <= set(kind.CASES)), None)):
        parser.error(f"--case: found {options.case}, expected some of " + " or of ".join(",".join(kind.CASES) for kind in kinds))
    base, other = new_bench(kind, "base", options, plain=True), new_bench(kind, "compared", options, plain=not options.plain)
    if options.commit:
        if not (commit := upgrade.commit_of(options.commit)):
            parser.error(f"--commit: found {options.commit}, expected a commit, a tag or a branch of this checkout")
        base.cluster = upgrade.Cluster(base.options.directory, commit)
    try:
        take_turns([base, other], cases, options.count)
    finally:
        print(table(base, other))


if __name__ == "__main__":
    main()
