"""supervisor cluster create"""

import contextlib
import dataclasses
import functools
import http.client
import itertools
import pathlib
import re
import subprocess

from connection import clusters, document, tables
from connection.clusters import ClientError
from connection.command import Command
from connection.dialog import confirm, say, warn_of_hosts
from connection.transport import Transport
from installation import images, machines_file, probes, rebuild, waiting
from installation.hosts import Hosts
from installation.install import JOURNAL, Installation, with_trial_keys

FETCH_S = 20


def own_key(remedy: str) -> str:
    agent = subprocess.run(["ssh-add", "-L"], capture_output=True, text=True, check=False)
    files = [pathlib.Path.home() / ".ssh" / f"id_{kind}.pub" for kind in ("ed25519", "ecdsa", "rsa")]
    keys = agent.stdout.splitlines() if agent.returncode == 0 else [file.read_text("utf-8") for file in files if file.exists()]
    if not keys:
        raise ClientError(f"found no SSH key in your agent or in ~/.ssh, expected {remedy}")
    return " ".join(keys[0].split()[:2])


def read_order(path: str, restores: bool = False) -> machines_file.Order:
    order = machines_file.parse(path, pathlib.Path(path).read_bytes(), tables.top_keys(), not restores)
    top = document.top(order.top)
    if not any(key.lower().startswith("admin") for key in top.values("operator-key")):
        order.top += f"operator-key = admin {own_key('a line such as `operator-key = admin ssh-ed25519 AAAA…`')}\n"
    if restores:  # the backup has the secrets
        return order
    if top.is_set_up("backup"):
        raise ClientError(f"{path}: found backup, expected it later: first set its password with `machine secrets`")
    if len(top.words("mail-relay")) > 1:
        raise ClientError(f"{path}: mail-relay: found a user, expected none yet: set its password with `machine secrets` afterwards")
    if top.values("hetzner-floating-ip"):
        raise ClientError(f"{path}: found hetzner-floating-ip, expected it later: first set its token with `machine secrets`")
    return order


def render(path: str, order: machines_file.Order, database: bool) -> str:
    """The checked cluster file."""
    text = machines_file.render(order, database)
    if not order.sites:
        summary = clusters.summarize(text, path)
        if summary["new_site_error"]:
            raise ClientError(summary["new_site_error"])
        text += machines_file.first_site(summary["new_site"], database)
    clusters.summarize(text, path)
    return text


def check(path: str, order: machines_file.Order, database: bool) -> str:
    """Before the machines are examined, they get made-up addresses."""
    machines = [dataclasses.replace(with_trial_keys(one), endpoint=one.endpoint or f"192.0.2.{number}", cards=one.cards or ["any dhcp"])
                for number, one in enumerate(order.machines, 1)]
    for first, second in itertools.combinations(machines, 2):
        if not order.vms and (first.host == second.host or first.endpoint == second.endpoint):
            raise ClientError(f"{path}: found {first.host} for both {first.name} and {second.name}, expected a machine for each node")
    for machine in (one for one in order.machines if order.web_address and order.web_address in (one.host, one.endpoint)):
        raise ClientError(f"{path}:{order.lines['web-address']}: web-address: found the address of {machine.name}, expected a further "
                          "address that can move between the web nodes. Without the key, each web node serves on its own")
    return render(path, dataclasses.replace(order, machines=machines), database)


def web_addresses(order: machines_file.Order) -> list[str]:
    return [order.web_address] if order.web_address else [one.endpoint for one in order.machines if one.role == "web"]


