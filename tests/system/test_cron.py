"""Scheduled tasks of a site: run by real PHP in the shipped cage, by one node at a time, and begun once."""

import subprocess

import pytest

from cron_site import CLI, SHARE, Tasks
from sandboxed_site import pytestmark  # noqa: F401
from supervised import BINARY, SANITIZED, wait_for


@pytest.mark.skipif(SANITIZED, reason="about the cage; once is enough")
def test_what_was_due_is_run_once_by_one_node():
    with Tasks() as s:
        assert not s.done()  # a new task waits for its time
        s.put_back(7200)
        s.ctl("start", "cron@b.example")
        wait_for("the ends of three tasks", lambda: s.log().count(": ended ") == 3)
        done = {task["args"][0]: task for task in s.done()}
        assert list(sorted(done)) == ["often", "once an hour"] and len(s.done()) == 2
        assert done["often"] == {"args": ["often", "0"], "user": 1002, "in": "/srv/b.example", "sapi": "cli", "site": "b.example",
                                 "memory": "134217728", "other": False, "secret": False}
        assert s.in_network("cat", f"/{SHARE}/by-shell").stdout == "1002\n"
        assert "done with often" in s.log() and "php task.php often 0: ended well after " in s.log()
        assert "'once an hour' 3: ended with exit code 3 after " in s.log()
        assert ": ended " in s.status("cron@b.example")["why"]

        # Another node, and this one is stopped: the other one goes on. Back again, this one waits for its turn.
        s.put_back(120)
        other = subprocess.Popen(["nsenter", "--net", "--mount", f"--target={s.main_pid()}", BINARY, "worker", "cron", f"/{SHARE}",
                                  "* * * * * php task.php second 0", "--", CLI, "-dextension=posix"])
        try:
            wait_for("the other node", lambda: s.done()[-1]["args"][0] == "second")
            s.ctl("start", "cron@b.example")
            wait_for("its word", lambda: s.status("cron@b.example")["why"] == "another node runs them")
            assert len(s.done()) == 3
        finally:
            other.terminate()
            other.wait()
        wait_for("its turn", lambda: s.status("cron@b.example")["why"] == "runs the site's tasks")
        assert len(s.done()) == 3


@pytest.mark.skipif(SANITIZED, reason="about the cage; once is enough")
def test_the_lock_is_lost_with_its_name():
    """After `mv .cron`, its holder went on, and another node locked a new file: each task ran twice, for ever."""
    with Tasks("cron = * * * * * php wait.php\n") as s:
        s.in_network("tee", f"/{SHARE}/wait.php", input="<?php touch('started'); sleep(9999);")
        s.put_back(120)
        s.ctl("start", "cron@b.example")
        wait_for("the task", lambda: s.in_network("test", "-e", f"/{SHARE}/started").returncode == 0)
        s.in_network("mv", f"/{SHARE}/.cron", f"/{SHARE}/old")
        wait_for("a new lock", lambda: s.in_network("test", "-s", f"/{SHARE}/.cron").returncode == 0)


HOSTILE = """<?php
$socket = stream_socket_client('udg://@RUN@/notify');
fwrite($socket, "ALARM=forged: by a task\\nSTOPPING=1");
file_put_contents('child.php', '<?php echo ini_get("memory_limit"), " ", ini_get("include_path"), " ", ini_get("error_reporting"), " ",
    ini_get("date.timezone"), " ", preg_match("/a+/", "a"), " ", (new ReflectionFunction("mail"))->isUserDefined();');
$php = proc_open([PHP_BINARY, 'child.php'], [1 => ['pipe', 'w']], $pipes);
echo 'HOME=', getenv('HOME'), ', child: ', stream_get_contents($pipes[1]), ".\\n";
"""


@pytest.mark.skipif(SANITIZED, reason="about the cage; once is enough")
def test_a_task_has_a_home_and_a_php_with_the_sites_settings_but_cannot_speak_for_its_service():
    """composer and wp-cli need HOME, and start PHP again. A task could also raise alarms, and make the node unready."""
    with Tasks("memory = 64M\nphp = include_path=.:/a;b error_reporting=E_ERROR|E_PARSE\ncron = * * * * * php other.php\n") as s:
        s.in_network("tee", f"/{SHARE}/other.php", input=HOSTILE.replace("@RUN@", s.run))
        s.put_back(120)
        s.ctl("start", "cron@b.example")
        wait_for("the end of the task", lambda: ": ended " in s.log() or "forged" in s.messages())
        assert "HOME=/srv/b.example, child: 67108864 .:/a;b 5 UTC 1 1.\n" in s.log()
        assert "forged" not in s.messages() and "readiness message refused" in s.messages()
        assert s.state("cron@b.example") == "ready"
