"""`supervisor -H`, with the images' sshd and the shipped services, on supervisors in network namespaces."""

import contextlib
import json
import os
import pathlib
import pty
import re
import shutil
import subprocess
import sys
import tarfile

import pytest

from operated_cluster import OWN_ADDRESS, Operated, operated, output, pytestmark  # noqa: F401
from settings_cluster import NODES
from supervised import BINARY, DEADLINE_S, TOP, wait_for

NOT_READY = 3  # of `site add`: these nodes make no directories


@pytest.fixture(scope="module")
def running(image_programs):
    with operated(Operated) as cluster:
        yield cluster


@pytest.fixture
def cluster(running):
    yield running
    if off := [name for name, node in running.nodes.items() if not node.alive]:
        running.start(*off)
        running.wait_well()
    if running.config() != running.cluster_file():
        running.apply(running.write(), "--force")


def test_output_errors_and_exit_codes_are_the_nodes_own(cluster):
    for words in (["log", "network"], ["status", "no such 'thing' $(id); `x`"], ["lease", "--nonsense"], ["log", "", "--json"]):
        local, remote = cluster.nodes["php1"].ctl(*words), cluster.run("--node", "php1", *words, code=None)
        assert (remote.returncode, remote.stdout, remote.stderr) == (local.returncode, local.stdout, local.stderr)


def test_all_nodes_respond_in_the_order_of_the_file(cluster):
    assert re.findall(r"(?m)^(\w+): .* the link is up$", cluster.run("log", "network", "--node=all").stdout) == list(NODES)
    rows = [json.loads(line) for line in cluster.run("--node", "all", "status", "--json").stdout.splitlines()]
    assert [(row["node"], row["output"]["node"]) for row in rows] == [(name, name) for name in NODES]
    cluster.run("--node=all", "status", "settings-store", code=1)


def test_the_php_nodes_are_asked_for_outgoing_connections(cluster):
    errors = cluster.run("outgoing", "--to", "192.0.2.7", "--at", "2027-01-05 14:32", key="read", code=1).stderr
    assert re.findall(r"(?m)^(\w+): .*found no records", errors) == [name for name in NODES if name.startswith("php")]


@pytest.mark.parametrize("words, message", [
    ("--node=all poweroff", "can take all sites offline"), ("--node=all site add b.example --yes", "one node only"),
    ("--node=all site rename a.example b.example --yes", "one node only"), ("--node=all database dump a.example", "one node only"),
    ("reboot", "needs --node"), ("--node=php9 status", "expected one of: data1"), ("--node", "needs a name"), ("", "expected a verb"),
    ("status --clustre", "found --clustre"), ("-H other status", "known clusters: testing"), ("statsu", "did you mean status"),
])
def test_wrong_usage_is_explained(cluster, words, message):
    assert message in cluster.run(*words.split(), code=2).stderr


def test_a_role_limits_its_key_and_each_command_is_logged(cluster):
    pid = cluster.sites("web1")
    restart = ("--node=web1", "restart", "site@a.example")
    assert "needs the role operate, and this key has the role read" in cluster.run(*restart, key="read", code=1).stderr
    assert cluster.sites("web1") == pid
    cluster.run(*restart, key="operate")
    assert cluster.sites("web1") != pid
    assert "needs the role admin" in cluster.run("site", "add", "b.example", "--yes", key="operate", code=1).stderr
    cluster.run("--node=web1", "why", "x" * 2000 + "\n[1] forged", key="read", code=None)

    log = wait_for("the log", lambda: "forged" in (text := cluster.audit_log("web1")) and text)
    for key, end in (("read", "refused"), ("operate", "exit code 0")):
        fingerprint = output("ssh-keygen", "-lf", cluster.directory / f"{key}.pub").split()[1]
        line = re.escape(f"{fingerprint} ({key}@test) from {OWN_ADDRESS}: restart site@a.example")
        assert re.search(rf"(\[\d+\]) {line}\n.* \1 {end}", log), log
    assert "x?[1] forged" in log


