"""How `cluster create` becomes root on a rented machine. Many providers close root's login, and no installation could begin there.

ssh starts the machine's sshd as its proxy, in namespaces without a network.
"""

import subprocess

import pytest

from installation_plan import EXAMPLE, client, planned, refusal  # noqa: F401
from supervised import BINARY, wait_for
from unpacked import needs_programs

pytestmark = needs_programs

USERS = {"root": 0, "sshd": 1, "debian": 1500, "guest": 1501}
CLOSED = r'''command="echo 'Please login as the user \"debian\" rather than the user \"root\".';exit 142" '''  # as by cloud-init


@pytest.fixture
def run(client, tmp_path):  # noqa: F811
    """Gives a function that runs a script on the machine that hosting.conf names by that word."""
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / "key"], check=True)
    files = {"passwd": "".join(f"{name}:x:{uid}:{uid}::/:/bin/sh\n" for name, uid in USERS.items()),
             "shadow": "".join(f"{name}:*:19000::::::\n" for name in USERS),
             "sudoers": "Defaults env_reset, use_pty, !fqdn, !syslog\ndebian ALL=(ALL) NOPASSWD:ALL\nguest ALL=(ALL) ALL\n",
             "sshd.conf": f"HostKey {tmp_path}/key\nAuthorizedKeysFile /run/keys/%u\nStrictModes no\nUsePAM no\n",
             "machine": f"cd {tmp_path}; for name in passwd shadow sudoers; do mount --bind $name /etc/$name; done\n"
                        "mount -t tmpfs -o mode=755 run /run; mount -t tmpfs shm /dev/shm; mkdir -m 755 /run/sshd; cp -r keys /run\n"
                        f"chmod -R a+rX /run/keys; exec /usr/sbin/sshd -i -f {tmp_path}/sshd.conf\n",
             "ssh_config": f"IdentityFile {tmp_path}/key\nIdentitiesOnly yes\nStrictHostKeyChecking no\nUserKnownHostsFile /dev/null\n"
                           f"LogLevel error\nProxyCommand unshare --mount --net sh -e {tmp_path}/machine\n"}
    (tmp_path / "keys").mkdir()
    for name, text in (files | {f"keys/{user}": (tmp_path / "key.pub").read_text() for user in USERS}).items():
        (tmp_path / name).write_text(text)
    (tmp_path / "sudoers").chmod(0o440)

    def run_script(word, script):
        planned(client, EXAMPLE.replace("203.0.113.11", word))
        return client.stock.run(tmp_path, client.create.read_order("hosting.conf").machines[0], script)
    return run_script


@pytest.mark.parametrize("word, by", [("rented", ""), ("root@rented", ""), ("debian@rented", "debian")])
def test_the_program_arrives_whole_and_runs_as_root(run, word, by):
    assert run(word, f'id -u; echo "$SUDO_USER"; cmp supervisor {BINARY}') == ["0", by]


def test_the_last_step_outlives_sudo_and_the_connection(client, run, tmp_path):  # noqa: F811
    script = client.stock.BOOT.replace("worker take-over boot", f"version >{tmp_path}/said")
    assert "take-over" not in script
    run("debian@rented", script)
    wait_for("the program", lambda: (tmp_path / "said").exists() and (tmp_path / "said").read_text())


def test_a_login_that_cannot_become_root_is_explained(client, run, tmp_path):  # noqa: F811
    assert "expected that guest may use sudo without a password" in refusal(client, run, "guest@rented", "true")
    (tmp_path / "keys/root").write_text(CLOSED + (tmp_path / "key.pub").read_text())
    assert refusal(client, run, "rented", "true") == "data1 (rented): root may not log in: name the machine as debian@rented"
