"""NFS clients take a file's ctime for its version. Two changes within one tick of the clock had the same, so a client that had looked between
them never saw the second."""

import re

import pytest

from small_vm import make_parts, story, with_stock_module


@pytest.mark.parametrize("stock", [False, pytest.param(True, marks=with_stock_module)])
def test_each_change_has_a_later_ctime(tmp_path, stock):
    told = story(make_parts(tmp_path, "versions.c"), tmp_path, stock, "")
    assert (int(re.findall(r"REPEATS (\d+)", told)[0]) > 0) == stock