def test_plain_ssh_runs_verbs_and_nothing_else(cluster):
    assert cluster.ssh("version").stdout == output(BINARY, "version")
    for words, message in (([], "no shell"), (["/bin/sh"], "unknown verb"), (["worker pause 0"], "not available"),
                           (["members --watch --exec=/bin/sh"], "not available"), (["-tt", "version"], "PTY allocation request failed"),
                           (["-W", f"{cluster.network.address(1)}:7922"], "forwarding failed")):
        done = cluster.ssh(*words)
        assert done.returncode != 0 and message in done.stderr, words


def test_a_stranger_is_refused_and_so_is_an_admins_key_from_a_php_node(cluster):
    assert "permission denied" in cluster.run("--node=web1", "version", key="stranger", code=255).stderr
    assert "permission denied" in cluster.run("--node=data1", "version", inside=cluster.network.name(2), code=255).stderr


def test_an_installer_that_refuses_the_key_is_not_waited_for(cluster, tmp_path):
    """The client tried for 15 minutes, and then blamed a firewall. To ssh, a node is the same as an installer."""
    shutil.copy(cluster.folder("stranger") / "ssh_config", tmp_path)
    shutil.copy(cluster.host_keys, tmp_path / "installing_hosts")
    script = ("import pathlib\nfrom installation import install, machine\n"
              f"one = machine.Machine('data1', 'data', 'x', '{cluster.network.address(0)}', stock=False)\n"
              f"install.Installation('testing', pathlib.Path('{tmp_path}'), [one], {{}}, None).write_disks([], [])")
    said = subprocess.run(["nsenter", f"--net=/run/netns/{cluster.network.hub}", sys.executable, "-Bc", script], cwd=pathlib.Path(TOP, "client"),
                          capture_output=True, text=True, timeout=3 * DEADLINE_S, check=False).stderr.partition("ClientError: ")[2]
    assert "none of your SSH keys is an operator-key" in said and "`Host *.testing`" in said and "firewall" not in said


def test_a_node_cannot_pass_for_another_whatever_ssh_config_says(cluster, tmp_path):
    folder = shutil.copytree(cluster.folder("admin"), tmp_path / "copy")
    with open(folder / "ssh_config", "a", encoding="utf-8") as file:
        file.write(f"HostName {cluster.network.address(2)}\nStrictHostKeyChecking no\nUserKnownHostsFile /dev/null\n")
    assert "not the pinned one" in cluster.run("--node=data1", "version", cluster=str(folder), code=255).stderr
    cluster.run("--node=php1", "version", cluster=str(folder))


@pytest.fixture
def laptop(cluster):
    """Gives the folder of a client that has only the admin's key."""
    cluster.folder("new").mkdir(parents=True)
    shutil.copy(cluster.folder("admin") / "ssh_config", cluster.folder("new"))
    yield cluster.folder("new")
    shutil.rmtree(cluster.folder("new"))


def connect_at_terminal(cluster, address, typed):
    keyboard, terminal = pty.openpty()
    os.write(keyboard, typed)
    done = subprocess.run(cluster.command("cluster", "connect", address, key="new"), stdin=terminal, capture_output=True, text=True,
                          timeout=3 * DEADLINE_S, check=False)
    os.close(keyboard)
    os.close(terminal)
    return done


def test_a_new_laptop_needs_a_key_and_one_address(cluster, laptop):
    """The commands that printed the cluster file and the host keys needed the lost folder."""
    refused = connect_at_terminal(cluster, cluster.network.address(3), b"no\n")
    assert refused.returncode == 1 and os.listdir(laptop) == ["ssh_config"], refused.stderr
    for _, fingerprint, name, _ in map(str.split, output("ssh-keygen", "-lf", cluster.folder("admin") / "known_hosts").splitlines()):
        assert re.search(rf"{name} .* {re.escape(fingerprint)} +new", refused.stderr), refused.stderr
    assert connect_at_terminal(cluster, f"{cluster.network.address(3)}:7922", b"yes\n").returncode == 0
    for name in ("known_hosts", "cluster.json"):
        assert (laptop / name).read_text() == (cluster.folder("admin") / name).read_text()
    cluster.run("version", key="new")


