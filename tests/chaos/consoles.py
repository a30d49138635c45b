"""What the machines say on their consoles, as it happens: who is dead, who holds an address, which data machine goes on alone."""

import contextlib
import os
import re
import threading

LOOK_S = 0.05
SAID = (  # what the supervising process says: the event's kind and words. `fence` is also a service, which is ready or stopped
    (re.compile(r"supervisor: \S+: (\S+) is (alive|suspect|dead|left)$"), "seen", "{0}: {1}"),
    (re.compile(r"supervisor: fence: (.+); RESET$"), "reset", "resets itself: {0}"),
    (re.compile(r"supervisor: lease (\S+): (held here|let go)$"), "lease", "{0}: {1}"),
    (re.compile(r"supervisor: fence: ((?:lost|goes on without|paired with) .+|\S+ goes on alone.*)$"), "storage", "{0}"),
)


class Follower:
    """One console: what is new in it. Each start of the machine begins a new file."""

    def __init__(self, path):
        self.path, self.file, self.rest = path, None, b""
        self._open()
        if self.file:
            self.file.seek(0, os.SEEK_END)

    def _open(self):
        with contextlib.suppress(FileNotFoundError):
            self.file, self.rest = open(self.path, "rb"), b""

    def _is_old(self):
        with contextlib.suppress(FileNotFoundError):
            now, here = os.stat(self.path), os.fstat(self.file.fileno())
            return now.st_ino != here.st_ino or now.st_size < self.file.tell()
        return False

    def _more(self):
        *lines, self.rest = (self.rest + self.file.read()).split(b"\n")
        return [line.decode("utf-8", "replace").strip("\r") for line in lines]

    def lines(self):
        found = []
        if self.file:
            old = self._is_old()
            found = self._more()
            if not old:
                return found
            self.file.close()
            self.file = None
        self._open()
        return found + (self._more() if self.file else [])


class Watch(threading.Thread):
    """paths: machine -> its console. What is said is added to the timeline, in that machine's lane. `resets` is told who does."""

    def __init__(self, paths, timeline, resets):
        super().__init__(daemon=True, name="consoles")
        self.timeline, self.resets = timeline, resets
        self.followers = {node: Follower(path) for node, path in paths.items()}
        self.over = threading.Event()

    def look(self):
        for node, follower in self.followers.items():
            for line in follower.lines():
                for pattern, kind, text in SAID:
                    found = pattern.search(line)
                    if found:
                        self.timeline.add(kind, node, text.format(*found.groups()))
                    if found and kind == "reset":
                        self.resets(node)

    def run(self):
        while not self.over.wait(LOOK_S):
            self.look()

    def stop(self):
        self.over.set()
        self.join()
        self.look()
