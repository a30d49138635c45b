"""Both NFS servers are gone. A web node keeps responding, and a php node with a reader that waits for them still powers off.

The last of the tests of the cluster: it leaves that without its data machines.
"""

import contextlib
import threading
import time

from nodes import BOOT_S, agent, of_role, wait_for


def test_a_web_node_refuses_a_site_for_as_long_as_its_server_is_silent(cluster):
    cluster.wait_home()
    for node in of_role("data"):
        cluster.demo("cut", node)
    try:
        wait_for("the silence", lambda: cluster.service("web1", "share-root@nfs-a")["why"] == "the server does not answer")
        for _ in range(8):
            assert cluster.get()[0] == 503
            time.sleep(1)
    finally:
        cluster.demo("heal")
    wait_for("the site", lambda: cluster.get()[0] == 200, BOOT_S)
    cluster.wait_home()


def test_it_powers_off_and_says_what_it_waits_for(cluster, measured):
    cluster.wait_ready()
    assert cluster.mount("php1", "a.example") and cluster.mount("php1", "b.example")
    cluster.demo("kill", "data1")
    cluster.demo("kill", "data2")

    def read_what_is_gone():
        with contextlib.suppress(AssertionError, agent.NoAnswer, agent.Refused, ValueError):
            cluster.fcgi("php1", "note.php", write="nobody will ever have this", timeout=100)
    waiter = threading.Thread(target=read_what_is_gone, daemon=True)
    waiter.start()

    def stuck():
        """Workers of php1 that wait in the kernel."""
        return [pid for pid in cluster.workers("php1", "php-cgi@a.example") if cluster.process_status("php1", pid)["State"].startswith("D")]
    assert wait_for("a worker that waits for the server", stuck)
    begin = time.monotonic()
    with contextlib.suppress(agent.NoAnswer, agent.Refused):
        cluster.ctl("php1", "poweroff")
    wait_for("php1 is off", lambda: "supervisor: power off" in cluster.console("php1"), 150)
    measured("php1 without its servers: off after, s", round(time.monotonic() - begin, 1))
    end = cluster.console("php1").rpartition("supervisor: stopping all services")[2]
    print(end)
    assert "supervisor: power off" in end
