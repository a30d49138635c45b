"""docs/troubleshoot/hacked.md on six VMs, with the settings of `cluster create`."""

import os
import pathlib
import subprocess

import peers
from cloud import OPERATOR, Cloud, address_of, run
from day_two import NUMBERS, REPOSITORY, WEB, DayTwo, pytestmark  # noqa: F401
from hosting import get
from runbook import SITE, Runbook

PART = "scenarios"
QUOTA_MIB = 80


def shell(cloud: Cloud, commands: str) -> str:
    environment = cloud.environment | {"PATH": f"{os.path.dirname(cloud.program)}:{cloud.environment['PATH']}"}
    done = subprocess.run(["bash", "-euo", "pipefail", "-c", commands], cwd=cloud.folder, env=environment, input="", capture_output=True, text=True)
    assert done.returncode == 0, commands + done.stdout + done.stderr
    return done.stdout


def create(cloud: Cloud) -> DayTwo:
    hosting = DayTwo(cloud)
    hosting.create()
    for name in ("data1", "data2"):
        hosting.do("--node", name, "machine", "secrets", "-", input=hosting.do("--node", name, "machine", "secrets").stdout + peers.SECRETS)
    settings = hosting.do("config").stdout.replace("quota = 5G", f"quota = {QUOTA_MIB}M")
    hosting.do("apply", "-", "--yes", input=f"mail-relay = {OPERATOR}\nbackup = {REPOSITORY}\n{settings}")
    return hosting


def test_the_commands_of_the_page_clean_a_hacked_site(tmp_path: pathlib.Path) -> None:
    cloud = Cloud(tmp_path)
    run("ssh-keygen", "-qt", "ed25519", "-N", "", "-f", tmp_path / "key")
    (tmp_path / "seed").write_text(admin := f"operator-key = admin {(tmp_path / 'key.pub').read_text()}")
    for role, *options in (("data", "--with", "mariadb", "restic"), ("php",), ("web",)):
        cloud.bake(f"images/{role}", role, "--seed", "seed", *options)
    machines = "".join(f"{name[:-1]} = {address_of(number)}\n" for name, number in NUMBERS.items())
    (tmp_path / "hosting.conf").write_text(f"cluster = hosting\nsite = {SITE}\n{admin}{machines}")
    rest = peers.rest_server(tmp_path / "rest", f"{OPERATOR}:8000")  # may fetch it, so before the network is left
    with cloud.open(), peers.running(rest):
        hosting = create(cloud)
        Runbook(tmp_path, lambda commands: shell(cloud, commands), lambda path: get(WEB, path, site=SITE), OPERATOR).follow()

        def php(code: str) -> str:
            return str(hosting.do("run", SITE, "--", "php", "-r", code).stdout)
        php("file_put_contents('archive', str_repeat('x', 2 << 20));")  # the NFS client rounds up to whole MiB
        assert php("echo disk_total_space('.') >> 20, ' ', disk_free_space('.') >> 20;") == f"{QUOTA_MIB} {QUOTA_MIB - 2}"
        (tmp_path / "more").mkdir()
        (tmp_path / "more/lock.php").write_text("<?php echo (int)chmod(__DIR__, 0);")
        hosting.do("fill", SITE, "more")
        Runbook.wait_for("a page that locks all out", lambda: get(WEB, "/lock.php", site=SITE) == (200, "1"))
        Runbook.wait_for("`run` repairs it", lambda: php("echo 1;") == "1" and hosting.do("files", "list", SITE).stdout.split()[2] == "0750")
        Runbook.wait_for("the shop", lambda: get(WEB, "/", site=SITE) == (200, "users: 0"))