def test_connect_learns_the_name_of_the_cluster(cluster, laptop):
    (laptop / "ssh_config").unlink()
    command = cluster.command("cluster", "connect", cluster.network.address(0), "--yes", key="new", cluster=None)
    said = output("ssh-agent", "sh", "-ec", 'ssh-add -q "$0"; "$@"', cluster.directory / "admin", *command)
    assert "next: supervisor -H testing status" in said and (laptop / "cluster.json").exists()


def test_connect_replaces_a_pinned_key_only_at_a_terminal_and_by_a_known_node(cluster, laptop):
    other = " ".join(cluster.public("stranger").split()[:2])
    (laptop / "known_hosts").write_text(pinned := re.sub("data1 .*", f"data1 {other}", cluster.host_keys.read_text()))
    for number, message in ((0, "not pinned for the cluster testing"), (1, "does not accept another host key for data1")):
        assert message in cluster.run("cluster", "connect", cluster.network.address(number), "--yes", key="new", code=1).stderr
    assert (laptop / "known_hosts").read_text() == pinned
    assert "CHANGED" in connect_at_terminal(cluster, cluster.network.address(1), b"yes\n").stderr
    cluster.run("--node=data1", "version", key="new")


def test_connect_works_while_a_node_is_down_and_does_not_trust_it_later(cluster, laptop):
    cluster.stop("web1")
    assert "of 3 of 4 nodes" in cluster.run("cluster", "connect", cluster.network.address(0), "--yes", key="new").stdout
    cluster.start("web1")
    cluster.wait_well()
    assert "its host key is not pinned" in cluster.run("--node=web1", "version", key="new", code=255).stderr


def test_connect_names_what_is_wrong(cluster, laptop):
    address = cluster.network.address(0)
    for word, how, code, message in ((f"{address}:ssh", {}, 2, "ADDRESS:PORT"), ("a\nProxyCommand x", {}, 1, "expected an IPv4 address"),
                                     (f"{address}:9", {}, 255, "refused"), (address, {"key": "stranger"}, 255, "permission denied")):
        assert message in cluster.run("cluster", "connect", word, "--yes", **{"key": "new"} | how, code=code).stderr
    assert os.listdir(laptop) == ["ssh_config"]


def test_a_jump_host_an_agent_and_a_hosts_own_sshd_work(cluster, tmp_path):
    """The client runs on php1, from where only the jump host leads in."""
    folder = shutil.copytree(cluster.folder("admin"), tmp_path / "copy")
    key = cluster.directory / "admin"
    (tmp_path / "sshd.conf").write_text(f"HostKey {key}\nAuthorizedKeysFile {key}.pub\nStrictModes no\nUsePAM no\n"
                                        f"SetEnv PATH={os.path.dirname(BINARY)}\n")
    stored = json.loads((folder / "cluster.json").read_text())
    stored["nodes"].append({"name": "host3", "role": "host", "address": OWN_ADDRESS, "operates": False})
    (folder / "cluster.json").write_text(json.dumps(stored))
    (tmp_path / "passwd").write_text("root:*:0:0::/:/bin/sh\nsshd:*:1:1::/:/bin/false\n")
    (tmp_path / "jump").write_text(f"mount --bind {tmp_path}/passwd /etc/passwd; mount -t tmpfs run /run; mkdir -m 755 /run/sshd\n"
                                   f"[ ! -e /etc/shadow ] || mount --bind /dev/null /etc/shadow; exec /usr/sbin/sshd -i -f {tmp_path}/sshd.conf\n")
    (folder / "ssh_config").write_text("Host data?.testing\nProxyJump jump\nHost jump host3.testing\n"
                                       "StrictHostKeyChecking no\nUserKnownHostsFile /dev/null\n"
                                       f"ProxyCommand nsenter --net=/run/netns/{cluster.network.hub} unshare --mount sh -e {tmp_path}/jump\n")
    with subprocess.Popen(["ssh-agent", "-D", "-a", tmp_path / "agent"], stdout=subprocess.PIPE) as agent:
        try:
            wait_for("the agent", (tmp_path / "agent").exists)
            environment = ("env", f"SSH_AUTH_SOCK={tmp_path}/agent")
            output(*environment, "ssh-add", key)
            assert "a.example" in output(*environment, *cluster.command("site", "list", cluster=str(folder), inside=cluster.network.name(2)))
            assert output(*environment, *cluster.command("--node=host3", "version", cluster=str(folder))) == output(BINARY, "version")
        finally:
            agent.terminate()


