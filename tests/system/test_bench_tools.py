"""The benches' arithmetic: the manual's figures are as good as it is."""

import pathlib
import sys

import pytest

from supervised import SANITIZED

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "bench"))
import pages  # noqa: E402

pytestmark = pytest.mark.skipif(SANITIZED, reason="no part of the program; once is enough")


@pytest.mark.parametrize("count, told", [
    (1, "1.00 (1.00 to 1.00)"), (6, "3.50 (1.00 to 6.00)"), (9, "5.00 (2.00 to 8.00)"), (20, "10.50 (6.00 to 15.00)"),
    (40, "20.50 (14.00 to 27.00)")])
def test_the_range_of_a_median_has_the_ranks_of_the_sign_test(count, told):
    """Each value is its own rank."""
    assert pages.median_and_range(range(count, 0, -1)) == told
