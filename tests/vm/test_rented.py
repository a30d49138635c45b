"""Six rented machines with Debian become a cluster, by the commands of docs/start/install.md. The tests are one story, in order."""

import contextlib
import json
import os
import re
import selectors
import shutil
import signal
import socket
import subprocess
import time

import pytest

from cloud import BOOT_S, METADATA, OPERATOR, Cloud, run, stock_debian
from hosting import CREATE, SECRET, SITE, get, packets_during
from nodes import BUILD, recipe, wait_for
from rented import BLOG, Rented, kept_folder, rent_with_debian

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces")


@pytest.fixture(scope="module")
def hosting(tmp_path_factory):
    kept, cloud = kept_folder(), Cloud(tmp_path_factory.mktemp("rented"))
    stock_debian()
    (cloud.folder / "next").symlink_to(cloud.let_the_client_bake())
    wordpress = recipe.application.share_of(recipe.application.place("wordpress"), BUILD, print)
    with cloud.open():
        story = Rented(cloud, rent_with_debian(cloud))
        story.kept, story.wordpress, story.ipv6 = kept, wordpress, []
        yield story


def test_no_machine_is_touched_if_one_is_too_small_or_the_plan_is_not_confirmed(hosting):
    hosting.write_file(php=("php1", "web1"), web=("php2", "web2"))
    hosting.cloud.environment["RELEASE"] = "first"
    assert "MiB of memory, expected 1024 or more for the role php" in hosting.cloud.supervisor(*CREATE[:3], "--yes", code=1).stderr
    run("cp", "-rL", "next", "images", cwd=hosting.cloud.folder)  # the command has built them
    hosting.write_file()
    plan = hosting.cloud.supervisor(*CREATE, code=1).stderr
    print(plan)
    assert "vda vdb" in plan and "nothing was changed" in plan
    assert re.search(r"data2 .* [\d.]+ ms +[\d.]+ ms", plan) and "route 10.8.0.0/16 via 10.9.0.1" in plan
    assert all(server.is_stock() for server in hosting.servers.values())


def test_no_disk_is_erased_if_udp_is_blocked(hosting):
    hosting.cloud.drop(f"ip daddr {hosting.servers['php2'].address} udp dport 7948")
    said = hosting.cloud.supervisor(*CREATE, "--yes", code=1).stderr
    hosting.cloud.drop()
    assert "no UDP packet passes to php2 and back on port 7948" in said and "no disk was erased" in said
    assert all(server.is_stock() for server in hosting.servers.values())


def test_one_disk_is_erased_if_the_provider_does_not_boot_it(hosting):
    """All six once were, and a new Debian on them was not noticed."""
    first = hosting.servers["web1"]
    first.boots_its_disk = False
    said = hosting.cloud.supervisor(*CREATE, "--yes", "--timeout=60", code=1).stderr
    assert "web1 (203.0.113.13): it has not booted from its disk" in said and "no other disk was erased" in said
    assert [server for server in hosting.servers.values() if not server.is_stock()] == [first]
    first.boots_its_disk = True
    first.reinstall()


def test_a_creation_that_was_killed_continues_and_serves_a_site(hosting):
    cloud = hosting.cloud
    with subprocess.Popen([cloud.program, *CREATE, "--yes"], cwd=cloud.folder, env=cloud.environment, start_new_session=True) as first:
        try:
            wait_for("the first disk", lambda: first.poll() is not None or not all(one.is_stock() for one in hosting.servers.values()), 2 * BOOT_S)
            assert first.poll() is None
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(first.pid, signal.SIGKILL)
    said = cloud.supervisor(*CREATE[:3], "--yes").stdout
    assert f"is running at http://{hosting.servers['web1'].address}/" in said
    hosting.ipv6 = re.findall(r"\[(2001:.*?)\]", said)
    assert "exists already" in cloud.supervisor(*CREATE, "--yes", code=1).stderr
    hosting.fill()


