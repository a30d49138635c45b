"""What `cluster create` and `node` decide before they touch a machine. tests/vm has the machines."""

import dataclasses
import hashlib
import json
import os
import re
import subprocess
import types

import pytest

from installation_plan import EXAMPLE, KEY, client, planned, refusal  # noqa: F401
from manual_blocks import TOP, blocks
from supervised import BINARY

IMAGE = types.SimpleNamespace(memory_mib=0, disk_mib=2065)
OWN = blocks("advanced/own-hosts.md", "Create the cluster")[1] + KEY


@pytest.mark.parametrize("more", ["", "witness = w\nweb-address = 203.0.113.80\n"
                                      "operator-from = 198.51.100.0/24, 192.0.2.200\nnameserver = 10.77.0.2\n"])
def test_the_file_of_the_manual_gives_a_cluster_whose_services_compile(client, tmp_path, more):
    (tmp_path / "cluster.conf").write_text(text := planned(client, EXAMPLE + more))
    done = subprocess.run([BINARY, "check", tmp_path, f"--accounts={TOP}/image/root/common/etc"], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert f"address = 10.{78 if more else 77}.0.11/24" in text, "the tunnel must not hide the name server"


def test_a_new_cluster_takes_2000_sites_and_the_manual_has_its_settings(client):
    text = planned(client, EXAMPLE)
    assert "quota = 5G" in text.partition("[site ")[2]
    client.clusters.summarize(text + "".join(f"[site s{n}.example]\naddress = nfs-b\nuser = {n}\n" for n in range(1002, 3001)), "cluster.conf")
    for key, value in (client.machines_file.OF_CLUSTER | client.machines_file.OF_SITES).items():
        assert re.search(rf"\| `{key}` \| \[?`{value}`", (TOP / "docs/start/install.md").read_text())
    own = planned(client, EXAMPLE + 'new-site = "closed=/a /b" database=no\n')
    assert own.endswith("user = 1001\nclosed = /a /b\ndatabase = no\nhtaccess = yes\n")


def test_the_first_site_gets_each_value_of_a_repeated_key(client):
    text = planned(client, EXAMPLE + 'new-site = "header=X-A: 1", \\\n "header=X-B: 2"\nnew-site = quota=1G\n')
    assert text.endswith("database = yes\nheader = X-A: 1\nheader = X-B: 2\nquota = 1G\nhtaccess = yes\n")


def test_check_warns_of_an_unknown_key_for_new_sites(client, tmp_path):
    """It is no error, because a node must boot with a file that an earlier release has accepted."""
    (tmp_path / "cluster.conf").write_text("new-site = uplod=1M\n" + planned(client, EXAMPLE))
    done = subprocess.run([BINARY, "check", tmp_path, f"--accounts={TOP}/image/root/common/etc"], capture_output=True, text=True)
    assert done.returncode == 0 and 'cluster.conf:1: new-site: uplod: unknown key in site, did you mean "upload"' in done.stderr


def test_an_old_cluster_gets_the_new_settings_and_keeps_its_own(client):
    old = "unknown-hosts = first-site\n" + client.document.without(planned(client, EXAMPLE), client.defaults.OF_SITES)
    for name, keys in {"warm": "user = 1002\nwarm-up = /", "one": "user = 1003", "other": "user = 1003", "nobody": ""}.items():
        old += f"[share {name}]\naddress = nfs-a\n{keys}\n"
    new = client.defaults.added_to(old)
    client.clusters.summarize(new, "cluster.conf")
    assert client.document.read(new).values("idle-stop") == ["15m", *["never"] * 4] and "refuse" not in new
    assert "client-requests" not in new, "behind a TCP balancer it would limit all clients together"
    assert client.defaults.added_to(new) == new


def test_a_file_as_people_type_it_names_the_same_machines(client):
    typed = "\ufeff" + EXAMPLE.replace("data = 203.0.113.11 ", "Data=root@203.0.113.11,  # first\n  data = ").replace("\n", "\r\n")
    planned(client, typed)
    assert client.create.read_order("hosting.conf").machines == client.machines_file.parse("", EXAMPLE.encode(), client.tables.top_keys()).machines


@pytest.mark.parametrize("saved", [
    EXAMPLE.replace("\n", "\r\n").encode("utf-8-sig"), EXAMPLE.replace("= hosting", "= “hosting”").encode(),
    EXAMPLE.replace(".21 ", ".21 \\ # one\n# two\n  ").encode(),
    EXAMPLE.replace(".22", ".22 # \\").encode(), EXAMPLE.replace(".21 ", ".21; ").encode(),
    EXAMPLE.replace("example.org", "example.org.").encode(), EXAMPLE.replace("= hosting", "= hosting;").encode(),
], ids=["windows", "quotes", "tied", "not tied", "semicolon", "dot", "ending"])
def test_a_file_as_editors_save_it_means_the_same(client, tmp_path, saved):
    def meaning(data):
        (tmp_path / "hosting.conf").write_bytes(data)
        order = client.create.read_order("hosting.conf")
        return order.machines, order.site, client.clusters.summarize(client.create.check("hosting.conf", order, True), "")["cluster"]

    assert meaning(saved) == meaning(EXAMPLE.encode())


@pytest.mark.parametrize("saved, message", [
    (EXAMPLE.encode("utf-16"), "hosting.conf:1: found UTF-16"), (EXAMPLE.encode("utf-16-le"), "hosting.conf:1: found a NUL byte"),
    (f"#\n# f\xfcr M\xfcller\n{EXAMPLE}".encode("latin-1"), "hosting.conf:2: found bytes that are not UTF-8"),
    (EXAMPLE.replace("\n", "\r").encode(), "hosting.conf:1: found a carriage return within a line"),
], ids=["utf-16", "no mark", "latin-1", "cr"])
def test_a_file_that_is_no_utf_8_is_refused_with_its_cause(client, tmp_path, saved, message):
    (tmp_path / "hosting.conf").write_bytes(saved)
    assert refusal(client, client.create.read_order, "hosting.conf").startswith(message)


def test_the_client_reads_a_file_as_the_nodes_do(client):
    text = ('cluster = a\n[Share "Straße.example"]\nTime_Zone = “Europe/Berlin” # here\nheader = "X-A: 1 # 2"\n'
            'closed = "/a,/b"\ncron = @daily echo \\\n [site]\n')
    assert client.section.zone_of({"text": text}, "xn--strae-oqa.example") == "Europe/Berlin"
    assert client.exported.read_keys(client.document.read(text).of_kind("site")) == {
        "time-zone": ["“Europe/Berlin”"], "header": ['"X-A: 1 # 2"'], "closed": ['"/a,/b"'], "cron": ["@daily echo  [site]"]}


def test_a_rescue_changes_only_its_lines(client):
    before = "# ours\nnameserver = 192.0.2.53 \\\n  192.0.2.54\n"
    before += planned(client, EXAMPLE.replace("= admin", "= read") + KEY.replace("AAAA\n", "BBBB\n"))
    after = client.rescue.repaired("operator-from = \\\n 192.0.2.0/24\n" + before, KEY.partition("admin ")[2].strip(), [])
    assert after == before.replace(KEY.replace("admin", "read"), "").replace("\n\n[node data1]", f"\n{KEY}\n[node data1]")


@pytest.mark.parametrize("old, new, message", [
    ("timeserver", "timesever", 'hosting.conf:6: timesever: unknown key in the top, did you mean "timeserver"'),
    ("203.0.113.21", "-oProxyCommand=x", 'hosting.conf:3: php: found "-oProxyCommand=x"'),
    ("203.0.113.21", "-F@x", 'hosting.conf:3: php: found "-F@x"'), ("203.0.113.32", "debian@203.0.113.11", "for both data1 and web2"),
    ("= hosting", "= ../x", 'hosting.conf:1: cluster: found "../x"'),
    (" 203.0.113.12", "", "hosting.conf:2: data: found 1 machines, expected two"),
    *((" 203.0.113.21", f" {typed}", f'hosting.conf:3: php: found "{typed}", expected an IPv4 address: four numbers')
      for typed in ("203.0.113.021", "203.0.21", "203.0.113.0x15", "203.0.113.321", "3405803797")),
    ("site =", "web-address = 203.0.113.080\nsite =", 'hosting.conf:5: web-address: found "203.0.113.080"'),
    *((".22", f".22{typed}", f'hosting.conf:3: php: found "{typed.strip()}", expected # before a comment')
      for typed in (" ; new ones", "; new ones", " ;203.0.113.23")),
    *(("= hosting", f"= {typed}", f'hosting.conf:1: cluster: found "{typed}", expected one name of at most 16 of a-z')
      for typed in ("mueller-webhosting", "Hosting", "hosting.")),
    ("site =", "web-address = 203.0.113.31\nsite =", "hosting.conf:5: web-address: found the address of web1"),
    ("cluster =", "cluster:", 'hosting.conf:1: line: found "cluster: hosting", expected KEY = VALUE'),
    (".21 ", ".21\n  ", 'hosting.conf:4: line: found "203.0.113.22", expected KEY = VALUE'),
    ("web =", "wbe =", 'hosting.conf:4: wbe: unknown key in the top, did you mean "web"'),
    ("data =", "data1 =", 'hosting.conf:2: data1: unknown key in the top, did you mean "data"'),
    ("203.0.113.32", "203.0.113.11", "for both data1 and web2"),
    ("site = example.org", "[site example.org]", "hosting.conf:5: "),
    ("site =", "new-site = qouta=1G\nsite =", 'hosting.conf:5: new-site: qouta: unknown key in site, did you mean "quota"'),
    ("site =", "new-site = quota=1G\nnew-site = Quota=2G\nsite =", "hosting.conf:6: new-site: quota: found a second time"),
    ("timeserver = pool.ntp.org", "gateway = 10.78.0.1", "no gateway at the top"),
])
def test_a_mistake_in_the_file_is_named(client, old, new, message):
    assert message in refusal(client, planned, client, EXAMPLE.replace(old, new))


@pytest.mark.parametrize("old, new, message", [
    ("any dhcp", "eth0 dhcp", 'found "eth0", expected a MAC address'),
    ("any dhcp", "any dhcp via 192.0.2.9", 'found "via"'),
    ("any dhcp", "any dhcp mtu 900", 'found "900"'),
    ("endpoint = 192.0.2.2\n", "", "expected the keys card, endpoint and tunnel-key"),
    ("role = php", "role = host", "a host stays outside the tunnel"),
    ("endpoint = 192.0.2.2", "endpoint = 192.0.2.1", "that no other node has"),
    ("10.77.0.101/24", "203.0.113.101/24", "only a web address may be public"),
    ("network = wireguard", "operator-from = 192.0.2.0/24", "a plain network has no firewall"),
])
def test_a_network_that_would_not_work_or_not_protect_is_refused(client, old, new, message):
    assert message in refusal(client, client.clusters.summarize, planned(client, EXAMPLE).replace(old, new), "cluster.conf")


def test_the_web_address_is_no_machines_own(client):
    summary = client.clusters.summarize(planned(client, EXAMPLE + "web-address = 203.0.113.80\n"), "")
    order = client.create.read_order("hosting.conf")
    order.machines[-1].endpoint = order.web_address  # as when its name was resolved
    assert "found the address of web2" in refusal(client, client.create.check, "hosting.conf", order, True)
    assert "which is an address of the cluster" in refusal(client, client.members.with_machine, summary, order.machines[-1])


def test_a_node_is_added_replaced_and_removed_and_nothing_else_changes(client):
    before = planned(client, EXAMPLE)
    first = client.install.with_trial_keys(client.machine.Machine("php3", "php", "x", "192.0.2.30", ["any dhcp"]))
    second = client.install.with_trial_keys(dataclasses.replace(first, endpoint="192.0.2.31"))
    text = before
    for machine in (first, second):
        text = client.members.with_machine(client.clusters.summarize(text, ""), machine)
    last = client.clusters.summarize(text, "")["nodes"][-1]
    assert (last["name"], last["address"], last["endpoint"]) == ("php3", "10.77.0.23", "192.0.2.31") and first.key not in text
    assert client.node_section.remove_node(text, "php3", "php1") == before


@pytest.mark.parametrize("moved, expected", [({}, []), ({"witness": "203.0.113.2"}, ["2 of 3 voters"]), ({"php2": "203.0.113.2"}, ["all php nodes"]),
                                             ({"data1": "Big", "data2": '"big"'}, ["2 of 3 voters", "all data nodes"])])
def test_check_warns_if_the_loss_of_one_host_stops_the_sites(client, tmp_path, moved, expected):
    text = planned(client, OWN)
    for node, host in moved.items():
        text = client.node_section.set_host(text, node, host)
    (tmp_path / "cluster.conf").write_text(text)
    done = subprocess.run([BINARY, "check", tmp_path, f"--accounts={TOP}/image/root/common/etc"], capture_output=True, text=True)
    assert done.returncode == 0 and re.findall("this host has (.*):", done.stderr) == expected, done.stderr


@pytest.mark.parametrize("old, new, message", [
    ("witness = 203.0.113.4", "witness = 203.0.113.2", "other than the first two"),
    (" 203.0.113.3", "", "expected two or more different ones"),
    ("br0", "br0'/><x", "hosting.conf:4: bridge: found"),
    (".41/24", ".41", "expected an address with its prefix length"),
    (".41/24", ".250/24", "found no address for web2"),
    ("witness = ", "witness = debian@", 'witness: found "debian@203.0.113.4", expected root'),
    ("100G", "100", 'data-disk: found "100", expected a size'),
    ("site =", "mtu = 1000\nsite =", "mtu: found \"1000\", expected 1280 to 9000"),
    ("site =", "macs = 00:50:56:00:00:01 00:50:56:00:00:01\nsite =", "expected different MAC addresses"),
    ("site =", "macs = 00:50:56:00:00:01\nsite =", "macs: found 1, expected one for each address from first-address to 203.0.113.42"),
    ("gateway", "#", 'found no key "gateway"'),
    ("site =", "web = x y\nsite =", "either rented machines or `hosts`"),
])
def test_a_mistake_about_own_hosts_is_named(client, old, new, message):
    assert message in refusal(client, planned, client, OWN.replace(old, new))


def test_a_host_name_from_a_compromised_node_does_not_reach_a_shell(client):
    for host in ("-oProxyCommand", "a$(b)", "a b"):
        text = client.node_section.set_host(planned(client, OWN), "web1", host)
        assert "expected an IPv4 address or a host name" in refusal(client, client.clusters.summarize, text, "cluster.conf")


def test_a_new_vm_gets_an_address_that_nothing_else_has(client, tmp_path):
    summary = client.clusters.summarize(planned(client, OWN.replace(".41/", ".73/").replace("100G", "1.5 TB")), "")
    hosts = client.hosts.Hosts(tmp_path, client.create.read_order("hosting.conf").vms)
    assert hosts.plan.data_mib("data") == 1536 << 10
    assert client.members.new_machine(summary, hosts, "witness", "witness", "x").endpoint == "203.0.113.81"
    assert "runs on your own hosts" in refusal(client, client.members.new_machine, summary, None, "php3", "php", "x")


def test_vms_get_the_mac_addresses_and_the_mtu_of_the_provider(client):
    text = planned(client, OWN + "mtu = 1400\nmacs = " + ", ".join(f"00-50-56-0A-00-0{number}" for number in range(7)))
    order = client.create.read_order("hosting.conf")
    assert "card = 00:50:56:0a:00:06 203.0.113.47/24 via 203.0.113.1 mtu 1400\n" in text
    assert '<mac address="00:50:56:0a:00:06"/>' in order.vms.domain(order.machines[-1], kvm=True)
    assert "runs on your own hosts" in refusal(client, client.members.new_machine, client.clusters.summarize(text, ""), None, "php3", "php", "x")


def disk(name, mib, content):
    return {"name": name, "bytes": mib << 20, "sector_bytes": 512, "content": content, "fingerprint": "" if content == "empty" else name}


def test_only_an_empty_second_disk_is_erased_even_if_the_next_kernel_swaps_the_names(client):
    machine, image = client.machine.Machine("data1", "data", "x"), IMAGE
    disks = [disk("sda", 2500, "other"), disk("sdb", 2500, "other"), disk("sdc", 2500, "empty")]
    assert "found 2500 MiB on sda" in refusal(client, client.machine.choose_disks, machine, {"memory_mib": 1000, "disks": disks[:2]}, "sda", image)
    client.machine.choose_disks(machine, {"memory_mib": 1000, "disks": disks}, "sda", image)
    swapped = [one | {"name": name} for one, name in zip(disks, ("sdc", "sda", "sdb"))]
    assert client.machine.recognise(machine, machine.system_disk, swapped, "system") == "sdc"
    assert client.machine.recognise(machine, machine.data_disk, swapped, "data") == "sdb"
    assert "finds 2 disks" in refusal(client, client.machine.recognise, machine, machine.system_disk, [disks[0], swapped[0]], "system")


def test_the_disk_of_a_dead_data_node_is_kept_only_by_name(client, tmp_path, capsys):
    facts = {"memory_mib": 1000, "disks": [disk("sda", 2500, "other"), disk("sdb", 900, "data")]}
    machine = client.machine.Machine("data1", "data", "x", wanted_disk="sdb")
    assert "keep its data with `node replace --data-disk=sdb`" in refusal(client, client.machine.choose_disks, machine, facts, "sda", IMAGE)
    machine.may_keep_data = True
    client.machine.choose_disks(machine, facts, "sda", IMAGE)
    client.install.Installation("hosting", tmp_path, [machine], {"data": IMAGE}, None).show_plan()
    assert re.search(r"(?s)data1 +- +sda +\d.*sdb .* data, which is kept", capsys.readouterr().err)


STORE = "Amazon EC2 NVMe Instance Storage"
AWS = {"memory_mib": 1000, "disks": [disk(name, gib << 10, content) | {"model": model} for name, gib, content, model in (
    ("nvme0n1", 8, "other", "Amazon Elastic Block Store"), ("nvme1n1", 110, "empty", STORE), ("nvme2n1", 100, "empty", "Amazon Elastic Block Store"),
    ("nvme3n1", 200, "other", "Amazon Elastic Block Store"))]}


def examined(client, lines):
    planned(client, EXAMPLE + lines)
    machines = client.create.read_order("hosting.conf").machines
    for machine in machines:
        client.machine.choose_disks(machine, AWS, "nvme0n1", IMAGE)
    return machines


@pytest.mark.parametrize("lines, expected", [
    ("", ["nvme2n1"] * 4), ("data-disk = system\nphp-disk = /dev/nvme1n1\n", [None, None, "nvme1n1", "nvme1n1"]),
    ("data-disk = nvme0n1, nvme1n1\n", [None, "nvme1n1", "nvme2n1", "nvme2n1"])])
def test_a_disk_that_the_provider_wipes_is_taken_only_by_name(client, tmp_path, capsys, lines, expected):
    """The largest empty disk won, which at AWS is the instance store."""
    machines = examined(client, lines)
    assert [one.data_disk.get("name") for one in machines] == [*expected, None, None]
    client.install.Installation("hosting", tmp_path, machines, dict.fromkeys(("data", "php", "web"), IMAGE), None).show_plan()
    plan = capsys.readouterr().err
    assert re.search(rf"data1 +nvme1n1 +110.0 GiB +{STORE} +none: ephemeral\n", plan)
    assert plan.count("the provider wipes nvme1n1") == expected.count("nvme1n1")


@pytest.mark.parametrize("line, message", [
    ("data-disk = nvme3n1", "data1 (203.0.113.11): found data on nvme3n1, expected an empty disk"),
    ("data-disk = sdb", "found no disk sdb with sectors of 512 bytes, expected one of: system nvme1n1"),
    ("data-disk = 100G", 'hosting.conf:8: data-disk: found "100G", expected a whole disk'), ("php-disk = sdb1", 'found "sdb1"'),
    ("data-disk = sda sdb sdc", "hosting.conf:8: data-disk: found 3 disks")])
def test_a_wrong_data_disk_is_refused(client, line, message):
    assert message in refusal(client, examined, client, line)


def test_the_installer_tells_a_volume_from_an_ephemeral_disk_of_its_size(client):
    machine = examined(client, "")[0]
    disks = [machine.data_disk | {"model": STORE}, machine.data_disk | {"name": "nvme1n1"}]
    assert client.machine.recognise(machine, machine.data_disk, disks, "data") == "nvme1n1"


@pytest.mark.skipif(os.geteuid() != 0, reason="only root mounts")
def test_the_program_reports_the_model_of_a_disk(tmp_path):
    for name, text in {"size": "4096", "queue/logical_block_size": "512", "device/model": f"{STORE}        \n"}.items():
        (tmp_path / "made-up" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "made-up" / name).write_text(text)
    facts = subprocess.check_output(["unshare", "--mount", "sh", "-ec", 'mount --bind "$0" /sys/block; "$1" machine --json', tmp_path, BINARY])
    assert [one["model"] for one in json.loads(facts)["disks"]] == [STORE]


@pytest.mark.parametrize("size", [40_000_000_000, 40 << 30, (40 << 30) + 33 * 512, (40 << 30) + 34 * 512])
@pytest.mark.parametrize("alone", [True, False], ids=["system disk", "second disk"])
def test_a_machine_like_its_partner_can_replace_a_data_node(client, tmp_path, size, alone):
    """A disk of 40 GB was one MiB too small for what sfdisk had made of the same disk."""
    subprocess.run(["truncate", f"--size={size}", "disk"], check=True)
    table = "label: gpt\n" + "start=1MiB, size=2063MiB\n" * alone
    for words, rows in (([], table), (["--append"], "name=supervisor-data\n")):
        subprocess.run(["/usr/sbin/sfdisk", "--quiet", *words, "disk"], input=rows, text=True, check=True)
    made = json.loads(subprocess.check_output(["/usr/sbin/sfdisk", "--json", "disk"]))["partitiontable"]["partitions"][-1]["size"] * 512 >> 20
    facts = {"memory_mib": 1000, "disks": [disk("sda", 2100, "other"), disk("sdb", 0, "empty")]}
    facts["disks"][not alone]["bytes"] = size
    machine = client.machine.Machine("data1", "data", "x")
    client.machine.choose_disks(machine, facts, "sda", IMAGE, made)
    assert machine.data_mib(IMAGE) == made
    assert "or more for the role" in refusal(client, client.machine.choose_disks, machine, facts, "sda", IMAGE, made + 1)


def test_a_damaged_image_and_one_of_another_role_are_refused(client, tmp_path):
    facts = {"id": "web 0 1", "parts": [], "memory_mib": 0, "disk_mib": 1, "command_line": "",
             "blake2b": {"slot.tar": hashlib.blake2b(b"whole").hexdigest()}}
    (tmp_path / "image.json").write_text(json.dumps(facts))
    (tmp_path / "slot.tar").write_bytes(b"whole")
    assert client.images.load_one(tmp_path, "web").id == "web 0 1"
    assert "of the profile web" in refusal(client, client.images.load_one, tmp_path, "php")
    (tmp_path / "slot.tar").write_bytes(b"whol")
    assert "is damaged" in refusal(client, client.images.load_one, tmp_path, "web")


@pytest.mark.parametrize("words", [["erase", "no-such-disk"], ["install", "no-such-disk", "0"], ["join", "x"]])
def test_the_steps_of_an_installation_do_nothing_on_an_ordinary_machine(words):
    done = subprocess.run([BINARY, "machine", *words], stdin=subprocess.DEVNULL, capture_output=True, text=True)
    assert done.returncode == 1 and "was not booted from a disk" in done.stderr
