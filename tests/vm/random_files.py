#!/usr/bin/python3
"""Random file operations on one small VM, through NFS and on the data node itself.

    random_files.py [--seed N] [--runs N] [--rounds N] [--operations N] [--verbose] [--directory DIR]

Each run has the next seed and a new disk. A seed repeats the operations, but not how the five processes interleave.
"""

import argparse
import collections
import dataclasses
import pathlib
import random
import re
import subprocess
import sys

import disks
import kernel_faults
from lone import MUSL_GCC, headers
from nodes import BUILD

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "helpers"))
import small_vm  # noqa: E402

TOP = small_vm.TOP
HERE = TOP / "tests/vm"
DISK_MIB = 128  # the product gives such a disk journals of 8 MiB, and each node a window of 2 MiB
SECONDS_PER_OPERATION = 5  # only a hang takes so long
QUOTA_FILE_SIZE = "[INODE_SPARSE_SIZE] Inode 12 "  # the kernel reserves blocks past the end of the quota file
# OCFS2 also logs right results: EFBIG, ENOSPC, ENOTEMPTY, EOPNOTSUPP, EDQUOT, and in races ENOENT, EEXIST and ESTALE.
FILESYSTEM_ERROR = re.compile(r"(?m)(?:OCFS2: ERROR|\w+:\d+ ERROR: (?!.* = -(?:2|17|27|28|39|95|116|122)$)"
                              r"|JBD2: (?!Ignoring recovery)|Quota error).*$")


def compile_program(program: pathlib.Path, *sources: pathlib.Path) -> pathlib.Path:
    subprocess.run([*MUSL_GCC, "-static", "-O1", "-Wall", "-Wextra", "-Werror", "-D_GNU_SOURCE=", "-I", TOP, "-isystem", headers(program.parent),
                    "-o", program, *sources], check=True)
    return program


def generator(directory: pathlib.Path) -> pathlib.Path:
    return compile_program(directory / "random-files", *sorted(HERE.glob("random-files/*.c")))


def product_settings() -> tuple[str, str]:
    """The features that `@ocfs2` gives to mkfs, and its mount options."""
    source = re.sub(r'"\s+"', "", "".join((TOP / "services/storage/ocfs2" / name).read_text() for name in ("format.c", "ocfs2.c")))
    features, options = re.search(r'"(--fs-features=[^"]+)"', source), re.search(r'CLUSTER_STACK ",([^"]*localalloc[^"]*)"', source)
    assert features and options, "the source has them in another form"
    return features[1], "cluster_stack=pcmk," + options[1] % 2


@dataclasses.dataclass
class Result:
    console: str
    faults: list[str]
    counts: collections.Counter[str]  # of the operations that had an effect, and of the refusals


class Machine:
    def __init__(self, directory: pathlib.Path) -> None:
        self.directory, self.disk = directory, directory / "disk"
        subprocess.run([TOP / "image/bake.sh", "--profile=data", "--out", directory / "data", "--compress=none"], check=True, capture_output=True)
        self.tools = disks.Tools(directory / "data/initrd", directory / "root")
        init = compile_program(directory / "init", HERE / "random_files_init.c", TOP / "services/storage/quota/recount_walk.c",
                               TOP / "src/site/quarantine.c", *(TOP / f"src/base/{name}.c" for name in ("descriptor", "log", "tree")))
        self.parts = directory, small_vm.unpacked_kernel(str(directory / "data/vmlinuz"), str(directory)), init
        self.features, options = product_settings()
        small_vm.initrd(self.parts, directory / "initrd", False, ["ocfs2_stack_user"],
                        {"/random-files": generator(directory).read_bytes(), "/options": options.encode()})

    def format(self) -> None:
        with open(self.disk, "wb") as file:
            file.truncate(DISK_MIB << 20)
        done = self.tools.run("mkfs.ocfs2", "-F", "-b", "4K", "-C", "4K", "-N", "2", "-J", "size=8M", "-T", "mail", self.features,
                              "--cluster-stack=pcmk", "--cluster-name=test", self.disk)
        assert done.returncode == 0, done.stdout + done.stderr

    def check(self) -> list[str]:
        done = self.tools.run("fsck.ocfs2", "-fn", self.disk)
        found = [line for line in re.findall(r"(?m)^\[[A-Z_]+\].*", done.stdout) if not line.startswith(QUOTA_FILE_SIZE)]
        return found + [f"fsck.ocfs2 ends with {done.returncode}: {done.stderr[-300:]}"] * (done.returncode != 0)

    def run(self, seed: int, rounds: int, operations: int, verbose: bool = False) -> Result:
        """Rounds take turns: without a limit, at the quota of bytes, on a full disk, at the quota of files."""
        self.format()
        machine = small_vm.boot(self.parts, self.directory / "initrd", self.disk, f"{seed} {rounds} {operations}" + " verbose" * verbose,
                                "loglevel=5 mitigations=off preempt=full panic_on_warn=1 oops=panic hung_task_panic=1", ["-m", "512"])
        console = small_vm.lines_until(machine, "ENDED\n", 600 + rounds * operations * SECONDS_PER_OPERATION)
        faults = re.findall(r"(?m)^FAULT.*", console) + sorted(set(FILESYSTEM_ERROR.findall(console)))[:10]
        faults += [fault.report for fault in kernel_faults.faults_in(console) if fault.kind != "stall"]  # a busy host causes stalls
        faults += self.check() if "ENDED\n" in console else ["the run has not ended:\n" + re.sub(r"(?m)^done .*\n", "", console)[-4000:]]
        counts: collections.Counter[str] = collections.Counter()
        for line in re.findall(r"(?m)^done .*", console):
            counts.update({name: int(number) for name, number in re.findall(r"([a-z-]+)=(\d+)", line)})
        return Result(console, faults, counts)


def main() -> int:
    parser = argparse.ArgumentParser(usage=(__doc__ or "").split("\n\n")[1].strip())
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1, 1000000))
    parser.add_argument("--runs", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=40)
    parser.add_argument("--operations", type=int, default=100, help="of each process in each round")
    parser.add_argument("--verbose", action="store_true", help="print each operation on the console")
    parser.add_argument("--directory", type=pathlib.Path, default=pathlib.Path(BUILD, "random-files"), help="keeps the consoles and the last disk")
    options = parser.parse_args()
    options.directory.mkdir(parents=True, exist_ok=True)
    machine = Machine(options.directory.resolve())
    for seed in range(options.seed, options.seed + options.runs):
        result = machine.run(seed, options.rounds, options.operations, options.verbose)
        (options.directory / f"{seed}.console").write_text(result.console)
        print(f"seed {seed}: {result.counts['operations']} operations", *result.faults, sep="\n", flush=True)
        if result.faults:
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
