"""Six rented machines with Debian become a cluster, by the commands of docs/start/install.md. The tests are one story, in order."""

import contextlib
import http.client
import os
import pathlib
import re
import selectors
import shutil
import signal
import socket
import subprocess
import sys
import time

import pytest

from cloud import BOOT_S, METADATA, OPERATOR, VIRTIO, Cloud, address_of, private_card, run, stock_debian
from hosting import CREATE, SECRET, SITE, Hosting, get, packets_during
from nodes import BUILD, TOP, recipe, wait_for

sys.path.append(os.path.join(TOP, "tests", "helpers"))
import peers  # noqa: E402

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces")

BLOG = "blog.example"
TWO_DISKS = ((VIRTIO, 2600 << 20), (VIRTIO, 537 << 20))  # as much room for data as on one disk of that size
MACHINES = {"data1": (11, {}), "data2": (12, {"disks": TWO_DISKS}), "php1": (14, {}), "php2": (16, {}),
            "web1": (13, {"memory_mib": 512, "more": private_card(13)}), "web2": (15, {"memory_mib": 512, "serial": False})}


class Rented(Hosting):
    def __init__(self, cloud, wordpress):
        super().__init__(cloud)
        self.wordpress, self.ipv6 = wordpress, []
        cloud.use_key("hosting", stock_debian() / "key")
        self.servers = {name: cloud.rent(number, stock_debian() / "disk", **options) for name, (number, options) in MACHINES.items()}
        for server in self.servers.values():
            server.host_key(22)

    def write_file(self, **roles):
        lines = ["cluster = hosting", f"site = {SITE}", f"operator-key = admin {(stock_debian() / 'key.pub').read_text()}"]
        for role in ("data", "php", "web"):
            lines.append(f"{role} = " + " ".join(self.servers[name].address for name in roles.get(role, (role + "1", role + "2"))))
        (self.cloud.folder / "hosting.conf").write_text("\n".join(lines))

    def page(self, path, site=SITE):
        """As a load balancer does."""
        for server in (self.servers["web1"], self.servers["web2"]):
            if get(server.address, "/", 7980, timeout=10)[0] == 200:
                return get(server.address, path, site=site)
        return 0, "no web node is ready"

    def shows_the_blog(self):
        wait_for("WordPress' first post", lambda: "Hello world!" in self.page("/", BLOG)[1] or time.sleep(1), BOOT_S)


@pytest.fixture(scope="module")
def hosting(tmp_path_factory):
    cloud = Cloud(tmp_path_factory.mktemp("rented"))
    stock_debian()
    peers.packages()
    (cloud.folder / "empty").touch()
    cloud.bake("broken/web", "web", "--add", "empty:/usr/sbin/lighttpd")
    for role in ("data", "php"):
        (cloud.folder / "broken" / role).symlink_to(f"../next/{role}")
    (cloud.folder / "next").symlink_to(cloud.let_the_client_bake())
    wordpress = recipe.application.share_of(recipe.application.place("wordpress"), BUILD, print)
    with cloud.open():
        yield Rented(cloud, wordpress)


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
    """The blog has Apache."""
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
    assert "--with=restic" in hosting.facts("data1")["image_options"]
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
    with hosting.no_request_fails():
        said = hosting.do("cluster", "upgrade", "--images", "broken", "--pause=5", "--timeout=60", "--yes", code=1).stderr
    print(said)
    assert "web1 has fallen back" in said and "web2: writing" not in said
    hosting.wait_whole()


def test_a_dead_data_node_is_replaced_and_then_serves_alone(hosting):
    empty = hosting.cloud.rent(18, stock_debian() / "disk", disks=TWO_DISKS)
    replace = ("node", "replace", "data2", empty.address, "--images", "next", "--yes")
    assert "data2 is alive" in hosting.do(*replace, code=1).stderr
    hosting.servers["data2"].cut_power()
    hosting.serves_and_has_lost_nothing()
    assert "cannot spare a node" in hosting.do("cluster", "upgrade", "--images", "images", "--yes", code=1).stderr
    empty.host_key(22)
    print(hosting.do(*replace).stderr)
    hosting.servers["data2"] = empty
    hosting.servers["data1"].cut_power()
    hosting.serves_and_has_lost_nothing()
    hosting.shows_the_blog()
    hosting.servers["data1"].start()
    hosting.wait_whole()


