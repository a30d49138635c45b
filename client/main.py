#!/usr/bin/python3 -BEs
"""supervisor -H CLUSTER …, on the operator's machine (docs/reference/commands.md). The program runs this, with its own path in $SUPERVISOR."""

import contextlib
import json
import os
import signal
import sys

from commands import all_nodes, dashboard, one_node, several, site, status, support, top
from connection import clusters, routing
from connection.clusters import ClientError, UsageError
from connection.command import Command, parse
from connection.transport import Transport, printable
from exporter import site_export, site_move
from importer import site_import
from installation import connect, create, defaults, members, repair, rescue, restart, revive, upgrade, vm_move

ON_ALL_NODES = ("why", "version", "fence")  # without --node and without arguments


def answer(command: Command, text: str) -> int:
    print(json.dumps({"code": 0, "text": text, "error": ""}) if command.has("--json") else text)
    return 0


def apply_defaults(transport: Transport, command: Command) -> int:
    command.allow("--yes")
    node = routing.choose(transport, Command(["apply"]))
    words = ["apply", "-", *(word for word in command.words if word.startswith("-"))]
    text = defaults.added_to(transport.call(node, ["config"]))
    return one_node.run(transport, node, one_node.Request(words, text.encode(), terminal=not command.has("--yes") and sys.stdin.isatty()))


def manage_clusters(command: Command) -> int:
    match command.arguments:
        case ["connect", cluster_file, host_keys]:
            cluster = clusters.connect(cluster_file, host_keys)
            return answer(command, f"pinned the host keys of {len(cluster.vms)} nodes; next: supervisor -H {cluster.name} status")
        case ["connect", address]:
            command.allow("--yes")
            return answer(command, connect.run(command, address))
        case ["create", machines_file]:
            command.allow("--images", "--restore", "--timeout", "--yes")
            return answer(command, create.run(command, machines_file))
        case ["rescue", *machines] if machines:
            command.allow("--yes")
            return answer(command, rescue.run(command, machines))
        case ["upgrade"]:
            with contextlib.closing(Transport(clusters.load(command.cluster))) as transport:
                return answer(command, upgrade.run(transport, command))
        case ["restart", cluster_file]:
            with contextlib.closing(Transport(clusters.load(command.cluster))) as transport:
                return answer(command, restart.run(transport, command, cluster_file))
        case ["repair", *nodes] if len(nodes) <= 1:
            with contextlib.closing(Transport(clusters.load(command.cluster))) as transport:
                return answer(command, repair.run(transport, command, next(iter(nodes), None)))
        case ["defaults"]:
            with contextlib.closing(Transport(clusters.load(command.cluster))) as transport:
                return apply_defaults(transport, command)
        case ["list"]:
            print(json.dumps(clusters.names()) if command.has("--json") else "\n".join(clusters.names()))
            return 0
    raise UsageError("expected `cluster create FILE`, `cluster upgrade`, `cluster defaults`, `cluster restart FILE`, `cluster rescue MACHINE`, "
                     "`cluster repair`, `cluster connect ADDRESS`, `cluster connect CLUSTER-FILE HOST-KEYS` or `cluster list`")


def refuse_extras(command: Command, arguments: int, *options: str) -> None:
    extra = [word for word in command.words[1:] if word not in (*command.arguments[:arguments], *options, "--json")]
    if extra or command.node:
        raise UsageError(f"{command.verb} of the whole cluster: found {extra[0] if extra else '--node'}, which it does not take")


def run(transport: Transport, command: Command) -> int:
    bare = not command.node and not command.arguments
    if command.verb == "status" and (bare or command.has("--cluster")):
        refuse_extras(command, 0, "--cluster")
        return status.run(transport, command.cluster or transport.cluster.name, command.has("--json"))
    if command.verb == "dashboard" and not command.node:
        refuse_extras(command, 0)
        return dashboard.run(transport)
    if command.verb == "top":
        refuse_extras(command, 0)
        return top.run(transport, command.has("--json"))
    if command.action == "site show":
        refuse_extras(command, 2)
        return site.show(transport, command)
    if command.action == "site list" and command.has("--problems"):
        refuse_extras(command, 1, "--problems")
        return site.list_problems(transport, command.has("--json"))
    if command.verb == "node":
        return answer(command, (revive if command.has("--offline") else members).run(transport, command))
    if command.action == "site import":
        return site_import.run(transport, command)
    if command.action == "site export":
        return site_export.run(transport, command)
    if command.action == "site move":
        return site_move.run(transport, command)
    if command.verb == "vm":
        return answer(command, vm_move.run(transport, command))
    if command.verb == "support":
        refuse_extras(command, 1)
        return answer(command, support.run(transport, next(iter(command.arguments), None)))
    if command.verb == "outgoing" and command.node in (None, "all"):
        return all_nodes.run(transport, command, "php")
    if command.node == "all" or bare and command.verb in ON_ALL_NODES or command.verb == "ps" and not command.node:
        return all_nodes.run(transport, command)
    request = one_node.prepare(command)
    node = transport.cluster.node(command.node) if command.node else routing.choose(transport, command)
    return one_node.run(transport, node, request)


def fail(code: int, message: str) -> int:
    for line in printable(message).splitlines():
        print(f"supervisor: {line}", file=sys.stderr)
    if "--json" in sys.argv:
        print(json.dumps({"code": code, "text": "", "error": message}))
    return code


def main() -> int:
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, lambda number, _: sys.exit(128 + number))  # so that the connections are closed
    try:
        command = parse(sys.argv[1:])
        if command.has("--help", "-h"):
            os.execv(os.environ["SUPERVISOR"], ["supervisor", "help", command.verb])
        if command.verb == "cluster":
            return manage_clusters(command)
        if several.named(command):
            return several.run(command)
        with contextlib.closing(Transport(clusters.load(command.cluster))) as transport:
            return run(transport, command)
    except ClientError as error:
        return fail(error.code, str(error))
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), 1)  # Python flushes once more at its exit
        return 128 + signal.SIGPIPE
    except OSError as error:
        return fail(1, f"{error.filename}: {error.strerror}" if error.filename else str(error))


if __name__ == "__main__":
    sys.exit(main())