def test_wordpress_is_added(hosting):
    hosting.do("site", "add", BLOG, "database=yes", "root=/wordpress", "htaccess=yes", "shell=yes", "old-path=/home2/blog",
               "php=max_execution_time=600", "--yes")
    wait_for("the site's folder", lambda: hosting.page("/", BLOG)[0] in (403, 404) or time.sleep(2), BOOT_S)
    hosting.do("fill", BLOG, hosting.wordpress.folder)
    recipe.application.install(hosting.wordpress.installer, 80, BLOG, SECRET, hosting.servers["web1"].address)
    hosting.shows_the_blog()


@pytest.mark.parametrize("site, root", [(BLOG, "wordpress"), (SITE, ".")])
def test_a_folder_is_closed_when_a_plugin_writes_its_htaccess(hosting, site, root):
    """Only the blog keeps its Apache."""
    if site != BLOG:
        hosting.do("site", "set", site, "htaccess=no", "--yes")
    for code, status in (("mkdir('paid'); touch('paid/a.zip');", 200), ("file_put_contents('paid/.htaccess', 'deny from all');", 403)):
        hosting.do("run", site, "--", "php", "-r", f"chdir('{root}'); {code}")
        wait_for(f"status {status}", lambda: hosting.page("/paid/a.zip", site)[0] == status or time.sleep(1))


def test_only_the_site_with_a_shell_has_the_tools(hosting):
    url = f"--header 'Host: {SITE}' http://{hosting.servers['web1'].address}/client.php"
    script = ("cd /home2/blog; git init -q x; cd x; echo one >a; git add a; git -c user.name=a -c user.email=a@b commit -qm one; git clone -q . ../y;"
              f"cat ../y/a; curl -fso /dev/null {url}; wget -qO /dev/null {url}; /opt/cpanel/ea-php81/root/usr/bin/php -r 'echo PHP_MINOR_VERSION;';"
              "MYSQL_PWD=$DB_PASSWORD mysql -h $DB_HOST -u $DB_USER -Nse 'SELECT 2' $DB_NAME")
    assert hosting.do("run", BLOG, "--", "sh", "-ec", script).stdout == "one\n42\n"
    assert hosting.do("run", SITE, "--", "php", "-r", "echo @shell_exec('echo shell'), '.';").stdout == "."


def test_the_provider_sees_no_file_content_and_no_sql(hosting):
    nodes = {socket.inet_aton(server.address) for server in hosting.servers.values()}
    between = [packet for packet in packets_during(hosting.serves_and_has_lost_nothing) if {packet[12:16], packet[16:20]} <= nodes]
    assert {(packet[9], int.from_bytes(packet[22:24])) for packet in between} == {(socket.IPPROTO_UDP, 7946), (socket.IPPROTO_UDP, 7948)}
    assert not any(SECRET.encode() in packet for packet in between)


def open_ports(address, ports):
    with contextlib.ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        for port in ports:
            probe = stack.enter_context(socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET))
            probe.setblocking(False)
            probe.connect_ex((address, port))
            selector.register(probe, selectors.EVENT_WRITE, port)
        socket.create_connection((address, 80 if ":" in address else 7922), 60).close()  # it has handled the earlier packets by now
        return {key.data for key, _ in selector.select(0)}


def test_only_the_documented_ports_respond(hosting):
    """Not even with a reset. The SFTP port sends one until a site has a key."""
    ports = [*range(1, 128), 443, 499, 2049, 2050, 3306, 4789, 7788, 7789, 7922, 7946, 7947, 7948, 7980, 21064, *range(20000, 65536, 997)]
    for name, server in hosting.servers.items():
        assert open_ports(server.address, ports) == ({22, 80, 443, 7922, 7980} if name.startswith("web") else {7922}), name
    for address in hosting.ipv6:
        assert open_ports(address, ports) == {22, 80, 443, 7980}, address  # the last sends a reset


def test_the_web_nodes_serve_ipv6(hosting):
    assert len(hosting.ipv6) == 2
    for address in hosting.ipv6:
        assert get(address, "/client.php") == (200, f"{address[:11]}::1 {address}")


