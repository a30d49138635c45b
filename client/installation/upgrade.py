"""supervisor cluster upgrade

A node that is not told `machine keep` returns to its old image, so this command can be interrupted at any step.
"""

import contextlib
import hashlib
import math
import re
from typing import Any

from commands import alarms
from commands.status import table
from connection.clusters import ClientError, Node, UsageError
from connection.command import Command
from connection.dialog import confirm, say
from connection.transport import Transport, Unreachable
from installation import images, members, upgrade_lock, waiting

TRIAL_S = 600
OLDEST = "1.12.0"  # of the releases whose nodes work beside those of this one
Facts = dict[str, Any]


def permanent_image(facts: Facts) -> str:
    return str(facts["slots"][facts["permanent"]])


def spare_slot(facts: Facts) -> str:
    return "b" if facts["permanent"] == "a" else "a"


def keep_note(transport: Transport, node: Node, facts: Facts, upgrade: str) -> None:
    """The note names an upgrade, and the slot that was permanent before it. `facts`: from before the node's image is changed."""
    if not str(facts["upgrade"]).startswith(upgrade):
        transport.call(node, ["machine", "note", f"{upgrade}-{facts['permanent']}"])


def images_before(facts: dict[Node, Facts]) -> dict[str, str]:
    """A node without a note was not reached by the last upgrade."""
    notes = {node.name: str(one["slots"].get(str(one["upgrade"])[-1], "")) for node, one in facts.items() if one.get("upgrade")}
    if not notes:
        raise ClientError("found no upgrade to undo: name the old images with --images=DIR")
    return notes


def is_too_old(image: str) -> bool:
    """An image's name ends with its release."""
    found = re.search(r"(?a) (\d{1,9})\.(\d{1,9})\.(\d{1,9})\Z", image)
    return found is not None and [*map(int, found.groups())] < [*map(int, OLDEST.split("."))]


def require_recent(node: Node, facts: Facts) -> None:
    """The permanent image counts too: a node on trial may return to it."""
    for image in (str(facts["slots"].get(facts[slot], "")) for slot in ("running", "permanent")):
        if is_too_old(image):
            raise ClientError(f"{node.name} has the release {image.split()[-1]}: upgrade to {OLDEST} first, with the package of {OLDEST}")


def stale_override(services: list[dict[str, Any]]) -> str:
    """The text of that alarm, or "". Only the new release knows its built-in files."""
    return next((alarm.text for service in services for alarm in alarms.of_service(service, ()) if alarm.kind == "override"), "")


def await_trial(transport: Transport, node: Node, slot: str, old_boot: str, trial_s: int, back: bool) -> None:
    """Returns when the node is well with that slot, in the view of another node."""
    observer = next(other for other in transport.cluster.vms if other.role == "data" and other != node)
    why = "It never responded with the new image; its console may say why"

    def is_well() -> bool:
        nonlocal why
        facts = waiting.ask(transport, node, "machine")
        if facts["boot_id"] == old_boot:
            raise ClientError(f"{node.name} is still shutting down")
        if facts["running"] != slot:
            return False
        why = f"With the new image, its last report was:\n{transport.capture(node, ['why']).stdout.strip()}"
        waiting.require_ready(transport, observer, [node.name])
        services = waiting.ask(transport, node, "status")["services"]
        if not back and (stale := stale_override(services)):
            raise ClientError(f"{node.name} will return to its old image: {stale}")
        if failed := [row["name"] for row in services if row["state"] in ("failed", "backoff")]:
            raise ClientError(f"{node.name}: {failed[0]} has failed")
        return True

    try:
        if waiting.retry(transport, is_well, trial_s + waiting.BOOT_S):
            return
    except ClientError as error:
        raise ClientError(f"{error}\n{node.name} has not come back. Reset its machine: it then boots the old image") from None
    raise ClientError(f"{node.name} has fallen back to its old image, and the upgrade has stopped. {why}")


def boot_trial(transport: Transport, node: Node, slot: str, trial_s: int, pause_s: int) -> None:
    try:
        members.drain(transport, node, pause_s)
        transport.call(node, ["machine", "try", slot, str(trial_s)])
    except BaseException:
        with contextlib.suppress(ClientError):
            transport.capture(node, ["undrain"])
        raise
    say(f"{node.name}: booting slot {slot}")
    transport.shut_down(node, "reboot")


def upgrade_node(transport: Transport, node: Node, target: str, image: images.Image | None, upgrade: str, trial_s: int, pause_s: int) -> None:
    """`image` and `upgrade` are empty for --back."""
    facts = waiting.ask(transport, node, "machine")
    slot = spare_slot(facts)
    on_trial = facts["running"] == slot and facts["slots"][slot] == target  # of an interrupted upgrade
    if not on_trial:
        if image:
            say(f"{node.name}: writing slot {slot}")
            transport.call(node, ["machine", "write", slot, image.blake2b["slot.tar"]], image.folder / "slot.tar")
        waiting.retry(transport, lambda: waiting.require_redundancy(transport))
        boot_trial(transport, node, slot, trial_s, pause_s)
    await_trial(transport, node, slot, "" if on_trial else facts["boot_id"], trial_s, back=not upgrade)
    if not on_trial:
        upgrade_lock.take(transport, node)
    facts = waiting.ask(transport, node, "machine")
    if facts["slots"][slot] != target:
        raise ClientError(f"{node.name}: found {facts['slots'][slot]} in slot {slot}, expected {target}: another upgrade is running")
    if upgrade:
        keep_note(transport, node, facts, upgrade)
    transport.call(node, ["machine", "keep", slot])
    say(f"{node.name}: runs {target}")
    waiting.retry(transport, lambda: waiting.require_redundancy(transport), math.inf if node.role == "data" else waiting.BOOT_S)


