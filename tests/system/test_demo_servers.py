"""The demo's backup server and mail relay, through the sockets that its switch leads to."""

import contextlib
import http.client
import pathlib
import smtplib
import sys

import pytest

from supervised import SANITIZED, wait_for

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parents[2] / folder) for folder in ("image", "image/demo")]
import host_servers  # noqa: E402
from state import DemoError, State  # noqa: E402

pytestmark = pytest.mark.skipif(SANITIZED, reason="no part of the program; once is enough")


@pytest.fixture
def state(tmp_path):
    made = State(str(tmp_path))
    made.make()
    try:
        host_servers.start(made)
        yield made
    finally:
        host_servers.end(made)


def connect(state, name):
    def attempt():
        with contextlib.suppress(FileNotFoundError, ConnectionRefusedError):
            return state.connect(f"{name}.socket", 60)
    return wait_for(name, attempt)


def test_a_message_is_listed_and_printed_and_does_not_control_the_terminal(state, capsys):
    client = smtplib.SMTP(local_hostname="test")
    client.sock = connect(state, "mail")
    client.getreply()
    client.sendmail("shop@a.example", "ann@example.org", b"Subject: =?utf-8?q?Gr=C3=BC=C3=9Fe=1B[2J?=\r\n\r\nyour \x1b]0;order\r\n")
    client.quit()
    host_servers.show_mail(state, [])
    assert capsys.readouterr().out == "  1  shop@a.example to ann@example.org: Grüße?[2J\n"
    host_servers.show_mail(state, ["1"])
    assert "\n\nyour ?]0;order\n" in capsys.readouterr().out
    with pytest.raises(DemoError, match='found "2", expected a number'):
        host_servers.show_mail(state, ["2"])


def test_a_repository_outlasts_a_restart(state):
    def request(method, path, body=None):
        with contextlib.closing(http.client.HTTPConnection("demo")) as connection:
            connection.sock = connect(state, "backups")
            connection.request(method, path, body)
            response = connection.getresponse()
            return response.status, response.read()

    assert request("POST", "/demo/site-a.example/?create=true")[0] == 200
    assert request("POST", "/demo/site-a.example/config", b"kept")[0] == 200
    host_servers.start(state)
    assert request("GET", "/demo/site-a.example/config") == (200, b"kept")