def test_the_site_survives_a_power_cut_of_each_php_and_web_node(hosting):
    for names in (("php1", "web1"), ("php2", "web2")):
        for name in names:
            hosting.servers[name].cut_power()
        hosting.serves_and_has_lost_nothing()
        hosting.shows_the_blog()
        for name in names:
            hosting.servers[name].start()
        hosting.wait_whole()


def test_haproxy_passes_the_clients_address_on_through_a_web_nodes_power_cut(hosting):
    def client():
        with contextlib.closing(http.client.HTTPConnection(OPERATOR, timeout=60, source_address=(address_of(1), 0))) as connection:
            with contextlib.suppress(OSError, http.client.HTTPException):
                connection.request("GET", "/client.php", headers={"Host": SITE})
                return connection.getresponse().read().decode().partition(" ")[0]

    settings = re.search(r"```text\n(defaults\n.*?)listen https", pathlib.Path(TOP, "docs/operate/network.md").read_text(), re.S)[1]
    for name, address in (("web1", "203.0.113.31"), ("web2", "203.0.113.32")):
        settings = settings.replace(address, hosting.servers[name].address)
    hosting.do("apply", "-", "--yes", input=f"proxy-protocol-from = {OPERATOR}\n{hosting.do('config').stdout}")
    with peers.running(peers.haproxy(hosting.cloud.folder, settings)):
        wait_for("the client's address", lambda: client() == address_of(1) or time.sleep(1), BOOT_S)
        hosting.servers["web1"].cut_power()
        wait_for("ten pages in a row", lambda: all(client() == address_of(1) for _ in range(10)) or time.sleep(1), BOOT_S)
    hosting.servers["web1"].start()
    hosting.wait_whole()


def test_a_web_node_joins_and_leaves_while_the_site_is_served(hosting):
    """This one has booted the disk image."""
    seed = hosting.cloud.folder / "seed"
    seed.write_text(f"operator-key = admin {(stock_debian() / 'key.pub').read_text()}")
    server = hosting.cloud.rent(17, hosting.cloud.bake("seeded", "web", "--seed", seed) / "disk.raw", memory_mib=512)
    host_key = server.host_key(7922)
    with hosting.no_request_fails():
        assert host_key in hosting.do("node", "add", "web", server.address, "--images", "next", "--yes").stderr
        assert get(server.address, "/")[0] == 200
        assert "no voter" in hosting.do("node", "remove", "web1", "--yes", code=1).stderr
        hosting.do("node", "remove", "web3", "--pause=0", "--yes")
    assert "web3" not in hosting.do("config").stdout


def test_a_missing_second_card_is_an_alarm(hosting):
    server = hosting.servers["web1"]
    for more, missing in (([], True), (private_card(13), False)):
        server.cut_power()
        server.more = more
        server.start()
        wait_for("its page", lambda: get(server.address, "/", timeout=20)[0] == 200 or time.sleep(1), BOOT_S)
        assert ("card1: this machine has no such card" in hosting.do("--node", "web1", "why", code=None).stdout) == missing


def test_the_lease_and_the_voters_change_in_a_planned_stop(hosting):
    """An earlier run was interrupted with one node held."""
    text = hosting.do("config").stdout.replace("lease = 6s", "lease = 7s").replace("php2 web1", "php2 web2")
    assert "cannot change while the cluster runs" in hosting.do("apply", "-", "--yes", input=text, code=1).stderr
    (hosting.cloud.folder / "wrong.conf").write_text(text.replace(hosting.servers["php1"].address, address_of(99)))
    assert "found other nodes, addresses or keys" in hosting.do("cluster", "restart", "wrong.conf", "--yes", code=1).stderr
    hosting.do("--node", "php1", "machine", "hold")
    hosting.servers["php1"].cut_power()
    hosting.servers["php1"].start().host_key(7922)
    (hosting.cloud.folder / "new.conf").write_text(text)
    hosting.do("cluster", "restart", "new.conf", "--yes")
    for name in MACHINES:
        assert {"lease = 7s", "voters = data1 data2 php1 php2 web2"} <= set(hosting.do("--node", name, "config").stdout.splitlines())
    hosting.serves_and_has_lost_nothing()


