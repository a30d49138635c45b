"""Several tests are run at a time: those of the large files first, so that in the end nobody waits for one alone. What is made once for
a file is made in one worker, which runs all tests of that file.
"""

import os
import re
import sys
import zlib

import pytest

import unpacked
from supervised import SANITIZED, TOP

HELPERS = os.path.join(TOP, "tests", "helpers")
sys.path.append(HELPERS)
pytest.register_assert_rewrite(*(name.removesuffix(".py") for name in os.listdir(HELPERS)))

SHARES_A_FIXTURE = r'from (backup_cluster|dump_server) import|scope="module"|@both_ways|from (web|shell)_site import .*\bsite\b'


@pytest.fixture(params=[os.geteuid() == 0] if SANITIZED else [False, True], ids=lambda inside: "namespace" if inside else "process")
def namespace(request):
    """Whether the supervisor is process 1 of a PID namespace, or an ordinary process. The sanitized program is slow: it is one of them."""
    return request.param


@pytest.fixture(scope="module")
def image_programs():
    with unpacked.mounted():
        yield


def pytest_configure(config):
    config.addinivalue_line("markers", "timed(why): it depends on the host's speed, or waits for minutes; only ./build.sh test all runs it")


@pytest.hookimpl(tryfirst=True)  # xdist reads the groups in the same hook
def pytest_collection_modifyitems(items):
    together = {path for path in {item.path for item in items} if re.search(SHARES_A_FIXTURE, path.read_text(encoding="utf-8"))}
    for item in items:
        if item.path in together:
            item.add_marker(pytest.mark.xdist_group(item.path.name))
    if os.environ.get("HALF"):  # by their names, so that it is the same half each time
        items[:] = [item for item in items if item.path in together or zlib.crc32(item.nodeid.encode()) % 2]
    items.sort(key=lambda item: (item.path not in together, -item.path.stat().st_size))