def fetch_page(address: str, site: str) -> str:
    """Why no connection came about; "": a page did. A site without files has no front page, so only a server's error raises."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=FETCH_S)) as connection:
        try:
            connection.connect()
        except OSError as error:
            return f"{address}: {error.strerror or error}"
        try:
            connection.request("GET", "/", headers={"Host": clusters.ascii_name(site)})
            status = connection.getresponse().status
        except (OSError, http.client.HTTPException) as error:
            raise ClientError(f"http://{address}/: {error}") from None
    if status in (502, 503, 504):
        raise ClientError(f"http://{address}/: found the status {status}, expected a page of {site}")
    return ""


def next_steps(order: machines_file.Order, unreachable: list[str]) -> str:
    ipv6 = [f"[{card.split()[1].partition('/')[0]}]" for one in order.machines for card in one.cards if re.match(r"\S+ [23]\w{3}:", card)]
    urls = " and ".join(f"http://{address}/" for address in web_addresses(order) + ipv6 * (not order.web_address))
    return ((f"{order.name} is installed, but no page could be fetched from here ({'; '.join(unreachable)})\n"
             f"next: let the provider's firewall pass TCP ports 80 and 443 to {urls}\n" if unreachable else f"{order.name} is running at {urls}\n")
            + f"next: point the DNS records of {'the sites' if order.sites else order.site} there"
            + f"\nnext: supervisor -H {order.name} fill {order.site} DIRECTORY" * (not order.sites))


def run(command: Command, path: str) -> str:
    repository = command.value("--restore")
    order = read_order(path, bool(repository))
    folder = clusters.home() / order.name
    if (folder / "cluster.json").exists() and not (folder / JOURNAL).exists():
        raise ClientError(f"the cluster {order.name} exists already; to forget it, remove {folder}")
    boot_s, roles = command.seconds("--timeout", waiting.BOOT_S, least=10), {machine.role for machine in order.machines}
    if ready := command.value("--images"):
        loaded = images.load(ready, roles)
    else:
        if not repository:  # before the minutes of building
            check(path, order, True)
        loaded = images.build(order.name, {role: images.OF_NEW_CLUSTER.get(role, []) for role in roles}, (folder / JOURNAL).exists())
    database = "mariadb" in loaded["data"].parts
    if repository and "restic" not in loaded["data"].parts:
        raise ClientError("--restore needs a data image that was built `--with restic`")
    backup = rebuild.Rebuild(repository, folder, (folder / JOURNAL).exists()) if repository else None
    if backup:
        backup.complete(order)
        say(f"the backup has these sites: {' '.join(backup.sites)}")
    check(path, order, database)
    installation = Installation(order.name, folder, order.machines, loaded, Hosts(folder, order.vms) if order.vms else None)
    order.machines = installation.machines
    installation.examine()
    planned = check(path, order, database)
    installation.measure(probes.ports_of(planned))
    question = installation.show_plan()
    warn_of_hosts(clusters.summarize(planned, path))
    operator_keys = document.top(planned).values("operator-key")
    say("\n".join(f"operator-key = {key}" for key in operator_keys))
    for key, effect in (("nameserver", "sites cannot look up names"), ("timeserver", "the clocks drift")):
        if not document.top(planned).values(key):
            say(f"{path} has no {key}: {effect} until you set one")
    confirm(command, question)

    installation.write_disks(operator_keys, probes.ports_of(planned), boot_s)
    text = re.sub(r"\n{3,}", "\n\n", render(path, order, database))
    if backup:
        installation.join(rebuild.first_settings(text), backup.secrets(installation.database_key))
    else:
        installation.join(text, dict.fromkeys(("data", "php"), f"database-key = {installation.database_key}\n"))
    with contextlib.closing(Transport(clusters.register(folder, clusters.summarize(text, path), installation.host_keys))) as transport:
        try:
            waiting.retry(transport, lambda: waiting.require_redundancy(transport))
        except ClientError as error:
            raise ClientError(f"{error}\nsee `supervisor -H {order.name} why`; any firewall must pass UDP between the nodes") from None
        if backup:
            backup.restore(transport, text)
        site = "alive.invalid" if backup else order.site  # a restored site may be suspended
        unreachable = [waiting.retry(transport, functools.partial(fetch_page, address, site)) for address in web_addresses(order)]
    installation.finish()
    return next_steps(order, [why for why in unreachable if why])
