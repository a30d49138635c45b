"""What may happen to the machines, and how it is undone; and the schedule that a seed stands for."""

import contextlib
import itertools
import os
import random
import signal
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "vm"))
import caches  # noqa: E402
import disks  # noqa: E402
from nodes import agent, wait_for  # noqa: E402

DATA, PHP, WEB = ("data1", "data2"), ("php1", "php2"), ("web1", "web2")
NODES = DATA + PHP + WEB
SHARES = ("a.example", "b.example")
# Each kind of daemon, where it has something to do.
DAEMONS = [("data1", "gossip"), ("data2", "dlm"), ("data1", "nfsd@nfs-a"), ("data2", "nfs-clients@nfs-b"), ("php1", "php-cgi@a.example"),
           ("php2", "gossip"), ("web1", "lighttpd"), ("web1", "gossip"), ("web2", "log"), ("data1", "dlm"), ("data1", "fence"),
           ("data1", "nfs-clients@nfs-a"), ("data2", "nfsd@nfs-b"), ("data1", "serve@nfs-a"), ("php1", "share@a.example"),
           ("php2", "cachefiles"), ("web1", "backends"), ("web1", "address@web"), ("web1", "share@b.example"), ("data1", "log"),
           ("data2", "agent")]
# A plain cluster has none of these.
NOT_PLAIN = [("web1", "nginx"), ("php1", "wake"), ("data1", "tunnel"), ("web1", "tunnel")]
# The agent cannot: whoever is to let it go on is asked through it.
HUNG = [(node, name) for node, name in DAEMONS if name != "agent"]
HEAL_S = 600  # until all is as before; under load, an emulated data node can need over five minutes
SIGSTOP, SIGCONT = "STOP", "CONT"
CLOCK_STEPS_S = (120, -120, 2 * 3600, -2 * 3600, 5 * 365 * 86400)
FULL_BYTES = 64 * 1024  # what is left then is less than this
FILL_S = 400  # an emulated machine on a busy host
FILL_ROUNDS = 5
WRITING_S = 8  # in which the clients are promised what a cache could lose


class Fault:
    """`lanes`: the machines it is about. `hold`: seconds between doing and undoing, from-to; longer if the site is not served again by then.
    `survived`: it must be, before anything is undone. `unnoticed`: no request may fail. `do` and `undo` take the cluster, and raise
    AssertionError if the fault could not be made. So does `before`, an outage that leads up to it: the fault begins when all are served again."""

    def __init__(self, name, lanes, do, undo=None, hold=(4, 20), survived=True, unnoticed=False, before=None):
        self.name, self.lanes, self.do, self.undo, self.hold = name, lanes, do, undo, hold
        self.survived, self.unnoticed, self.before = survived, unnoticed, before


def cut_power(cluster, *nodes):
    """Of all of them in one moment."""
    for node in nodes:
        cluster.state.process(node).send(signal.SIGKILL)
    for node in nodes:
        assert cluster.state.process(node).wait(10), f"{node}: QEMU does not end"


def power_on(cluster, *nodes):
    for node in nodes:
        cluster.demo("start", node)


def power_cut(*nodes):
    return Fault(f"power cut of {' and '.join(nodes)}", list(nodes), lambda c: cut_power(c, *nodes), lambda c: power_on(c, *nodes))


def hang(node):
    return Fault(f"{node} hangs", [node], lambda c: c.demo("hang", node), lambda c: c.demo("resume", node), (2, 12))


def reboot(node):
    def do(cluster):
        try:
            cluster.ctl(node, "reboot")
        except agent.NoAnswer:
            pass  # that is how it answers
        except agent.Refused as error:
            if not error.is_goodbye():
                raise
    return Fault(f"{node} reboots", [node], do, hold=(8, 10))


def cut(first, second):
    return Fault(f"link {first}-{second} cut", [first, second], lambda c: c.demo("cut", first, second), lambda c: c.demo("heal"))


def one_way(first, second):
    return Fault(f"link {first}>{second} cut one way", [first, second], lambda c: c.demo("cut", f"{first}>{second}"),
                 lambda c: c.demo("heal"))


def isolation(node):
    return Fault(f"{node} cut off", [node], lambda c: c.demo("cut", node), lambda c: c.demo("heal"))


def loss(node, percent):
    return Fault(f"{node} loses {percent}% of its frames", [node], lambda c: c.demo("loss", node, f"{percent}%"),
                 lambda c: c.demo("heal"))


def slow_disk(node):
    return Fault(f"disk of {node} slow", [node], lambda c: c.demo("slow", node, "30"), lambda c: c.demo("slow", node, "0"))


