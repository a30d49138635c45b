"""tests/shards.py, and the option --shard of tests/run.sh."""

import json
import os
import subprocess

import pytest

import shards
from supervised import TOP

LINES = [*(f"scenarios 0 tests/vm/test_{name}.py" for name in "abcd"), *(f"cluster 0 tests/vm/test_{name}.py" for name in "xyz"),
         "processes 5 tests/system/test_p.py", "asan 4 tests/system/test_p.py", "unit 1 all"]


@pytest.mark.parametrize("count", [1, 2, 3, 20])
def test_each_file_is_in_one_part_whatever_the_order_and_the_cluster_stays_whole(count):
    parts = shards.divide(LINES, {}, count)
    assert sorted(sum(parts, [])) == sorted(" ".join(line.split()[::2]) for line in LINES)
    assert parts == shards.divide(reversed(LINES), {}, count)
    assert sum(any(line.startswith("cluster") for line in part) for part in parts) == 1


def test_the_parts_follow_the_seconds_and_the_workers():
    seconds = {("scenarios", "test_c"): 5000, ("processes", "test_p"): 6000}
    assert shards.divide(LINES, seconds, 2)[0] == ["scenarios tests/vm/test_c.py"]


def test_the_table_takes_green_results_keeps_others_and_forgets_removed_files(tmp_path):
    for folder in ("tests/vm", "test-results/scenarios"):
        (tmp_path / folder).mkdir(parents=True)
    for name, state in {"a": "green", "b": "red", "c": "skipped"}.items():
        (tmp_path / f"tests/vm/test_{name}.py").touch()
        (tmp_path / f"test-results/scenarios/test_{name}.json").write_text(json.dumps({"state": state, "seconds": 7}))
    table = tmp_path / "tests/seconds"
    table.write_text("scenarios test_a 1\nscenarios test_b 2\nscenarios test_gone 3\nunit all 4\n")
    subprocess.run([shards.__file__, "write"], env={**os.environ, "TOP": str(tmp_path), "BUILD": str(tmp_path)}, check=True)
    assert shards.parse(table.read_text()) == {("scenarios", "test_a"): 7, ("scenarios", "test_b"): 2, ("unit", "all"): 4}


def status(build, *words):
    return subprocess.run([f"{TOP}/tests/run.sh", "status", "unit", "sim", "model", *words], env={**os.environ, "TOP": TOP, "BUILD": str(build)},
                          capture_output=True, text=True, check=False)


def test_each_stage_is_in_one_shard(tmp_path):
    first, second = ([line.split()[0] for line in status(tmp_path, "--shard", shard).stdout.splitlines() if line.endswith("1 stale")]
                     for shard in ("1/2", "2/2"))
    assert first and second and sorted(first + second) == ["model", "sim", "unit"]


@pytest.mark.parametrize("shard", ["0/2", "3/2", "1", "1/0", "a/b", ""])
def test_a_wrong_shard_is_refused(tmp_path, shard):
    done = status(tmp_path, "--shard", shard)
    assert done.returncode != 0 and "expected K/N" in done.stderr
