"""Visitors of the site who note what they were promised: pages tests/vm/site/record.php and rows.php, and a plain file, through the web address."""

import http.client
import itertools
import json
import threading
import time
import urllib.parse

# What a site is for: the web machine gives away a file, PHP keeps a record, and finds it again.
KINDS = ("file", "append", "read")
KINDS_OF_DATABASES = (*KINDS, "commit")
ACTS = ("append", "read", "create", "append", "file", "rename", "append", "read", "mkdir", "append", "file", "unlink")
ACTS_WITH_DATABASES = tuple(act for pair in zip(ACTS, ["commit"] * len(ACTS)) for act in pair)
FILE = "still here\n"  # tests/vm/site/still.txt
PATIENCE_S = 60  # for one answer; a takeover is far shorter, a fault that lasts is not


class Attempt:
    """One request: when, what, how it ended. `promised`: the site has answered that it is done. `lost`: what had been promised is gone."""

    def __init__(self, client, number, act, start, resident=True):
        self.client, self.number, self.act, self.start, self.resident = client, number, act, start, resident
        self.end, self.promised, self.lost, self.error, self.by = None, False, False, None, {}


class Client(threading.Thread):
    """Asks again and again, one request at a time, each on a connection of its own, each with another number. With `acts`: these, then no more."""

    def __init__(self, index, port, share, pause_s, acts, resident=True):
        super().__init__(daemon=True, name=f"client{index}")
        self.index, self.port, self.share, self.pause_s = index, port, share, pause_s
        self.acts, self.resident = itertools.cycle(acts) if resident else acts, resident
        self.attempts = []
        self.kept = 0  # the number of the last record that was promised
        self.over = threading.Event()

    def request(self, connection, attempt):
        if attempt.act == "file":
            connection.request("GET", "/still.txt", headers={"Host": self.share})
            return
        number = self.kept if attempt.act == "read" else attempt.number
        page = "/rows.php" if attempt.act == "commit" else "/record.php"
        connection.request("POST", page, urllib.parse.urlencode({"do": attempt.act, "client": self.index, "n": number}),
                           {"Host": self.share, "Content-Type": "application/x-www-form-urlencoded"})

    def ask(self, attempt):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        try:
            self.request(connection, attempt)
            answer = connection.getresponse()
            text = answer.read().decode("utf-8", "replace")
            if answer.status != 200 or (attempt.act == "file" and text != FILE):
                attempt.error = f"{answer.status} {text[:200]}"
                attempt.lost = answer.status == 410
                return
            attempt.by = {} if attempt.act == "file" else json.loads(text)
            attempt.promised = attempt.act == "file" or attempt.by.get("ok") is True
        except (OSError, ValueError, http.client.HTTPException) as error:
            attempt.error = f"{type(error).__name__} {error}".strip()
        finally:
            connection.close()

    def run(self):
        for number, act in enumerate(self.acts, 1):
            if self.over.wait(self.pause_s):
                return
            if act == "read" and not self.kept:
                continue  # there is nothing yet
            attempt = Attempt(self.index, number, act, time.monotonic(), self.resident)
            self.attempts.append(attempt)
            self.ask(attempt)
            if act == "append" and attempt.promised:
                self.kept = number
            attempt.end = time.monotonic()

    def gap(self, since, until):
        """The longest time in [since, until] without an answer that was a promise kept ready: (length, its end)."""
        answered = [a.end for a in self.attempts if a.promised and a.end is not None]
        marks = [since] + [t for t in answered if since < t < until] + [until]
        return max((later - earlier, later) for earlier, later in zip(marks, marks[1:]))

    def since(self, when):
        """What was asked after this moment, the last first."""
        return itertools.takewhile(lambda a: a.start > when, reversed(self.attempts))


class Crowd:
    """Clients of all shares, in turn; and newcomers, who come once: whoever was being served by a machine that hangs learns nothing of the
    one that has taken over until he gives up."""

    def __init__(self, port, shares, count, pause_s, database=False, first=0):
        self.port, self.shares, self.pause_s = port, shares, pause_s
        self.kinds = KINDS_OF_DATABASES if database else KINDS
        acts = ACTS_WITH_DATABASES if database else ACTS
        self.clients = [Client(first + i, port, shares[i % len(shares)], pause_s, acts) for i in range(count)]

    def start(self):
        for client in self.clients:
            client.start()

    def stop(self):
        """Everybody finishes what he asked for."""
        for client in self.clients:
            client.over.set()
        for client in self.clients:
            client.join(PATIENCE_S + 10)

    def residents(self):
        return [client for client in self.clients if client.resident]

    def newcomers(self):
        """One a share and kind: who hangs keeps no other from being served."""
        for share in self.shares:
            for acts in (("file",), ("append", "read"), ("commit",)):
                if acts[0] not in self.kinds:
                    continue
                client = Client(self.clients[-1].index + 1, self.port, share, 0, acts, resident=False)
                self.clients.append(client)
                client.start()

    def served(self, when):
        """(share, kind) -> the first moment in which that was given to somebody who had asked for it after `when`."""
        first = {}
        for client in list(self.clients):
            for a in client.since(when):
                if a.promised and a.end is not None and a.act in self.kinds:
                    first[client.share, a.act] = min(a.end, first.get((client.share, a.act), a.end))
        return first

    def unserved(self, when):
        """What nobody was given who had asked for it after `when`, in words."""
        served = self.served(when)
        return [f"{kind} of {share}" for share in self.shares for kind in self.kinds if (share, kind) not in served]

    def calm(self, when):
        """Whether nobody waits any more for what he asked for before, and each client was given something that he asked for since."""
        return not self.unserved(when) and all(
            any(a.promised for a in client.since(when)) if client.resident else not client.is_alive() for client in list(self.clients))

    def attempts(self):
        return sorted((a for client in list(self.clients) for a in list(client.attempts)), key=lambda a: a.start)

    def errors(self, since, until):
        """Those told, or left without an answer, in [since, until): also to who had asked before."""
        return [a for a in self.attempts() if a.error and a.end is not None and since <= a.end < until]
