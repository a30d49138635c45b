#!/usr/bin/python3
"""Static analysis of the program by clang-tidy (.clang-tidy has the list) and gcc -fanalyzer.

    tests/analyze.py [FILE.c...]      all of the program's, or these

What they find and tests/analyze.known does not explain fails; so does an explanation of what is not found any more, if all
files were looked at. A quarter of an hour on two processors: ./build.sh test analyze, not part of the other tests.
"""

import concurrent.futures
import glob
import os
import re
import subprocess
import sys

TOP = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
KNOWN = os.path.join(TOP, "tests/analyze.known")
# The demo's switch needs libslirp.
SLIRP = subprocess.run(["pkg-config", "--cflags", "slirp"], capture_output=True, text=True, check=False).stdout.split()
FLAGS = ["-std=gnu23", "-D_GNU_SOURCE", "-I.", *SLIRP]
# It takes each dup2() and each descriptor that lasts until the process ends for a leak.
ANALYZER = ["-fanalyzer", "-Wno-analyzer-fd-leak", "-Wno-analyzer-fd-use-without-check"]
TOOLS = {
    "clang-tidy": lambda file: ["clang-tidy-22", "--quiet", file, "--", *FLAGS],
    "gcc": lambda file: ["gcc", *FLAGS, "-O1", *ANALYZER, "-c", "-o", "/dev/null", file],
}
FINDING = re.compile(r"^([^\s:]+):(\d+):\d+: (?:fatal )?(?:warning|error): (.*) \[([^],]+)[^]]*\]$")


def run(tool, file):
    """[(tool, file, check, the tool's line)]; of a file that it could not read: that."""
    done = subprocess.run(TOOLS[tool](file), cwd=TOP, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    found = []
    for line in (done.stdout + done.stderr).splitlines():
        match = FINDING.match(line)
        if match:
            path = os.path.relpath(os.path.join(TOP, match[1]), TOP)
            found.append((tool, path, match[4], f"{path}:{match[2]}: {match[3]} [{tool}: {match[4]}]"))
    if done.returncode != 0 and not found:
        found.append((tool, file, "failed", f"{file}: {tool} failed: {done.stderr.strip()[-500:]}"))
    return found


def known():
    """{(tool, file, check)} of the lines "TOOL FILE CHECK: why it is none"."""
    lines = set()
    with open(KNOWN, encoding="utf-8") as file:
        for line in file:
            if line.strip() and not line.startswith("#"):
                head, _, why = line.partition(": ")
                if len(head.split()) != 3 or not why.strip():
                    sys.exit(f"{KNOWN}: expected \"TOOL FILE CHECK: why\", found: {line.strip()}")
                lines.add(tuple(head.split()))
    return lines


def main():
    os.chdir(TOP)
    sources = ("src/*.c", "src/*/*.c", "services/*/*/*.c", "services/*/*/*/*.c", "image/demo/switch/*.c")
    files = sys.argv[1:] or ["supervisor.c", *sorted(file for pattern in sources for file in glob.glob(pattern))]
    explained, found = known(), []
    with concurrent.futures.ThreadPoolExecutor(int(os.environ.get("JOBS", os.cpu_count() or 1))) as pool:
        for result in pool.map(lambda pair: run(*pair), [(tool, file) for file in files for tool in TOOLS]):
            found += result
    new = sorted({line for tool, file, check, line in found if (tool, file, check) not in explained})
    stale = sorted(explained - {one[:3] for one in found}) if not sys.argv[1:] else []
    print("\n".join(new + [f"{KNOWN}: nothing is found of: {' '.join(one)}" for one in stale]))
    print(f"{len(files)} files, {len(TOOLS)} tools: {len(new)} new findings, {len(stale)} explanations without one, "
          f"{len(explained) - len(stale)} explained")
    return 1 if new or stale else 0


if __name__ == "__main__":
    sys.exit(main())
