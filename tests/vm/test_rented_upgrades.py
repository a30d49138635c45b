"""A rented cluster is upgraded under load. The tests are one story, in order."""

import shutil
import subprocess

import pytest

import rented_copy
from cloud import stock_debian
from rented import MACHINES


@pytest.fixture(scope="module")
def hosting(tmp_path_factory):
    with rented_copy.running(tmp_path_factory.mktemp("upgrades")) as story:
        yield story


def test_an_upgrade_fails_no_request(hosting):
    cloud, upgrade = hosting.cloud, ("cluster", "upgrade", "--pause=5", "--yes")
    lock = [cloud.program, "-H", "hosting", "--node", "data2", "machine", "lock"]
    with subprocess.Popen(lock, env=cloud.environment, stdout=subprocess.PIPE) as other:
        assert other.stdout.readline() == b"locked\n"
        said = hosting.do(*upgrade, "--images", "images", code=1).stderr
        other.terminate()
    assert "data2: another upgrade is running" in said
    cloud.environment["RELEASE"] = "next"
    with hosting.no_request_fails():
        print(hosting.do(*upgrade).stderr)
    assert "--with=restic" in hosting.facts("data1")["image_options"] and hosting.facts("data1")["kernel"].endswith("-amd64")
    assert {(facts["running"], facts["permanent"]) for facts in map(hosting.facts, MACHINES)} == {("b", "b")}


def test_a_new_laptop_undoes_the_upgrade(hosting):
    shutil.rmtree(hosting.cloud.folder / "supervisor")
    hosting.cloud.use_key("hosting", stock_debian() / "key")
    hosting.do("cluster", "connect", hosting.servers["web1"].address, "--yes")
    with hosting.no_request_fails():
        hosting.do("cluster", "upgrade", "--back", "--pause=5", "--yes")
    assert {(facts["running"], facts["permanent"]) for facts in map(hosting.facts, MACHINES)} == {("a", "a")}
    assert "have these images already" in hosting.do("cluster", "upgrade", "--back", "--yes").stdout


def test_an_upgrade_to_a_broken_image_falls_back_and_stops(hosting):
    cloud = hosting.cloud
    (cloud.folder / "empty").touch()
    cloud.bake("broken/web", "web", "--add", "empty:/usr/sbin/lighttpd")
    for role in ("data", "php"):
        (cloud.folder / "broken" / role).symlink_to(f"../next/{role}")
    with hosting.no_request_fails():
        said = hosting.do("cluster", "upgrade", "--images", "broken", "--pause=5", "--timeout=60", "--yes", code=1).stderr
    print(said)
    assert "web1 has fallen back" in said and "web2: writing" not in said
    hosting.wait_whole()