def test_only_the_listed_addresses_reach_the_operators_port(hosting):
    def connects(source):
        with contextlib.suppress(TimeoutError), socket.create_connection((hosting.servers["web1"].address, 7922), 10, (source, 0)):
            return True

    text, stranger = hosting.do("config").stdout, address_of(1)
    assert "your own address" in hosting.do("apply", "-", "--yes", input=f"operator-from = {stranger}/25\n{text}", code=1).stderr
    assert connects(stranger)
    hosting.do("apply", "-", "--yes", input=f"operator-from = 198.51.100.0/24\n{text}")
    wait_for("the new rule", lambda: not connects(stranger) or time.sleep(2))
    assert connects(OPERATOR)


def test_a_public_address_moves_between_the_cards_of_the_web_nodes(hosting):
    """This provider has no Ethernet segment, so the test leads the address to each node's card."""
    public = address_of(80)
    hosting.do("apply", "-", "--yes", input=hosting.do("config").stdout + f"[address public]\naddress = {public}/32\nrole = web\nprefer = web1\n")
    for name in ("web2", "web1"):
        run("ip", "route", "replace", public, "dev", f"tap{hosting.servers[name].number}", "src", OPERATOR)
        wait_for("the move", lambda: hosting.do("lease", "move", "public", name, code=None).returncode == 0)
        wait_for(f"{name} serves it", lambda: get(public, "/", timeout=20)[0] == 200)


def test_a_node_at_a_new_address_is_rescued(hosting):
    cloud, old = hosting.cloud, hosting.servers["php2"]
    old.cut_power()
    new = hosting.servers["php2"] = cloud.rent(19, old.disks[0])
    new.stock = old.stock
    run("install", "-D", stock_debian() / "key.pub", cloud.folder / "old-home/.ssh/id_ed25519.pub")
    cloud.environment["HOME"] = str(cloud.folder / "old-home")
    with new.in_rescue_system():
        said = hosting.do("cluster", "rescue", new.address, "--yes").stderr
    assert f"+ endpoint = {new.address}" in said
    new.host_key(7922)
    text = hosting.do("--node", "php2", "config").stdout
    hosting.do("apply", "-", "--force", "--yes", input=f"operator-from = 198.51.100.0/24\n{text}")
    hosting.wait_whole()


def test_an_operator_who_has_lost_all_keys_gets_in_again(hosting):
    cloud, server = hosting.cloud, hosting.servers["data1"]
    key = cloud.folder / "home/.ssh/id_ed25519"
    key.parent.mkdir(parents=True)
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
    shutil.rmtree(cloud.folder / "supervisor")
    cloud.use_key("hosting", key)
    with open(cloud.folder / "supervisor/clusters/hosting/ssh_config", "a", encoding="ascii") as file:
        file.write(f"Match user root\nIdentityFile {stock_debian() / 'key'}\n")  # for the provider's systems, not for the nodes
    cloud.environment["HOME"] = str(cloud.folder / "home")
    assert "permission denied" in hosting.do("cluster", "connect", hosting.servers["web1"].address, "--yes", code=255).stderr
    with server.in_rescue_system():
        done = hosting.do("cluster", "rescue", server.address, "--yes")
    assert "- operator-from" in done.stderr and "+ operator-key = admin" in done.stderr
    for step in re.findall(r"next: (supervisor .*)", done.stdout.replace("ADDRESS", f"{server.address} --yes")):
        wait_for(step, lambda: time.sleep(5) or subprocess.run(["bash", "-o", "pipefail", "-c", step.replace("supervisor", str(cloud.program))],
                                                               env=cloud.environment).returncode == 0, BOOT_S)
    hosting.wait_whole()
    hosting.serves_and_has_lost_nothing()


def test_a_data_disk_that_has_survived_both_machines_serves_again(hosting):
    hosting.servers["data1"].cut_power()
    hosting.serves_and_has_lost_nothing()
    old = hosting.servers["data2"]
    old.cut_power()
    new = hosting.servers["data2"] = hosting.cloud.rent(12, stock_debian() / "disk", disks=TWO_DISKS)
    new.cut_power()
    run("cp", "--sparse=always", old.disks[1], new.disks[1])
    new.start().host_key(22)
    replace = ("node", "replace", "data2", new.address, "--offline", "--images", "images", "--yes")
    assert "--data-disk=vdb" in hosting.do(*replace, code=1).stderr
    hosting.do(*replace, "--data-disk=vdb")
    hosting.serves_and_has_lost_nothing()
    hosting.do("apply", "-", "--force", "--yes", input=hosting.do("--node", "data2", "config").stdout)