def test_status_warns_until_backups_messages_and_mail_are_set_up_or_declined(cluster):
    """A cluster without any backup was OK."""
    def warnings():
        return re.findall(r"(?m)^WARNING: .* `(\S+) = none`\n +supervisor -H testing help \1$", cluster.run("status", code=None).stdout)

    def change(edit, code=0):
        return cluster.run("apply", "-", "--yes", feed=edit(cluster.config()), code=code).stderr

    assert warnings() == ["backup", "notify", "mail-relay"] and "restic" in cluster.run("help", "backup").stdout
    change(lambda text: "backup = none\nnotify = None\n" + text)
    assert warnings() == ["mail-relay"]
    assert "and a recipient" in change(lambda text: f"notify = http://{OWN_ADDRESS}/\n" + text, code=1)
    change(lambda text: "mail-relay = none\n" + text)
    assert "none`" not in cluster.run("status", code=None).stdout


def test_a_name_with_a_sharp_s_is_not_that_of_its_neighbour(cluster):
    """Python's codec made strasse.example of it."""
    hosts = {"strasse.example": "strasse.example", "Straße.example.": "xn--strae-oqa.example"}
    for typed in hosts:
        cluster.run("site", "add", typed, "--yes", code=NOT_READY)
    assert {typed: json.loads(cluster.run("site", "show", typed, "--json").stdout)["host"] for typed in hosts} == hosts
    cluster.run("site", "remove", "straße.example", "--yes")
    assert "expected a site" in cluster.run("site", "show", "straße.example", code=1).stderr
    assert "has no site" in cluster.run("site", "export", "straße.example", code=1).stderr


def test_a_node_knows_what_production_lacks_and_one_command_adds_the_new_settings(cluster):
    def lacks():
        return json.loads(cluster.run("site", "list", "--json").stdout)["lacks"]

    assert lacks() == ["backups (key backup)", "a mail relay (key mail-relay)", "a second admin (key operator-key)", "messages (key notify)"]
    more = f"operator-key = admin {cluster.public('stranger')}\nnotify = http://{OWN_ADDRESS}/\nidle-stop = never\n"
    cluster.run("apply", "-", "--yes", feed=more + cluster.config())
    assert "--yes applies it" in cluster.run("cluster", "defaults", code=1).stderr
    assert "+ unknown-hosts = refuse" in cluster.run("cluster", "defaults", "--yes").stdout
    assert "nothing is different" in cluster.run("cluster", "defaults").stdout
    assert lacks() == ["backups (key backup)", "a mail relay (key mail-relay)"]