def test_a_site_reaches_the_metadata_service_only_if_the_operator_allows_it(hosting):
    def reaches(host, port):
        return hosting.page(f"/reach.php?host={host}&port={port}")[1]

    with socket.create_server(("", 80)):  # stands in for it, and for any server on the internet
        assert reaches(OPERATOR, 80) == "open"
        for target in ((METADATA, 80), ("10.77.0.61", 7980), (hosting.servers["data1"].address, 7922)):
            assert reaches(*target) == "closed", target
        text = hosting.do("config").stdout
        assert "cannot change" in hosting.do("apply", "-", "--yes", input="tunnel-port = 7000\n" + text, code=1).stderr
        with hosting.no_request_fails():
            hosting.do("apply", "-", "--yes", input=f"sites-may-reach = {METADATA}\n{text}")
            wait_for("the new rule", lambda: reaches(METADATA, 80) == "open")


def test_an_abuse_report_leads_to_the_site_and_a_key_stops_it(hosting):
    def reaches(port):
        return hosting.page(f"/reach.php?host={OPERATOR}&port={port}")[1]

    def found():
        lines = hosting.do("outgoing", "--to", OPERATOR, "--at", "1m", "--json").stdout.splitlines()
        return {(row["site"], row["port"], row["result"]) for line in lines for row in json.loads(line)["output"]["connections"]}

    text = re.sub(r"(?m)^#: version.*\n", "", hosting.do("config").stdout)
    with socket.create_server((OPERATOR, 25)), socket.create_server((OPERATOR, 6667)):
        assert (reaches(25), reaches(6667)) == ("closed", "open")
        wait_for("the records", lambda: found() >= {(SITE, 25, "refused"), (SITE, 6667, "sent")})
        for name in ("php1", "php2"):
            assert "cannot write" not in hosting.do("--node", name, "why", code=None).stdout
        with hosting.no_request_fails():
            hosting.do("apply", "-", "--yes", input=text.replace(f"[site {SITE}]\n", f"[site {SITE}]\noutgoing = none\nblock-query = evil=\n"))
            wait_for("the limit", lambda: reaches(6667) == "closed")
            wait_for("the block", lambda: hosting.page("/?evil=1")[0] == 403)
            hosting.do("apply", "-", "--yes", input=text)


def test_a_data_node_that_pauses_for_two_seconds_or_has_a_throttled_disk_is_not_reset(hosting):
    boots = [hosting.facts(name)["boot_id"] for name in ("data1", "data2")]
    with hosting.no_request_fails():
        for name in ("data1", "data2"):
            for number, seconds in ((signal.SIGSTOP, 2), (signal.SIGCONT, 8)):
                hosting.servers[name].process.send_signal(number)
                time.sleep(seconds)
            hosting.servers[name].throttle(iops=20, bps=1 << 20)
            time.sleep(15)
            hosting.servers[name].throttle(0, 0)
    assert [hosting.facts(name)["boot_id"] for name in ("data1", "data2")] == boots


def test_every_machine_powers_off(hosting):
    """The other stories start from these disks: rented_copy.py."""
    hosting.shows_the_blog()
    for role in ("web", "php", "data"):
        names = (role + "2", role + "1")
        for name in names:
            hosting.do("--node", name, "poweroff", code=None)  # the connection may end before the answer
        wait_for(f"the {role} nodes are off", lambda: not any(hosting.servers[name].thread.is_alive() for name in names), BOOT_S)
    shutil.rmtree(hosting.kept.parent, ignore_errors=True)
    new = hosting.kept.with_suffix(".new")
    new.mkdir(parents=True)
    disks = [disk for server in hosting.servers.values() for disk in server.disks]
    run("cp", "-a", "--sparse=always", *disks, "images", "supervisor", "known_hosts", new, cwd=hosting.cloud.folder)
    (new / "acknowledged.json").write_text(json.dumps(sorted(hosting.acknowledged)))
    new.rename(hosting.kept)
