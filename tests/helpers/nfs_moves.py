"""Moves a site's NFS address on the shared VMs, and checks what its clients keep."""

from nodes import agent, at_once, of_role, wait_for

SERVER, OTHER, SERVICE, LEASE, SHARE = "data1", "data2", "nfsd@nfs-a", "nfs-a", "a.example"


def keep_through(cluster, disturb):
    """php1 holds the lock, php2 waits for it and tries all the time, while disturb() happens. The answers of all three. They keep the
    three ways into web1 busy: what comes meanwhile goes by web2."""
    cluster.fcgi("php1", "keep.php", SHARE, do="reset")

    def once_held(call):
        wait_for("php1 has the lock", lambda: cluster.fcgi("php2", "keep.php", SHARE, "web2", do="holding")["holding"])
        return call()

    def disturb_then():
        disturb()
        cluster.fcgi("php2", "keep.php", SHARE, "web2", do="enough")
    return at_once(
        lambda: cluster.fcgi("php1", "keep.php", SHARE, do="keep"),
        lambda: once_held(lambda: cluster.fcgi("php2", "keep.php", SHARE, do="take")),
        lambda: once_held(lambda: cluster.fcgi("php2", "keep.php", SHARE, do="snatch")),
        lambda: once_held(disturb_then))[:3]


def assert_kept(holder, taker, thief):
    assert (holder["locked"], holder["unlocked"], holder["failed"]) == (True, True, 0)
    assert holder["written"] > 0
    assert (taker["locked"], taker["unlocked"]) == (True, True)
    assert thief["failed"] == 0
    # The thief may be lucky, too, once php1 has let go.
    assert taker["journal"][:2] == ["php1 has it", "php1 lets go"] and set(taker["journal"][2:]) == {"php2 has it"}


def serves(cluster, node):
    """Whether the address is on the network there."""
    try:
        return cluster.service(node, f"serve@{LEASE}")["state"] == "ready"
    except agent.NoAnswer:
        return False


def move(cluster, node, meanwhile=lambda: None):
    """In order: the other data machine is told to stop serving, and may serve again when this one does. From then on the address may go home."""
    other = SERVER if node == OTHER else OTHER
    cluster.do(other, "stop", f"serve@{LEASE}")
    wait_for(f"{node} serves {LEASE}", lambda: serves(cluster, node))
    meanwhile()
    cluster.do(other, "start", f"serve@{LEASE}", "--no-wait")


def at_home(cluster):
    """Everything as it was at first, for the next test."""
    cluster.wait_ready(of_role("data"))
    wait_for("the disks are the same again", lambda: all(cluster.drbd(n).get("ds") == "UpToDate/UpToDate" for n in of_role("data")))
    if not serves(cluster, SERVER):
        move(cluster, SERVER)