def test_sites_are_added_and_removed_and_never_inherit_a_user(cluster):
    def users():
        return {site["host"]: site["user"] for site in json.loads(cluster.run("site", "list", "--json", key="read").stdout)["sites"]}

    before = cluster.run("config").stdout
    assert "--yes applies it" in cluster.run("site", "add", "b.example", code=1).stderr
    added = cluster.run("site", "add", "B.example", "names=x.example y.example", "--yes", code=NOT_READY)
    assert "+ names = x.example y.example" in added.stdout and "if applied" not in added.stderr
    assert "site show b.example" in added.stderr and " fill " not in added.stdout
    cluster.wait_sites("a.example", "b.example")
    (cluster.data / "b.example").mkdir()
    os.chown(cluster.data / "b.example", users()["b.example"], 0)
    assert "exists already" in cluster.run("site", "add", "b.example", "--yes", code=1).stderr
    assert "stay on the disks" in cluster.run("site", "remove", "b.example", "--yes").stderr
    assert cluster.run("config").stdout == before

    cluster.run("site", "add", "münchen.example", "--yes", code=NOT_READY)
    assert "--old-data" in cluster.run("site", "add", "b.example", "--yes", code=1).stderr
    cluster.run("site", "add", "b.example", "--old-data", "--yes", code=NOT_READY)
    assert users() == {"a.example": 1001, "b.example": 1002, "xn--mnchen-3ya.example": 1003}
    (cluster.data / "b.example").rmdir()


@pytest.mark.parametrize("words, message", [
    (["add", "c.example]\nuser = 1001\n[site d.example"], "expected a host name"),
    (["add", "c.example", "quota=1G\n[site d.example]"], "on one line"), (["add", "c.example", "names=d.example \\ "], "on one line"),
    (["add", "c.example", "database"], "KEY=VALUE"), (["add", "c.example", "uplod=1M"], 'did you mean "upload"'),
    (["add", "c.example", "upload=1M, if applied: 2M"], 'upload: found "1M, if applied: 2M"'), (["remove", "data1"], "there is no site data1"),
])
def test_a_wrong_edit_changes_nothing(cluster, words, message):
    done = cluster.nodes["data1"].ctl("site", *words, "--yes")
    assert done.returncode == 1 and message in done.stderr
    assert cluster.config() == cluster.cluster_file()


def test_a_new_site_gets_apache_unless_somebody_declines(cluster):
    """A folder with a password in its .htaccess was public."""
    def lines(*keys):
        return re.findall(r"(?m)^\+ (htaccess.*)", cluster.run("site", "add", "new.example", *keys, code=1).stdout)

    assert [lines(), lines("htaccess=no"), lines("htaccess=")] == [["htaccess = yes"], ["htaccess = no"], []]
    for usual, expected in (("new-site = cache=1h\n", ["htaccess = yes"]), ("new-site = htaccess=no\n", ["htaccess = no"]), ("", ["htaccess = yes"])):
        cluster.run("apply", "-", "--yes", feed=usual + re.sub(r"(?m)^new-site.*\n", "", cluster.config()))
        assert lines() == expected


def test_apply_refuses_an_unknown_key_for_new_sites(cluster):
    said = cluster.run("apply", "-", "--yes", feed="new-site = uplod=1M\n" + cluster.config(), code=1).stderr
    assert 'not applied: cluster.conf:1: new-site: uplod: unknown key in site, did you mean "upload"' in said


def test_removing_a_site_keeps_the_rest_of_a_file_from_windows(cluster):
    section = "\n[site b.example] # b\naddress = nfs\n# of b\nnames = x.example \\\n  y.example\n"
    rest = "\n# about c\n[share c.example]\naddress = nfs"
    cluster.run("apply", "-", "--yes", feed="\ufeff" + (cluster.cluster_file() + section + rest).replace("\n", "\r\n"))
    cluster.run("site", "remove", "b.example", "--yes")
    assert cluster.config() == cluster.cluster_file() + rest + "\n"
    cluster.run("site", "add", "d.example", "--yes", code=NOT_READY)
    cluster.wait_sites("a.example", "c.example", "d.example")


