"""What the quota or a full disk refuses must leave no trace. Each of these did, with the stock module."""

import re

import pytest

from small_vm import make_parts, story, with_stock_module

pytestmark = pytest.mark.parametrize("stock", [False, pytest.param(True, marks=with_stock_module)])


@pytest.fixture(scope="module")
def parts(tmp_path_factory):
    return make_parts(tmp_path_factory.mktemp("refusals"), "refusals.c")


def test_a_refused_symbolic_link_keeps_the_file_count(parts, tmp_path, stock):
    """The user has one file. Each refusal made room for one more."""
    assert f"symlink 4096 {0 if stock else 1}\n" in story(parts, tmp_path, stock, "symlink")


def test_a_refused_direct_write_does_not_pin_its_file(parts, tmp_path, stock):
    """The file is deleted afterwards."""
    assert ("direct 4096 1\n" if stock else "direct 0 0\n") in story(parts, tmp_path, stock, "direct")


def test_a_refused_direct_write_leaves_no_data_past_the_end(parts, tmp_path, stock):
    """They appeared when the file was extended."""
    assert f"tail {ord('x') if stock else 0}\n" in story(parts, tmp_path, stock, "direct")


def test_a_directory_that_cannot_grow_on_a_full_disk_is_not_charged(parts, tmp_path, stock):
    """Each attempt added to the usage. Only the directory `first` has clusters."""
    first, usage = map(int, re.findall(r"(?m)^(?:first|directory) (\d+)", story(parts, tmp_path, stock, "directory")))
    assert (usage > first) == stock and usage >= first
