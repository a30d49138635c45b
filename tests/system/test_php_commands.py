"""`ssh SITE@HOST php …` and `supervisor run`, with the real sshd and PHP in the shipped sandboxes."""

import json
import pathlib
import subprocess

import pytest

from site_owners import Customers, pytestmark  # noqa: F401
from supervised import BINARY, TOP, wait_for


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with Customers(tmp_path_factory.mktemp("commands")) as running:
        yield running


def as_owner(site, key="bob"):
    return ["ssh", *site.options(key), "b.example@127.0.0.1", "php"]


def as_operator(site):
    return [BINARY, "run", "b.example", "--", "php"]


@pytest.mark.parametrize("client", [as_owner, as_operator])
def test_a_command_runs_as_the_site_and_reaches_no_neighbour(site, client):
    done = site.in_network(*client(site), input="""<?php fwrite(STDERR, 'message');
        proc_close(proc_open([PHP_BINARY, '-r', 'file_put_contents("made", ini_get("memory_limit"));'], [], $pipes));
        echo json_encode([posix_geteuid(), getcwd(), file_get_contents('made'), @scandir('/srv/a.example'),
            @file_get_contents('/run/ssh/keys'), (bool)@stream_socket_client('unix:///run/command-a.example')]); exit(3);""")
    assert (done.returncode, done.stderr) == (3, "message")
    assert json.loads(done.stdout) == [1002, "/srv/b.example", str(128 << 20), False, False, False]


def test_arguments_arrive_as_typed_and_stay_out_of_the_log(site):
    words = ["", "a b", "\"'\\", "$HOME;*\n", "--json", "--password=hidden"]
    assert json.loads(site.in_network(*as_operator(site), "-r", "echo json_encode($argv);", "--", *words).stdout)[1:] == words
    wait_for("the log", lambda: "operator: php -r\n" in site.ctl("log", "command@b.example").stdout)
    assert "hidden" not in site.ctl("log", "command@b.example").stdout


def test_a_compressed_phar_runs(site):
    done = site.in_network(*as_owner(site), "-dphar.readonly=0", input=r"""<?php $phar = new Phar('tool.phar');
        $phar['main.php'] = '<?php echo __FILE__, " ", $argv[1];';
        $phar->setStub("#!/usr/bin/env php\n" . Phar::createDefaultStub('main.php'));
        $phar->compressFiles(Phar::GZ);""")
    assert done.returncode == 0, done.stderr
    assert site.in_network(*as_owner(site), "tool.phar", "list").stdout == "phar:///srv/b.example/tool.phar/main.php list"


def test_a_backup_key_runs_nothing(site):
    done = site.in_network(*as_owner(site, "backups"), "-v")
    assert (done.returncode, done.stdout, done.stderr) == (1, "", "php: this key may only fetch files\n")


@pytest.mark.parametrize("client", [as_owner, as_operator])
def test_a_command_ends_with_its_client(site, client):
    def is_locked():
        return site.in_network("flock", "-n", "/srv/b.example/lock", "true").returncode

    with subprocess.Popen(["nsenter", "--net", "--mount", f"--target={site.main_pid()}", *client(site)], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, text=True) as process:
        process.stdin.write("<?php flock($file = fopen('lock', 'c'), LOCK_EX); echo PHP_EOL; sleep(9999);")
        process.stdin.close()
        running = process.stdout.readline() and is_locked()
        process.kill()
    assert running
    wait_for("its end", lambda: not is_locked())


def test_no_descendant_outlives_its_command(site):
    """A busy one ran for ever."""
    done = site.in_network(*as_owner(site), input="""<?php flock($file = fopen('left', 'c'), LOCK_EX);
        if (pcntl_fork()) exit(7);
        array_map('fclose', [STDOUT, STDERR]); pcntl_fork(); pcntl_fork(); sleep(9999);""")
    assert done.returncode == 7 and site.in_network("flock", "-n", "/srv/b.example/left", "true").returncode == 0


@pytest.mark.parametrize("mode", ["644", "0", "700"])
def test_no_mode_of_the_directory_locks_anyone_out(site, mode):
    """After `chmod 644 ~`, only a restore helped."""
    def mode_now():
        return site.in_network("stat", "-c", "%a", "/srv/b.example").stdout

    for service, client, words in (("command", as_operator(site), "<?php scandir('.') or exit(1);"),
                                   ("transfer", ["sftp", "-b", "-", *site.options("backups"), "b.example@127.0.0.1"], "ls\n")):
        for is_stopped in (False, True):
            if is_stopped:
                site.ctl("restart", f"{service}@b.example")
            site.in_network("chmod", mode, "/srv/b.example")
            done = site.in_network(*client, input=words)
            assert (done.returncode, mode_now()) == (0, "750\n"), done.stderr
    assert site.in_network(*as_owner(site), input=f"<?php chmod('.', 0{mode}) or exit(1);").returncode == 0
    assert mode_now() == "750\n"


def test_commands_have_the_sandbox_of_scheduled_tasks():
    def sandbox(name):
        text = pathlib.Path(TOP, f"services/php/tasks/{name}@.service").read_text().replace("cron-mail-", "command@")
        text = text.replace(" /usr/bin/mariadb /usr/bin/mariadb-dump /bin/gzip", "")
        return [line for line in text.partition("\nuser =")[2].splitlines() if not line.startswith(("#", "seccomp", "hidden"))]

    assert sandbox("command") == sandbox("cron") != []