@pytest.mark.parametrize("typed, code", [(b"n\n", 1), (b"y\n", 0), (None, 1)])
def test_apply_reads_a_local_file_and_asks_at_the_local_terminal(cluster, typed, code):
    """None: the file has an error, and the command ends without a question."""
    path = cluster.write(cluster.cluster_file() + ("upload = 5M\n" if typed else "uplod = 5M\n"))
    keyboard, terminal = pty.openpty()
    os.write(keyboard, typed or b"")
    done = subprocess.run(cluster.command("apply", path, "--force"), stdin=terminal, capture_output=True, text=True, timeout=DEADLINE_S)
    os.close(keyboard)
    os.close(terminal)
    assert (done.returncode, "Apply it? [y/N]" in done.stderr, "= 5M\n" in cluster.config()) == (code, bool(typed), code == 0), done.stderr


def test_an_outdated_file_and_half_a_file_are_refused(cluster):
    cluster.run("site", "add", "c.example", "--yes", code=NOT_READY)
    old = cluster.write()
    os.utime(old, (1000, 1000))
    assert "before the present settings" in cluster.run("apply", old, "--yes", code=1).stderr
    assert "incomplete" in cluster.ssh("--", f"--input={len(cluster.config())} apply - --yes", feed=cluster.cluster_file()).stderr
    assert "c.example" in cluster.config()


@pytest.mark.parametrize("saved", [str, lambda text: "\ufeff" + text.replace("\n", "\r\n"), lambda text: "balance = sticky\n" + text])
def test_an_edited_copy_does_not_undo_the_change_of_a_colleague(cluster, saved):
    """Only the file's time was compared, and editing renews that."""
    def apply(text, *options, code=0):
        return cluster.run("apply", "-", "--yes", *options, feed=saved(text), code=code)

    early = cluster.run("config").stdout + "upload = 5M\n"
    cluster.run("site", "add", "colleague.example", "--yes", code=NOT_READY)
    cluster.run("site", "set", "a.example", "upload=4M", "--yes")
    refused = apply(early, code=1)
    assert "- [site colleague.example]" in refused.stdout and "conflict: [site a.example] upload" in refused.stderr
    late = cluster.run("config").stdout + "upload = 5M\n"
    assert f"cluster.conf:{len(saved(late).splitlines()) + 1}: usr" in apply(late + "usr = 7\n", code=1).stderr
    apply(late)
    assert "nothing is different" in apply(late).stdout
    assert "merged" in apply(early.replace("upload = 5M", "workers = 3")).stderr
    stored = pathlib.Path(cluster.nodes["php1"].supervised.config, "cluster.conf").read_text()
    assert "colleague" in stored and "5M" in stored and "workers = 3" in stored and "#: version" not in stored
    apply(early, "--force")
    assert "colleague" not in cluster.config()


def test_an_open_question_gives_way_to_the_next_command(cluster):
    """An operator went to lunch at "Apply it?", and no restore could suspend its site."""
    keyboard, terminal = pty.openpty()
    with subprocess.Popen(cluster.command("--node=data1", "site", "set", "a.example", "workers=3"), stdin=terminal, stderr=subprocess.PIPE) as asking:
        try:
            said = b""
            while b"[y/N]" not in said:
                said += asking.stderr.read1() or pytest.fail(said.decode())
            cluster.run("--node=data1", "site", "add", "urgent.example", "--yes", code=NOT_READY)
        finally:
            os.write(keyboard, b"y\n")
        assert b"[y/N]" not in asking.stderr.read(), "the differences are the same"
    os.close(keyboard)
    os.close(terminal)
    assert asking.returncode == 0 and "urgent" in cluster.config() and "workers = 3" in cluster.config()


