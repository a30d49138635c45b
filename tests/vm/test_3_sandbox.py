"""What the parts that face the world cannot do."""


import pytest

from nodes import DEADLINE_S, USERS, agent, of_role, wait_for

PAGES = "php-cgi@a.example"
UNPRIVILEGED = [("web1", "lighttpd"), ("php1", "php-cgi@a.example"), ("web1", "nginx"), ("php1", "gossip"), ("data1", "gossip"), ("web1", "gossip"),
                ("data1", "log")]


@pytest.fixture(scope="module", autouse=True)
def awake(cluster):
    cluster.mount("php1")


@pytest.mark.parametrize("node, service", UNPRIVILEGED)
def test_it_runs_confined(cluster, node, service):
    status = cluster.process_status(node, cluster.service(node, service)["pid"])
    assert all(int(uid) != 0 for uid in status["Uid"].split())
    assert all(int(gid) != 0 for gid in status["Gid"].split() + status["Groups"].split())
    for kind in ("CapInh", "CapPrm", "CapEff", "CapBnd", "CapAmb"):
        assert int(status[kind], 16) == 0, kind
    assert (status["NoNewPrivs"], status["Seccomp"]) == ("1", "2")


@pytest.mark.parametrize("node, service", UNPRIVILEGED[:2])
def test_nobody_else_is_anybody_to_it(cluster, node, service):
    pid = cluster.service(node, service)["pid"]
    own = cluster.process_status(node, pid)["Uid"].split()[0]
    assert cluster.read(node, f"/proc/{pid}/uid_map").split() == [own, own, "1"]


@pytest.fixture(scope="module")
def attempts(cluster):
    """Who asks through web1 gets what a visitor would get."""
    return {php: cluster.fcgi(php, "attempt.php") for php in of_role("php")}


@pytest.mark.parametrize("php", of_role("php"))
def test_a_page_gets_nothing_that_is_not_its_own(attempts, php):
    answer = attempts[php]
    got = {name: result for name, result in answer["attempts"].items() if result not in (None, False, "")}
    assert got == {"kill itself": True, "signal all": True}  # php-fpm signals its workers. Only the site's own processes have its user
    # These PHP functions are not in the images, or disabled; tests/system/test_escapes.py tries them.
    assert set(answer["missing"]) <= {"shared memory", "message queue", "fork"}
    assert len(answer["attempts"]) >= 60
    assert answer["user"] == USERS["a.example"]


@pytest.mark.parametrize("php", of_role("php"))
def test_the_same_ways_lead_to_what_is_allowed(attempts, php):
    assert set(attempts[php]["controls"].values()) == {True}


def test_a_page_runs_what_its_share_names_and_nothing_else(cluster):
    assert cluster.fcgi("php1", "program.php") == {"mke2fs": None, "supervisor": None}
    said = cluster.fcgi("php1", "program.php", "b.example")
    assert "mke2fs 1." in said["mke2fs"] and said["supervisor"] is None


@pytest.mark.parametrize("php", of_role("php"))
def test_what_was_refused_to_a_page_is_counted_and_told(cluster, attempts, php):
    """By an error, which the page survives: its worker's kernel tells of it all the same."""
    assert attempts[php]
    asked = cluster.service(php, PAGES)
    assert asked["denied"] >= 3
    assert ":EPERM(" in asked["denied_last"]
    assert " was refused a system call: " in cluster.ctl(php, "log", PAGES, "-n", "1000").out


def test_the_web_server_does_not_follow_a_link_to_the_nodes_key(cluster, attempts):
    """A page can make any symbolic link; the web server follows links, so it must not be able to read what it should not serve."""
    assert set(attempts) == set(of_role("php"))
    assert cluster.get("/sibling.txt") == (200, "sibling\n")
    assert cluster.get("/key.txt")[0] in (403, 404)
    assert cluster.get("/../../etc/supervisor/node.conf")[0] in (400, 403, 404)
    assert cluster.get("/%2e%2e/%2e%2e/etc/supervisor/node.conf")[0] in (400, 403, 404)


@pytest.mark.parametrize("node, service", [("web1", "lighttpd"), ("php1", "php-cgi@a.example")])
def test_the_key_is_there_but_not_where_they_live(cluster, node, service):
    """What PID 1 reads is not in the files that these processes see."""
    path = "/etc/supervisor/node.conf"
    assert "secret-key = " in cluster.read(node, path)
    with pytest.raises(agent.Refused, match="No such file"):
        cluster.read(node, f"/proc/{cluster.service(node, service)['pid']}/root{path}")


@pytest.mark.parametrize("service", ["gossip", "log"])
def test_the_helpers_see_no_file_at_all(cluster, service):
    with pytest.raises(agent.Refused, match="No such file"):
        cluster.read("php1", f"/proc/{cluster.service('php1', service)['pid']}/root/proc/mounts")


def test_a_page_that_eats_all_memory_costs_its_own_worker_only(cluster):
    def kills():
        return int(cluster.read("php1", "/sys/fs/cgroup/supervisor/slice=a.example/memory.events").partition("oom_kill ")[2].split()[0])
    before = kills(), cluster.service("php1", PAGES)["starts"]
    cluster.ctl("web1", "fcgi", cluster.php_port("php1"), "/srv/a.example/abuse.php", "do=memory", timeout=DEADLINE_S)
    wait_for("what it died of", lambda: "a.example ran out of" in cluster.ctl("php1", "why").out)
    # The kernel may take a second one while the first still gives its memory back.
    assert 1 <= kills() - before[0] <= 2
    assert cluster.service("php1", PAGES)["starts"] == before[1]
    assert cluster.service("php1", "gossip")["starts"] == 1
    cluster.do("php1", "restart", "site-limits")  # ends its alarm
    assert cluster.fcgi("php1", "who.php")["php"] == "php1"


def test_a_page_that_fills_the_log_costs_nobody_his(cluster):
    before = {name: cluster.service("php1", name)["pid"] for name in ("log", "gossip", "agent")}
    assert cluster.fcgi("php1", "abuse.php", do="log") == {"said": 20000}
    assert {name: cluster.service("php1", name)["pid"] for name in before} == before
    assert cluster.ctl("php1", "log", "gossip").code == 0


@pytest.mark.parametrize("node", ["data1", "php1", "web1", "web2"])
def test_a_machine_whose_profile_is_up_is_locked_down(cluster, node):
    """No module can be loaded any more, and PID 1 has given up what neither it nor a service needs."""
    assert cluster.read(node, "/proc/sys/kernel/modules_disabled") == "1\n"
    status = cluster.process_status(node, 1)
    for kind in ("CapPrm", "CapEff", "CapBnd"):
        gone = {"sys_rawio": 17, "sys_module": 16, "mac_admin": 33}
        assert not [name for name, bit in gone.items() if int(status[kind], 16) >> bit & 1], kind
        assert int(status[kind], 16) >> 21 & 1  # sys_admin: it mounts and unmounts


def test_what_is_loaded_is_found_in_a_machine_that_is_locked_down(cluster):
    """A service that loads modules may be started again, by a reload for one: all that needs it would go down with it otherwise."""
    cluster.do("web2", "restart", "module@tcp_diag", "--force")
    assert cluster.service("web2", "module@tcp_diag")["starts"] >= 2
    wait_for("web2 is as before", lambda: cluster.members("web1")["web2"]["ready"])
