"""Which images `cluster upgrade` boots. One kernel patch that no longer fitted kept the security updates from all nodes."""

import collections
import pathlib

import pytest

from installation_plan import client, refusal  # noqa: F401

Node = collections.namedtuple("Node", "name role")
NODES = [Node(f"{role}{number}", role) for role in ("web", "php", "data") for number in (1, 2)]
RUNNING = "6.12.99+deb13-amd64"


def facts(data_release="1.12.0", **more):
    releases = {"web": "1.12.0", "php": "1.12.0", "data": data_release}
    return {node: {"permanent": "a", "slots": {"a": f"{node.role} old {releases[node.role]}"}, **more} for node in NODES}


def built(client, roles=("web", "php", "data"), release="1.12.0", **of_data):
    return {role: client.images.Image(pathlib.Path(role), f"{role} new {release}", [], 0, 0, "", {}, **of_data if role == "data" else {})
            for role in roles}


def upgraded(target):
    return {name[:-1] for name, image in target.items() if " new " in image}


@pytest.mark.parametrize("kernel, unfit, running, downgrade", [
    (RUNNING, "6.12.101-1", {"kernel": RUNNING}, False),
    ("6.12.100+deb13-amd64", "6.12.101-1", {"kernel": RUNNING}, False),
    ("6.12.99+deb13.1-amd64", "6.12.101-1", {"kernel": RUNNING}, False),
    ("6.12.98+deb13-amd64", "6.12.101-1", {"kernel": RUNNING}, True),
    ("6.12.98+deb13-amd64", "", {"kernel": RUNNING}, False),
])
def test_the_data_nodes_get_an_image_with_an_older_kernel_unless_theirs_is_newer(client, kernel, unfit, running, downgrade):
    target, kept = client.upgrade.targets(facts(**running), built(client, kernel=kernel, unfit_kernel=unfit))
    assert upgraded(target) == ({"web", "php"} if downgrade else {"web", "php", "data"})
    assert ("older than theirs" in kept) == bool(kept) == downgrade


def test_the_other_nodes_go_on_without_a_data_image_but_only_by_one_release(client):
    others = built(client, ("web", "php"), "1.13.0")
    target, kept = client.upgrade.targets(facts(), others)
    assert upgraded(target) == {"web", "php"} and "cannot be built" in kept
    assert "two releases behind" in refusal(client, client.upgrade.targets, facts("1.11.0"), others)
    assert upgraded(client.upgrade.targets(facts("1.11.0"), built(client, ("web", "php")))[0]) == {"web", "php"}


@pytest.mark.parametrize("release", ["1.2.0", "1.10.2", "1.11.0"])
def test_a_node_before_1_12_0_is_refused(client, release):
    for running in "ab":
        old = {"running": running, "permanent": "a", "slots": {"a": f"web old {release}", "b": "web new 1.12.0"}}
        assert f"web1 has the release {release}: upgrade to 1.12.0 first" in refusal(client, client.upgrade.require_recent, NODES[0], old)
    client.upgrade.require_recent(NODES[0], old | {"permanent": "b"})
    assert not any(client.upgrade.is_too_old(image) for image in ("web new 1.13.0", "web new 1.100.0", "web new 2.0.0", ""))


def test_a_stale_override_is_told_from_other_alarms(client):
    services = [{"alarm": "summary", "alarms": [{"kind": kind, "site": "", "text": f"of {kind}"}]} for kind in ("settings", "override")]
    assert [client.upgrade.stale_override(some) for some in (services[:1], services)] == ["", "of override"]


def test_the_data_image_is_built_last(client, monkeypatch, tmp_path):
    """Both builds fail before they fetch anything."""
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    with pytest.raises(client.images.NotBuilt) as caught:
        client.images.build("hosting", {"data": ["--with=nothing"], "web": ["--with=nothing"]})
    assert (caught.value.role, caught.value.others) == ("web", {})