def test_the_events_have_what_was_asked_and_its_result(cluster):
    """A preview of upload=7M was recorded as `ran: site set … upload=`, the command that removes the key."""
    events = pathlib.Path(f"/proc/{cluster.nodes['data1'].supervised.main_pid()}/root/run/events")
    events.mkdir(exist_ok=True)
    for keys, code in (("upload=7M", 1), ("upload=7M --yes", 0), ("upload= --yes", 0), ("haeder=hunter2 PHP=hunter2 password=hunter2", 1)):
        cluster.run("--node=data1", "site", "set", "a.example", *keys.split(), code=code)
    text = "".join(path.read_text() for path in sorted(events.glob("command*"), reverse=True))
    assert re.findall(rf"{OWN_ADDRESS} (.*): site set a.example (.*)", text)[-8:] == [
        (word, keys) for keys, result in (("upload=7M", "failed with exit code 1"), ("upload=7M --yes", "succeeded"), ("upload= --yes", "succeeded"),
                                          ("haeder=... PHP=... password=...", "failed with exit code 1")) for word in ("asked", result)]


def test_only_an_admin_sees_tokens_and_passwords(cluster):
    """The role `read` found them in the cluster file, in the log of commands and in the events."""
    top = "Notify = http://127.0.0.1/a \\\n http://127.0.0.1/hunter2\nheartbeat = http://127.0.0.1/hunter2\n# notify = http://127.0.0.1/hunter2\n"
    top += "new-site = php=mysqli.default_pw=hunter2\n"
    cluster.run("apply", "-", "--yes", feed=top + cluster.config() + "cron = 0 0 1 1 * php a.php hunter2\nupload = 5M # hunter2\n")
    events = pathlib.Path(f"/proc/{cluster.nodes['data1'].supervised.main_pid()}/root/run/events")
    events.mkdir(exist_ok=True)
    cluster.run("--node=data1", "site", "add", "s.example", "php=mysqli.default_pw=hunter2", "header=X-Token: hunter2", "--yes", code=NOT_READY)
    for words in ("-dpassword=hunter2", "wp.phar --user_pass=hunter2", "last.php hunter2"):
        cluster.ssh(f"run a.example php {words}")
    log = wait_for("the log", lambda: "php last.php" in (text := cluster.audit_log("data1")) and text)
    for text in (log, "".join(path.read_text() for path in events.iterdir())):
        assert "site add s.example php=... header=... --yes" in text and "run a.example php wp.phar ..." in text and "hunter2" not in text
    assert cluster.run("config").stdout.count("hunter2") == 8
    for key in ("read", "operate"):
        copy = cluster.run("config", key=key).stdout
        assert "upload = 5M" in copy and "hunter2" not in copy + cluster.run("config", "--json", key=key).stdout
    assert "s.example" in output(BINARY, "config", cluster.write(copy)), "it is still a cluster file, for `cluster connect`"
    assert "lacks the secret keys" in cluster.run("apply", "-", "--yes", "--force", feed=copy, code=1).stderr


def test_an_admin_cannot_lock_himself_out(cluster):
    for text in (cluster.cluster_file().replace("= admin", "= read"), re.sub("operator-key.*", "", cluster.cluster_file())):
        assert "your own key" in cluster.run("apply", "-", "--yes", "--force", feed=text, code=1).stderr


@contextlib.contextmanager
def following(cluster, node):
    with subprocess.Popen(cluster.command(f"--node={node}", "log", "network", "--follow", key="read"), stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True) as client:
        try:
            assert "the link is up" in client.stdout.readline()
            yield client
        finally:
            client.terminate()


def test_a_removed_key_loses_its_running_commands(cluster):
    with following(cluster, "php1") as client:
        cluster.run("apply", "-", "--yes", feed=re.sub("operator-key = read.*", "", cluster.cluster_file()))
        assert "has lost its role" in client.communicate(timeout=DEADLINE_S)[1]
    cluster.run("--node=php1", "version", key="read", code=255)


@pytest.mark.parametrize("node", ["web1", "all"])
def test_an_interrupted_command_leaves_nothing_running(cluster, node):
    def left():
        return re.findall(r".*(?:log network --follow|-- \w+\.testing).*", output("ps", "-eww", "-o", "args"))

    with following(cluster, node):
        assert left()
    wait_for("all have ended", lambda: not left())


