"""Two data nodes as processes, whose disks are played by fake-fence.py."""

import sys

from lease_cluster import LeaseCluster
from supervised import TOP, wait_for

NODES = {"data1": "data", "data2": "data", "php1": "php", "php2": "php", "web1": "web"}
PEER = {"data1": "data2", "data2": "data1"}
EXIT_RESET = 3
SLEEPS = f"start = {sys.executable} -S -c 'import time; time.sleep(10000)'\n"


class Pair(LeaseCluster):
    def __init__(self):
        super().__init__(NODES, {"files": ("data", "data1")})

    def services(self, node):
        services = super().services(node)
        if node.role == "data":
            services["fence"] = ("description = fake\nkind = daemon\nready = now\nchannel = yes\nrestart = always\n"
                                 f"start = {sys.executable} -S {TOP}/tests/helpers/fake-fence.py {node.name} "
                                 f"{PEER[node.name]} {self.directory}\n")
            services["shown"] = f"description = shows the address\nkind = daemon\nwhen = lease files\nwhen = storage\nready = now\n{SLEEPS}"
        return services

    def log(self, name):
        path = self.directory / f"{name}.log"
        return [line.split() for line in path.read_text().splitlines()] if path.exists() else []

    def state(self, name):
        states = [line for line in self.log(name) if line[1] == "state"]
        return (states[-1][2], int(states[-1][3])) if states else (None, 0)

    def wait_state(self, name, state):
        return wait_for(f"{name} {state}", lambda: self.state(name)[0] == state and self.state(name))

    def wait_pair(self):
        for name in PEER:
            self.wait_state(name, "paired")

    def writes(self, name, how=None, since=0):
        path = self.directory / name
        lines = [line.split() for line in path.read_text().splitlines()] if path.exists() else []
        return [int(line[0]) for line in lines if len(line) == 2 and (not how or line[1] == how) and int(line[0]) > since]

    def broken(self, broken=True):
        path = self.directory / "broken"
        path.touch() if broken else path.unlink()

    def never_both_alone(self):
        """Stretches of writing alone: those of one node between two pairs, disjoint from the other's."""
        stretches = []
        for name in PEER:
            current = None
            path = self.directory / name
            for line in path.read_text().splitlines() if path.exists() else []:
                at, how = line.split()
                if how == "pair":
                    current = None
                elif current is None:
                    current = [int(at), int(at), name]
                    stretches.append(current)
                else:
                    current[1] = int(at)
        stretches.sort()
        for one, other in zip(stretches, stretches[1:]):
            assert one[2] == other[2] or one[1] < other[0], stretches

    def reset(self, name):
        """It has reset itself: as if it had been killed."""
        node = self.nodes[name]
        assert node.supervised.process.wait(10) == EXIT_RESET
        node.stack.close()
        node.supervised = None