def examine(transport: Transport) -> dict[Node, Facts]:
    """In the order of the upgrade: the data nodes come last."""
    nodes = sorted(transport.cluster.vms, key=lambda node: (node.role == "data", node.role == "php"))
    for node in nodes:
        if node.role != "witness" and sum(other.role == node.role for other in nodes) < 2:
            raise ClientError(f"the cluster cannot spare a node now: {node.name} is the only {node.role} node")
    waiting.require_spare(transport)
    facts = {}
    for node in nodes:
        require_recent(node, first := waiting.ask(transport, node, "machine"))
        if first["running"] not in ("a", "b"):
            raise ClientError(f"{node.name} was not booted from a disk image: give it one (docs/advanced/by-hand.md#upgrades-by-one-command)")
        upgrade_lock.take(transport, node)
        facts[node] = waiting.ask(transport, node, "machine")
        if facts[node]["permanent"] not in ("a", "b"):
            raise ClientError(f"{node.name}: cannot read its system disk")
    return facts


def new_images(transport: Transport, command: Command) -> dict[str, images.Image]:
    """Without that of the data nodes, if it alone cannot be built: that must not keep security updates from the others."""
    try:
        return members.images_for(transport, command, {node.role for node in transport.cluster.vms})
    except images.NotBuilt as error:
        if error.role != "data":
            raise
        return error.others


def targets(facts: dict[Node, Facts], loaded: dict[str, images.Image]) -> tuple[dict[str, str], str]:
    """Each node's image after the upgrade, and why the data nodes keep theirs, if they do. Pure."""
    kept = "" if "data" in loaded else "their new one cannot be built"
    if not kept and any(images.is_downgrade(loaded["data"], facts[node]) for node in facts if node.role == "data"):
        kept = f"their new one has the kernel {loaded['data'].kernel}, which is older than theirs"
    target = {node.name: permanent_image(facts[node]) if kept and node.role == "data" else loaded[node.role].id for node in facts}
    releases = {name.rpartition(" ")[2] for name in (*target.values(), *map(permanent_image, facts.values()))}
    if kept and len(releases) > 2:
        raise ClientError(f"the data nodes must keep their image, because {kept}. They would fall two releases behind, so nothing is upgraded")
    return target, kept and f"the data nodes keep their image, because {kept}"


def run(transport: Transport, command: Command) -> str:
    command.allow("--images", "--back", "--timeout", "--pause", "--yes")
    back, trial_s = command.has("--back"), command.seconds("--timeout", TRIAL_S, least=10)
    if back and command.value("--images"):
        raise UsageError("expected either --images=DIR or --back")
    for node in transport.cluster.vms:  # before the images are built, which takes minutes
        with contextlib.suppress(Unreachable):
            require_recent(node, waiting.ask(transport, node, "machine"))
    loaded = {} if back else new_images(transport, command)
    facts = examine(transport)
    _, summary = members.current(transport)
    members.require_known(transport, summary)
    members.require_database(summary, loaded)
    pause_s = members.balancer_seconds(command, summary)
    now = {node.name: permanent_image(facts[node]) for node in facts}
    target, kept = (now | images_before(facts), "") if back else targets(facts, loaded)
    due = [node for node in facts if now[node.name] != target[node.name]]
    if kept and not due:
        raise ClientError(kept)
    if not due:
        return "all nodes have these images already"
    if old := next(filter(is_too_old, target.values()), ""):
        raise ClientError(f"found the image {old}, expected {OLDEST} or later: only the package of {OLDEST} goes further back")
    if lacking := [node.name for node in due if back and (target[node.name] or None) not in facts[node]["slots"].values()]:
        raise ClientError(f"{lacking[0]} no longer has its old image: name the old images with --images=DIR")
    say("\n".join(table([{"name": node.name, "old": now[node.name], "new": target[node.name]} for node in due], name="NODE", old="FROM", new="TO")))
    if kept:
        say(f"warning: {kept}")
    confirm(command, "These nodes will reboot, one at a time.")

    upgrade = "" if back else hashlib.sha256(" ".join(sorted(set(target.values()))).encode()).hexdigest()[:16]
    for node in facts if upgrade else ():
        keep_note(transport, node, facts[node], upgrade)
    for node in due:
        upgrade_node(transport, node, target[node.name], loaded.get(node.role), upgrade, trial_s, pause_s)
    done = f"{len(due)} nodes have changed their image"
    if kept:
        raise ClientError(f"{done}, but {kept}")
    return done
