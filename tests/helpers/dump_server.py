"""One database server for many dumps and loads."""

import os
import re
import shutil
import subprocess

import pytest

from database_server import SITES, SOCKET, Databases
from supervised import BINARY

A, B = SITES
NAMES = {A: "a_example", B: "b_example"}
ROOT = ("mariadb", "--no-defaults", "--skip-ssl", f"--socket={SOCKET}", "--default-character-set=utf8mb4")


@pytest.fixture(scope="module", name="server")
def one_server(tmp_path_factory):
    made = Databases(tmp_path_factory.mktemp("dumps"))
    os.chown(made.where / "place", 804, 804)
    made.serve()
    try:
        made.tend("--portable-names")
        stop_last(made)
        yield made
    finally:
        made.stop()


def stop_last(server):
    process = server.processes.pop()
    process.terminate()
    process.wait()


def as_root(server, sql):
    done = server.run(*ROOT, "-N", input=sql)
    assert done.returncode == 0, done.stderr
    return done.stdout


def inside(server):
    return ["nsenter", "-t", str(server.processes[0].pid), "-m"]


@pytest.fixture(name="empty")
def empty_databases(server):
    shutil.rmtree(server.where / ".before-load", ignore_errors=True)
    for site in SITES:
        as_root(server, f"DROP DATABASE {NAMES[site]}; CREATE DATABASE {NAMES[site]}")
        folder = server.shares / site / ".database"
        subprocess.run(["rm", "-rf", folder], check=True)
        folder.mkdir()
        (folder / "name").write_text(NAMES[site])
    return server


def load(server, sql, *words):
    """As on a node: the agent's root cannot write where the server's user owns the directory."""
    agent = ["unshare", "--net", "setpriv", "--bounding-set=-all,+kill,+dac_read_search"]
    done = subprocess.run([*inside(server), *agent, BINARY, "database", "load", A, *words], env=server.environment,
                          capture_output=True, input=sql.encode() if isinstance(sql, str) else sql, timeout=120, check=False)
    said = done.stderr.decode()
    server.way_back = re.findall(r"--back|--as-of=\S+", said)
    return done.returncode, done.stdout.decode(), re.sub(".*to return to the state.*\n", "", said)


def as_page(server, *statements):
    done = server.run(*server.client(A), "--comments", "--delimiter=@@@", input="\n@@@\n".join(statements))
    assert done.returncode == 0, done.stderr
    return done.stdout