def sluggish_disk(node):
    """So slow that the machine leaves the pair by itself, and only the other one's disk counts, until the operator has seen to it."""
    def do(cluster):
        cluster.demo("slow", node, "4")
        for machine, verb, said in ((node, "status", "disk is slow"), (other_data(node), "members", "alarm=disk"),
                                    (other_data(node), "members", "drain=done")):
            wait_for(f"{verb} of {machine} says {said}", lambda: said in cluster.do(machine, verb), HEAL_S)

    def undo(cluster):
        cluster.demo("slow", node, "0")
        cluster.do(node, "undrain", timeout=HEAL_S)
    return Fault(f"disk of {node} so slow that it is drained", [node], do, undo)


def hung_disk(node):
    return Fault(f"disk of {node} hangs", [node], lambda c: c.demo("slow", node, "hang"), lambda c: c.demo("slow", node, "0"), (8, 30))


def stalled_disk(node):
    """As an SSD that repairs an error, or a SAN that switches paths."""
    return Fault(f"disk of {node} stalls for 3 s", [node], lambda c: c.demo("slow", node, "hang", "3"), hold=(0, 0), unnoticed=True)


def other_data(node):
    return next(name for name in DATA if name != node)


def broken_disk(node):
    """It gives errors: the machine leaves the pair, and everybody is told. With another disk it has to start anew."""
    def do(cluster):
        cluster.demo("slow", node, "errors")
        for machine, verb, said in ((node, "why", "it gave errors"), (node, "status", "it gave errors"),
                                    (other_data(node), "members", "alarm=disk"), (other_data(node), "members", "drain=done")):
            wait_for(f"{verb} of {machine} says {said}", lambda: said in cluster.do(machine, verb), HEAL_S)

    def undo(cluster):
        cluster.demo("slow", node, "0")
        cluster.demo("stop", node)
        power_on(cluster, node)
    return Fault(f"disk of {node} gives errors", [node], do, undo)


def only_copy(node):
    """… and the other one, which has the only copy then, loses its power."""
    broken, other = broken_disk(node), other_data(node)

    def do(cluster):
        broken.do(cluster)
        path = os.path.join(cluster.state.disks, f"{other}-data.raw")
        # The kernel writes such things within seconds.
        wait_for(f"{other} has noted that it has the only copy", lambda: disks.drbd_metadata(path).flags & disks.DRBD_PEER_OUTDATED)
        cut_power(cluster, other)
        power_on(cluster, other)
        cluster.wait_ready([other], HEAL_S)
    return Fault(f"disk of {node} gives errors, and {other} starts anew", list(DATA), do, broken.undo)


def replaced_disk(node):
    """The machine comes back with a new disk, and nobody tells it anything."""
    def do(cluster):
        cut_power(cluster, node)
        path = os.path.join(cluster.state.disks, f"{node}-data.raw")
        size = os.path.getsize(path)
        os.truncate(path, 0)
        os.truncate(path, size)
    return Fault(f"disk of {node} lost, and replaced by an empty one", [node], do, lambda c: power_on(c, node))


def paused(node):
    """As a live migration does it, which nobody has announced."""
    return Fault(f"{node} paused for 0.3 s", [node], lambda c: c.demo("pause", node, "0.3"), hold=(0, 0), unnoticed=True)


def snapshot(node):
    """Of a machine that an operator has drained for it: it stands still for as long as it takes."""
    def do(cluster):
        cluster.do(node, "drain", timeout=HEAL_S)
        cluster.demo("pause", node, "10")
        cluster.do(node, "undrain", timeout=HEAL_S)
    return Fault(f"{node} drained, and paused for 10 s", [node], do, hold=(0, 0), unnoticed=True)


# What is done to the two data machines after an operator's word: the one that was given up, and the one that goes on.
ORDERS = {
    "on, and the other one restarts": ("on wrong", "off right", "on right"),
    "on alone, then the other one": ("off right", "on wrong", "on right"),
    "on, with the other one off and on before": ("off right", "on right", "on wrong"),
    "on in the same moment": ("off right", "on both"),
}


def says(cluster, node, what):
    wait_for(f"{node} says: {what}", lambda: what in cluster.do(node, "why"), HEAL_S)


def give_up(cluster, wrong):
    """An operator goes on without a machine whose disk is ahead."""
    right = other_data(wrong)
    cut_power(cluster, *WEB)  # nobody is promised what is given up
    cluster.demo("stop", right)
    wait_for(f"{wrong} goes on alone", lambda: f"goes on without {right}" in cluster.do(wrong, "fence"), HEAL_S)
    cut_power(cluster, wrong)
    power_on(cluster, right)
    says(cluster, right, f"fence confirm {wrong}")
    cluster.do(right, "fence", "confirm", wrong, "--yes", timeout=HEAL_S)
    power_on(cluster, *WEB)


