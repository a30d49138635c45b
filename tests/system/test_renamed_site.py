"""A customer changes the domain, and the operator renames the section: the site was empty, without a warning."""

import pytest

from settings_cluster import sites  # noqa: F401

pytestmark = pytest.mark.timed("real leases")


def test_apply_warns_before_it_asks(sites):  # noqa: F811
    sites.wait_sites("a.example")
    sites.shares["b.example"] = 1002
    assert "warning" not in sites.nodes["data1"].ctl("apply", sites.write()).stderr
    sites.shares["renamed.example"] = sites.shares.pop("a.example")
    said = sites.nodes["data1"].ctl("apply", sites.write()).stderr
    assert "a.example is removed. Its files stay on the disks" in said and "not applied" in said, said
    assert "a new site starts empty" in said and "keep its section and add `names = renamed.example`" in said, said
