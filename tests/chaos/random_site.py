"""One site of the six machines runs the generator of tests/vm/random-files, in its own sandbox.

    files = RandomSite(cluster, "b.example", seed)  # before cluster.up(): the php image gets the generator
    with files:
        ...                                         # faults
    assert files.faults == []
"""

import pathlib
import threading
import types

import nodes
from random_files import generator

PROGRAM = "/usr/lib/random-files"
WRITER, READER = "php1", "php2"
STEP = 20  # operations of one command
STEP_S = 600  # a machine that is reset never answers
PAUSE_S = 2
# The model is in the sandbox's /tmp, which a restart empties.
START = """$words = array_slice($argv, 1);
if ($words[1] == "run" && !is_dir($words[3])) $words[] = "clear";
exit(proc_close(proc_open($words, [], $pipes)));"""


class RandomSite:
    def __init__(self, cluster: nodes.Cluster, site: str, seed: int) -> None:
        self.cluster, self.site, self.seed = cluster, site, seed
        self.directory = f"/srv/{site}/random-files"
        self.operations = self.interruptions = 0
        self.faults: list[str] = []
        self.over = threading.Event()
        self.thread = threading.Thread(target=self.work, daemon=True)
        folder = pathlib.Path(nodes.BUILD, "random-files")
        folder.mkdir(parents=True, exist_ok=True)
        cluster.environment = {**cluster.environment, "DEMO_PHP_PROGRAM": str(generator(folder))}

    def __enter__(self) -> "RandomSite":
        self.thread.start()
        return self

    def __exit__(self, error: type[BaseException] | None, *_: object) -> None:
        """All machines must be up again."""
        self.over.set()
        if error is None:
            self.thread.join()
            self.finish()

    def command(self, node: str, *words: str) -> types.SimpleNamespace:
        try:
            return self.cluster.ctl(node, "run", self.site, "--", "php", "-r", START, "--", PROGRAM, *words, timeout=STEP_S)
        except (nodes.agent.NoAnswer, nodes.agent.Refused) as error:
            return types.SimpleNamespace(code=None, out="", err=str(error))

    def model(self) -> str:
        """An interrupted command leaves a model that lacks its last operation."""
        return f"/tmp/model-{self.interruptions}"

    def step(self) -> types.SimpleNamespace:
        done = self.command(WRITER, "run", self.directory, self.model(), str(self.seed), str(self.operations), str(STEP), "limited", "resent")
        if done.code == 0:
            self.operations += STEP
        elif "FAULT" in done.out:
            self.faults.append(done.out)
        else:
            self.interruptions += 1
        return done

    def work(self) -> None:
        while not self.over.is_set() and not self.faults:
            if self.step().code != 0:
                self.over.wait(PAUSE_S)

    def finish(self) -> None:
        if self.faults:
            return
        last = self.step()
        if last.code != 0:
            self.faults += [f"the generator does not run: {last.out}{last.err}"] * (not self.faults)
            return
        wanted, found = self.command(WRITER, "digest", self.model()), self.command(READER, "digest", self.directory)
        if wanted.code != 0 or found.out != wanted.out:
            difference = self.command(WRITER, "compare", self.directory, self.model())
            self.faults.append(f"{READER} reads {found.out}{found.err}; the model has {wanted.out}{wanted.err}; {WRITER} finds: {difference.out}")
