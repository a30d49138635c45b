"""`status` and `site list` of two clusters at once. An operator had to remember where each site is."""

import json

from process_cluster import NODES, pytestmark  # noqa: F401
from two_clusters import two_clusters


def test_each_cluster_is_shown_and_a_dead_one_hides_no_other(tmp_path):
    with two_clusters(tmp_path) as (one, two):
        two.do("data1", "site", "add", "shop.example", "quota=", "--yes")
        rows = [line.split()[:2] for line in one.type("supervisor -H one,two site list").splitlines()]
        assert rows == [["SITE", "CLUSTER"], ["example.org", "one"], ["example.org", "two"], ["shop.example", "two"]]
        reports = json.loads(one.type("supervisor -H one,two status --json || true"))
        assert {report["cluster"]: len(report["sites"]) for report in reports} == {"one": 1, "two": 2}
        for words in ("one,two suspend example.org --yes", "one,two status php-cgi", "one,two --node=php1 status", "one,three site list"):
            one.type(f"supervisor -H {words}", code=2)
        for name in NODES:
            two.kill(name)
        first, second = json.loads(one.type("supervisor -H one,two site list --json", code=255))
        assert len(first["sites"]) == 1 and second["error"] and "supervisor: two: " in one.messages
        *lines, code = one.type("supervisor -H one,two status || echo $?").splitlines()
        assert [line.partition(":")[0] for line in lines if line.startswith(("one: ", "two: "))] == ["two", "one"]
        assert code == one.type("supervisor -H two status >/dev/null || echo $?").strip()