def does_not_go_on(cluster, wrong):
    says(cluster, wrong, "storage")
    assert cluster.service(wrong, "drbd-primary")["state"] != "ready", f"{wrong}, which was given up, goes on by itself"


def discard(cluster, wrong):
    says(cluster, wrong, f"fence discard {wrong}")
    cluster.do(wrong, "fence", "discard", wrong, "--yes", timeout=HEAL_S)


def given_up(wrong, order):
    """Somebody switches it on all the same."""
    named = {"wrong": [wrong], "right": [other_data(wrong)], "both": [wrong, other_data(wrong)]}

    def do(cluster):
        give_up(cluster, wrong)
        for switch, which in (step.split() for step in ORDERS[order]):
            (power_on if switch == "on" else cut_power)(cluster, *named[which])
            if switch == "on" and wrong in named[which]:
                does_not_go_on(cluster, wrong)
        discard(cluster, wrong)
    return Fault(f"{wrong} given up, then switched {order}", list(DATA + WEB), do, hold=(0, 0), survived=False)


def given_up_and_on(wrong):
    """The one order in which there is a machine to serve all the time: nobody notices the other, nor that its changes are discarded."""
    def do(cluster):
        power_on(cluster, wrong)
        does_not_go_on(cluster, wrong)
    return Fault(f"{wrong} given up, then switched on while the other one serves", [wrong], do, lambda c: discard(c, wrong), (4, 8),
                 unnoticed=True, before=lambda c: give_up(c, wrong))


def killed(node, service):
    def do(cluster):
        if service != "agent":
            cluster.do(node, "kill", service, "KILL")
            return
        with contextlib.suppress(agent.NoAnswer):  # it answers by its end
            cluster.ctl(node, "kill", service, "KILL", timeout=3)
    return Fault(f"{service} of {node} killed", [node], do, hold=(2, 5))


def hung(node, service):
    def undo(cluster):
        with contextlib.suppress(agent.NoAnswer, agent.Refused):  # a data machine hears that the other one goes on alone, and resets
            cluster.ctl(node, "kill", service, SIGCONT)
    return Fault(f"{service} of {node} hangs", [node], lambda c: c.do(node, "kill", service, SIGSTOP), undo, (3, 10))


def booted_at(cluster, node):
    """By its wall clock, so that this moves with it."""
    return next(int(line.split()[1]) for line in cluster.read(node, "/proc/stat").splitlines() if line.startswith("btime"))


def clock_step(node, seconds):
    def step(cluster, by):
        before = booted_at(cluster, node)
        cluster.demo("clock", node, str(by))
        moved = booted_at(cluster, node) - before
        assert abs(moved - by) <= 2, f"the clock of {node} was to be stepped by {by} s, and went by {moved} s"
    return Fault(f"clock of {node} steps {seconds:+} s", [node], lambda c: step(c, seconds), lambda c: step(c, -seconds), (2, 6), unnoticed=True)


def all_off():
    return Fault("power loss everywhere", list(NODES), lambda c: cut_power(c, *NODES), lambda c: power_on(c, *NODES), (1, 3), survived=False)


def cut_power_and_caches(cluster, *nodes):
    lost = [caches.Cache(cluster, node) for node in nodes]
    time.sleep(WRITING_S)
    cut_power(cluster, *nodes)
    for cache in lost:
        cache.lose()


def lost_caches():
    return Fault("power loss of both data machines and their disks' caches", list(DATA), lambda c: cut_power_and_caches(c, *DATA),
                 lambda c: power_on(c, *DATA), (1, 3), survived=False)


def lost_last_cache(node):
    """What a machine writes for its peer DRBD flushes by itself, soon after. For one that is alone only the filesystem asks for that."""
    other = other_data(node)

    def do(cluster):
        cut_power(cluster, other)
        wait_for(f"{node} serves all", lambda: all(cluster.get("/?json", share)[0] == 200 for share in SHARES), HEAL_S)
        cut_power_and_caches(cluster, node)
    return Fault(f"power cut of {other}, then of {node} and its disk's cache", list(DATA), do, lambda c: power_on(c, *DATA), (1, 3), survived=False)


