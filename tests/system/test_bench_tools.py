"""The parts of the benchmarks that need no VM."""

import pathlib
import struct
import subprocess
import sys

import pytest

from supervised import SANITIZED

BENCH = pathlib.Path(__file__).resolve().parents[2] / "bench"
sys.path.append(str(BENCH))
import locks  # noqa: E402
import pages  # noqa: E402

pytestmark = pytest.mark.skipif(SANITIZED, reason="no part of the program; once is enough")


@pytest.mark.parametrize("name", sorted(path.stem for path in BENCH.glob("*.py") if "__main__" in path.read_text()))
def test_a_benchmark_finds_its_modules(name):
    """They come from several folders, in which some names occur twice."""
    subprocess.run([sys.executable, "-EBc", f"import {name}"], cwd=BENCH, check=True)


@pytest.mark.parametrize("count, told", [
    (1, "1.00 (1.00 to 1.00)"), (6, "3.50 (1.00 to 6.00)"), (9, "5.00 (2.00 to 8.00)"), (20, "10.50 (6.00 to 15.00)"),
    (40, "20.50 (14.00 to 27.00)")])
def test_the_range_of_a_median_has_the_ranks_of_the_sign_test(count, told):
    """Each value is its own rank."""
    assert pages.median_and_range(range(count, 0, -1)) == told


def dlm_message(kind, version=0x30002):
    return struct.pack("<IIIHBxI68x", version, 7, 1, 88, 1, kind)


def captured(sequence, data, port=locks.DLM_PORT):
    frame = struct.pack("!12xHBxH5xB10xHHI4xB7x", 0x800, 0x45, 40 + len(data), 6, 40000, port, sequence, 0x50) + data
    frame = frame.ljust(60, b"\0")
    return struct.pack("=8xII", len(frame), len(frame)) + frame


def test_each_message_of_the_dlm_counts_once_however_tcp_has_sent_it():
    sent = dlm_message(11) + dlm_message(1) + dlm_message(11)
    packets = [captured(0, sent[:90]), captured(92, sent[92:]), captured(90, sent[90:92]), captured(92, sent[92:]), captured(0, sent, port=2049)]
    assert locks.message_types(bytes(24) + b"".join(packets)) == {11: 2, 1: 1}


def test_another_version_of_the_dlm_is_an_error_and_not_a_row_of_zeros():
    with pytest.raises(ValueError, match="start with 03000300"):
        locks.message_types(bytes(24) + captured(0, dlm_message(11, version=0x30003)))