@pytest.mark.timed("the node waits five seconds for its client")
def test_the_response_to_poweroff_arrives(cluster):
    done = cluster.run("--node=web1", "poweroff", key="operate", code=None)
    cluster.nodes["web1"].supervised.process.wait(DEADLINE_S)
    cluster.stop("web1")
    assert done.returncode == 0, done.stderr


def test_the_client_works_without_the_first_data_node_and_says_that_it_is_down(cluster):
    cluster.stop("data1")
    cluster.run("site", "add", "c.example", "--yes", code=NOT_READY)
    cluster.wait_sites("a.example", "c.example")
    assert "data1 is down" in cluster.run("status", "--cluster", key="read", cluster=None, code=None).stdout
    done = cluster.run("version", code=255)
    assert len(done.stdout.splitlines()) == 3 and done.stderr.startswith("data1: ")


def test_status_has_the_view_of_the_other_nodes_when_no_data_node_responds(cluster):
    for name in ("data1", "data2"):
        cluster.stop(name)
    report = json.loads(cluster.run("status", "--json", code=None).stdout)
    assert {node["name"]: bool(node["version"]) for node in report["nodes"]} == {name: not name.startswith("data") for name in NODES}
    assert report["state"] != "ok"


def test_the_support_archive_has_logs_and_no_secret(cluster, tmp_path):
    cluster.apply(cluster.write(cluster.cluster_file() + "# hunter2\nheader = X-Token: \\\n  hunter2\nupload = 5M # hunter2\n"), "--force")
    assert "hunter2" in cluster.nodes["php1"].ctl("log", "php-cgi@a.example").stdout
    cluster.run("support", tmp_path / "support.tgz", key="read")
    with tarfile.open(tmp_path / "support.tgz") as archive:
        files = {member.name.partition("/")[2]: archive.extractfile(member).read().decode() for member in archive}
    for node in NODES:
        assert "the link is up" in files[f"{node}/log/network.log"] and "upload = 5M" in files[f"{node}/config.txt"]
    for secret in ("hunter2", "needs the role", *(node.keys["secret-key"] for node in cluster.nodes.values())):
        assert [name for name, text in files.items() if secret in text] == []


def test_wrong_keys_and_ports_are_named_with_their_line(cluster, tmp_path):
    key = cluster.public("stranger")
    for line, message in ((f"operator-key = {key}", ':1: operator-key: found "ssh-ed25519", expected read, operate or admin'),
                          ("operator-key = admin ~/.ssh/id.pub", "what is in that file"), ("operator-key = admin", ".pub file"),
                          (f"operator-key = read {key}\noperator-key = admin {key}", ":2: operator-key: found the key of an earlier line"),
                          ("ssh-port = 7922", "which ssh-port uses too")):
        path = cluster.write(f"{line}\n{cluster.cluster_file()}")
        assert message in cluster.run("cluster", "connect", path, cluster.host_keys, key="new", cluster=None, code=1).stderr
    lines = cluster.host_keys.read_text().splitlines()
    for text, message in (("\r\n".join(lines[1:]), "no key for data1"), (f"\n{lines[0][:-1]}", 'keys:2: found "data1')):
        (tmp_path / "keys").write_text(text)
        assert message in cluster.run("cluster", "connect", cluster.write(), tmp_path / "keys", key="new", cluster=None, code=1).stderr
    assert not cluster.folder("new").exists()


def test_the_host_key_of_a_secret_key_never_changes(tmp_path):
    """Clients have pinned it."""
    (tmp_path / "node.conf").write_text(f"name = data1\nsecret-key = {'B' * 42}A=\n")
    assert output("env", f"SUPERVISOR_CONFIG={tmp_path}", BINARY, "host-key") == (
        "data1 ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIL1EJUJJGdNryIYTxaq2sm+emICUNvb6v2DDpWr3nUFk\n")
