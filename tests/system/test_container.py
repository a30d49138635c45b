"""In an ordinary container, and as an ordinary user: what the supervisor may not do there keeps no service from running."""

import os

import pytest

from supervised import SANITIZED, Supervised, wait_for

SLEEPER = "start = /bin/sleep 1000000\n"
# What Docker leaves to a container's root.
DOCKER = ("-all,+chown,+dac_override,+fowner,+fsetid,+kill,+setgid,+setuid,+setpcap,+net_bind_service,+net_raw,+sys_chroot,+mknod,"
          "+audit_write,+setfcap")
CONTAINER = ["setpriv", "--bounding-set", DOCKER, "--inh-caps", "-all"]
NOBODY = ["setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups"]

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can take rights away from the supervisor")


def confined(services, start, wrap, **options):
    s = Supervised(services, start, **options)
    s.wrap = wrap
    os.chown(os.path.dirname(s.run), 65534, 65534)
    return s


@pytest.mark.skipif(SANITIZED, reason="the shipped log service is not the sanitized program's")
@pytest.mark.parametrize("wrap", [CONTAINER, NOBODY], ids=["docker", "nobody"])
def test_the_shipped_log_keeps_what_services_write(wrap):
    with confined({"job": "kind = oneshot\nstart = /usr/bin/seq 1 20000\n"}, "job log", wrap) as s:
        s.wait_state("job", "ready")
        wait_for("the last line", lambda: s.ctl("log", "job", "-n", "1").stdout.endswith("Z 20000\n"))


def test_an_ordinary_user_with_more_groups_starts_services_as_that_user():
    """Only root may set groups. A file that names fewer than the supervisor has must not get them all."""
    own = SLEEPER + "user = 65534\n"
    services = {"own": own, "same": own + "groups = 24 27\n", "fewer": own + "groups = 24\n", "other": SLEEPER + "user = 65533\n"}
    with confined(services, " ".join(services), [*NOBODY[:-1], "--groups", "24,27"]) as s:
        for name in ("own", "same"):
            with open(f"/proc/{s.wait_state(name, 'ready')['pid']}/status", encoding="ascii") as file:
                assert "Groups:\t24 27 \n" in file.read()
        for name in ("fewer", "other"):
            wait_for("the reason", lambda name=name: "Operation not permitted" in s.status(name)["why"])


def test_what_is_optional_keeps_no_service_down():
    """As Debian's units of redis and postgresql have it."""
    optional = {"limit-nofile": "65535", "oom-score": "-900", "nice": "-5", "private-tmp": "yes", "private-network": "yes",
                "hidden": "/srv", "private-dev": "yes", "io-class": "realtime 0"}
    services = {key: SLEEPER + f"{key} = {value} optional\n" for key, value in optional.items()}
    services["all"] = SLEEPER + "".join(f"{key} = {value} optional\n" for key, value in optional.items())
    services["strict"] = SLEEPER + "limit-nofile = 65535\n"
    with confined(services, " ".join(services), ["prlimit", "--nofile=1024:4096", *CONTAINER]) as s:
        for name in (*optional, "all"):
            pid = s.wait_state(name, "ready")["pid"]
            with open(f"/proc/{pid}/limits", encoding="ascii") as file:
                files = next(line.split()[3:5] for line in file if line.startswith("Max open files"))
            assert files == (["4096", "4096"] if name in ("limit-nofile", "all") else ["1024", "4096"])
        wait_for("the reason", lambda: s.status("strict")["why"].startswith("limit nofile: Operation not permitted; it runs without"))


def test_runtime_directories_are_below_run_and_nobody_elses():
    """With a /run of the test's own, in which something is already."""
    script = ("mount -t tmpfs -o mode=755 tmpfs /run; mkdir -m 700 /run/private /run/empty; echo key > /run/private/key; exec \"$@\"")
    user = SLEEPER + "user = 65534\nruntime-directory = "
    services = {"mine": user + "mine mine.d\n", "thief": user + "private\n", "heir": user + "empty\n"}
    s = Supervised(services, "mine heir thief", namespace=True)
    s.prefix = ["--mount", "sh", "-c", script, "sh"]
    with s:
        for name in ("mine", "heir"):
            s.wait_state(name, "ready")
        wait_for("the reason", lambda: "runtime directory private: it is another user's, and not empty" in s.status("thief")["why"])
        run = f"/proc/{s.main_pid()}/root/run"
        found = {name: (os.stat(f"{run}/{name}").st_uid, oct(os.stat(f"{run}/{name}").st_mode & 0o777)) for name in os.listdir(run)}
        assert found == {"mine": (65534, "0o755"), "mine.d": (65534, "0o755"), "empty": (65534, "0o755"), "private": (0, "0o700")}
        # At the next start it is there, and as its user has left it.
        os.chmod(f"{run}/mine", 0o700)
        assert s.ctl("restart", "mine").returncode == 0
        assert os.stat(f"{run}/mine").st_mode & 0o777 == 0o700


def test_a_service_with_a_user_logs_to_dev_stderr():
    """As nginx, apache, lighttpd and php-fpm of containers do."""
    script = "echo one > /dev/stdout; echo two > /dev/stderr; exec sleep 1000000"
    with Supervised({"a": f'start = /bin/sh -c "{script}"\nuser = 65534\n'}, "a log") as s:
        text = wait_for("both lines", lambda: s.ctl("log", "a").stdout if s.ctl("log", "a").stdout.count("\n") >= 2 else "")
        assert [line.split("Z ")[1] for line in text.splitlines()] == ["one", "two"]


def test_variables_of_the_container_reach_who_asks_for_them():
    services = {name: f'start = /bin/sh -c "env; exec sleep 1000000"\nuser = 65534\n{more}'
                for name, more in {"none": "", "one": "pass-environment = DATABASE_URL\n", "all": "pass-environment = all\n"}.items()}
    s = Supervised(services, "none one all log")
    s.wrap = ["env", "-i", "DATABASE_URL=postgres://x", "TZ=Asia/Tokyo", "HOME=/root"]
    with s:
        found = {}
        for name in services:
            s.wait_state(name, "ready")
            text = wait_for("its variables", lambda name=name: s.ctl("log", name).stdout if "INVOCATION_ID" in s.ctl("log", name).stdout else "")
            found[name] = dict(line.split("Z ", 1)[1].split("=", 1) for line in text.splitlines())
        assert "DATABASE_URL" not in found["none"]
        assert found["one"]["DATABASE_URL"] == "postgres://x" and "TZ" not in found["one"]
        assert found["all"]["TZ"] == "Asia/Tokyo"
        for name in services:
            assert found[name]["USER"] == found[name]["LOGNAME"] == "nobody" and found[name]["HOME"] != "/root"