def full_disk():
    """Through both data machines, until neither has more: each has some space reserved for itself, and takes more of it while the
    other one fills."""
    def fill(cluster):
        for _ in range(FILL_ROUNDS):
            for share in SHARES:
                free = cluster.fcgi("php1", "fill.php", share=share, do="fill", timeout=FILL_S)["free"]
            if free < FULL_BYTES:
                break
        assert free < FULL_BYTES, f"the filesystem was to be full, and {free} bytes are free"
        for share in SHARES:
            tried = cluster.fcgi("php2", "fill.php", share=share, do="try")
            assert tried["kept"] is False, f"{share}: a megabyte was promised to be kept, with {free} bytes free"

    def free(cluster):
        for share in SHARES:
            cluster.fcgi("php2", "fill.php", share=share, do="free")
    return Fault("the filesystem is full", list(DATA), fill, free, survived=False)


def restart(cluster, node):
    """With all that it holds moved away first, as an operator does to bring a new image in."""
    cluster.do(node, "drain", timeout=HEAL_S)
    cluster.demo("stop", node)
    cluster.demo("start", node)
    cluster.wait_ready(deadline_s=HEAL_S)


def restarted(node):
    return Fault(f"{node} drained, powered off and on", [node], lambda c: restart(c, node), hold=(0, 0), unnoticed=True)


def rolling_restart():
    def do(cluster):
        for node in NODES:
            restart(cluster, node)
    return Fault("rolling restart of all machines", list(NODES), do, hold=(0, 0), unnoticed=True)


def both(one, other):
    def do(cluster):
        one.do(cluster)
        other.do(cluster)

    def undo(cluster):
        for fault in (one, other):
            if fault.undo:
                fault.undo(cluster)
    return Fault(f"{one.name}, and {other.name}", one.lanes + other.lanes, do, undo, one.hold)


def at_once():
    """Two faults that the design survives together: one machine a role, and a majority of the voters left. The voters are both data
    machines, both php machines and web1."""
    return [power_cut("php1", "web1"), power_cut("data2", "web2"), power_cut("data1", "php1"), power_cut("data2", "web1"),
            both(hang("web1"), killed("php2", "gossip")), both(power_cut("data1"), killed("web1", "lighttpd")),
            both(power_cut("php2"), cut("data1", "data2")), both(power_cut("web2"), isolation("php1")),
            both(clock_step("data1", 3600), clock_step("php1", -3600))]


def catalogue():
    """Every fault there is, by family; a schedule draws the family first, so that rare ones come, too."""
    return {
        "power": [power_cut(node) for node in NODES],
        "hang": [hang(node) for node in NODES],
        "reboot": [reboot(node) for node in NODES],
        "restart": [restarted(node) for node in NODES],
        "cut": [cut(a, b) for a, b in itertools.combinations(NODES, 2)],
        "one-way": [one_way(a, b) for a, b in itertools.permutations(NODES, 2)],
        "isolation": [isolation(node) for node in NODES],
        "loss": [loss(node, 20) for node in NODES],
        "disk": [make(node) for node in DATA for make in (slow_disk, sluggish_disk, hung_disk, stalled_disk, broken_disk, only_copy, replaced_disk)],
        "pause": [make(node) for node in NODES for make in (paused, snapshot)],
        "given-up": [given_up(node, order) for node in DATA for order in ORDERS] + [given_up_and_on(node) for node in DATA],
        "killed": [killed(*daemon) for daemon in DAEMONS],
        "hung": [hung(*daemon) for daemon in HUNG],
        "not-plain": [make(*daemon) for daemon in NOT_PLAIN for make in (killed, hung)],
        "clock": [clock_step(node, seconds) for node in NODES for seconds in CLOCK_STEPS_S],
        "two": at_once(),
        "all": [all_off()],
        "cache": [lost_caches(), *map(lost_last_cache, DATA)],
        "full": [full_disk()],
        "rolling": [rolling_restart()],
    }


def families(plain):
    return sorted(set(catalogue()) - ({"not-plain"} if plain else set()))


def named():
    """Every fault by its name."""
    return {fault.name: fault for family in catalogue().values() for fault in family}


def in_order(seed, names):
    """Those of these names, one after the other, each as in schedule()."""
    draw, known = random.Random(seed), named()
    for name in names:
        yield known[name], draw.uniform(*known[name].hold), draw.uniform(0.5, 3)


def schedule(seed, families):
    """Without end: (fault, seconds until it is undone, seconds of peace after it). The same for the same arguments."""
    draw = random.Random(seed)
    known = catalogue()
    while True:
        fault = draw.choice(known[draw.choice(families)])
        yield fault, draw.uniform(*fault.hold), draw.uniform(0.5, 3)
