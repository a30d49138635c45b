"""The demo with WordPress and the settings of `cluster create`, for the benchmarks that need nothing else."""

import argparse
import contextlib
import http.client
import json
import os
import pathlib
import ssl
import sys
from collections.abc import Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "tests", "vm"))

import nodes  # noqa: E402

BLOG = "wordpress.example"
PATIENCE_S = 900
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname, TLS.verify_mode = False, ssl.CERT_NONE


def new_parser(description: str | None) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--state", metavar="DIR", help="of `demo --app wordpress` that is running; its settings and files are changed")
    return parser


@contextlib.contextmanager
def running(state: str | None) -> Iterator[nodes.Cluster]:
    if state:
        cluster = nodes.Cluster(state)
        cluster.state, cluster.port = nodes.state.State(state), json.loads(pathlib.Path(state, "options").read_bytes())["port"]
        yield cluster
        return
    with nodes.own_machines("bench") as cluster:
        cluster.up_with("wordpress")
        yield cluster


def https_port(cluster: nodes.Cluster) -> int:
    return int(cluster.port + nodes.recipe.HTTPS_ABOVE)


@contextlib.contextmanager
def connected(port: int, site: str, timeout: float = PATIENCE_S) -> Iterator[http.client.HTTPConnection]:
    """By HTTPS, with a full handshake."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=timeout)) as connection:
        connection.connect()
        connection.sock = TLS.wrap_socket(connection.sock, server_hostname=site)
        yield connection


def get(port: int, site: str, path: str, timeout: float = PATIENCE_S) -> tuple[int, bytes]:
    """Status 0: no response."""
    try:
        with connected(port, site, timeout) as connection:
            connection.request("GET", path, headers={"Host": site})
            response = connection.getresponse()
            return response.status, response.read()
    except (OSError, http.client.HTTPException) as error:
        return 0, repr(error).encode()


def print_table(head: list[str], rows: dict[str, list[str]]) -> None:
    print(f"\n| {' | '.join(head)} |\n|{'---|' * len(head)}")
    for name, cells in rows.items():
        print(f"| {name} | {' | '.join(cells)} |", flush=True)
