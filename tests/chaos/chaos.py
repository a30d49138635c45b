"""Faults by a seeded schedule on the six machines, while clients note what they are promised. ./build.sh test chaos

    chaos.py [--seed N] [--minutes M] [--only FAMILY[,FAMILY…]] [--fault NAME]… [--list] [--clients N] [--database]
             [--random-files] [--plain] [--upgrade-from COMMIT] [--directory DIR]

--fault: these, in this order, instead of a schedule of M minutes (with --minutes as well: what of them is begun in that time); --list prints
their names. Ends with 0 if every promise was kept on both disks, the cluster healed after each fault, the site was served again while a fault lasted
that the design survives, and no request failed but by a fault. Writes SEED.txt and SEED.svg, the timeline, and prints the command that repeats the
schedule.
"""

import argparse
import contextlib
import itertools
import math
import os
import random
import shlex
import subprocess
import sys
import time

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [os.path.join(TOP, "tests", "vm"), os.path.join(TOP, "tests", "helpers"), os.path.dirname(os.path.abspath(__file__))]

import clients as visitors  # noqa: E402
import evidence  # noqa: E402
import faults  # noqa: E402
import kernel_faults  # noqa: E402
import nodes  # noqa: E402
import upgrade  # noqa: E402
from consoles import Watch  # noqa: E402
from random_site import RandomSite  # noqa: E402
from timeline import SITE, Timeline  # noqa: E402

SHARES = tuple(nodes.SHARES)
CLIENTS = 4
MINUTES = 2
MISSED_S = 5  # a machine that was silent may lose an address, and who asks it, so much later
FINISH_S = 5  # a planned move of the web address waits so long for a request (docs/concepts/failover.md)
FAILURES = (AssertionError, LookupError, ValueError, nodes.agent.NoAnswer, nodes.agent.Refused)


def first_line(error):
    return (str(error).splitlines() or [type(error).__name__])[0]


def disk_files(cluster):
    return {node: os.path.join(cluster.state.disks, f"{node}-data.raw") for node in faults.DATA}


def parse(argv):
    parser = argparse.ArgumentParser(prog="chaos", usage=__doc__.split("\n\n")[1].strip())
    parser.add_argument("--seed", type=int, default=None, help="of the schedule; without it, a random one, which is printed")
    parser.add_argument("--minutes", type=float, default=None, help=f"how long faults are begun ({MINUTES})")
    parser.add_argument("--only", default="", help="of these families: " + ", ".join(sorted(faults.catalogue())))
    parser.add_argument("--fault", action="append", default=[], help="these, in this order, instead of a schedule")
    parser.add_argument("--list", action="store_true", help="print the names of all faults")
    parser.add_argument("--clients", type=int, default=CLIENTS, help=f"that many ({CLIENTS})")
    parser.add_argument("--database", action="store_true", help="each site has a database as well, and clients commit rows")
    parser.add_argument("--random-files", action="store_true", help="the last site does random file operations as well")
    parser.add_argument("--plain", action="store_true", help="as `demo --plain`")
    parser.add_argument("--upgrade-from", metavar="COMMIT",
                        help="set up by that release; a machine of each role is upgraded before the faults, the others after them")
    parser.add_argument("--directory", default=os.path.join(nodes.BUILD, "chaos"), help="where the machines and the timeline are kept")
    options = parser.parse_args(argv)
    if options.list:
        print("".join(f"{name}\n" for name in faults.named()), end="")
        sys.exit(0)
    strange = [name for name in options.fault if name not in faults.named()]
    if strange:
        parser.error(f"--fault: found {strange[0]!r}; --list prints those that there are")
    options.families = options.only.split(",") if options.only else faults.families(options.plain)
    unknown = set(options.families) - set(faults.catalogue())
    if unknown:
        parser.error(f"--only: found {', '.join(sorted(unknown))}, expected {', '.join(sorted(faults.catalogue()))}")
    if options.upgrade_from is not None and options.random_files:
        parser.error("--random-files: the images of --upgrade-from lack the generator")
    if options.upgrade_from is not None:
        name, options.upgrade_from = options.upgrade_from, upgrade.commit_of(options.upgrade_from)
        if not options.upgrade_from:
            parser.error(f"--upgrade-from: found {name!r}, expected a commit, a tag or a branch of this checkout")
    if options.seed is None:
        options.seed = random.SystemRandom().randrange(1, 1000000)
    if options.minutes is None:
        options.minutes = math.inf if options.fault else MINUTES
    return options


class Run:
    """Clients and machines from now on. `wrong`: what should not be so, in words."""

    def __init__(self, cluster, clients, pause_s=0.02, database=False, first_client=0):
        self.cluster, self.timeline, self.wrong = cluster, Timeline(), []
        self.judged = self.timeline.zero  # what ended before that
        self.crowd = visitors.Crowd(cluster.port, SHARES, clients, pause_s, database, first_client)
        self.watch = Watch({node: cluster.state.in_run(f"{node}.console") for node in nodes.NODES}, self.timeline, cluster.hold_in_firmware)

    def __enter__(self):
        self.watch.start()
        self.crowd.start()
        return self

    def __exit__(self, *_):
        self.crowd.stop()
        self.watch.stop()
        self.failed("after all was as before", self.crowd.errors(self.judged, math.inf), self.timeline.zero, ())

    def complain(self, text):
        self.wrong.append(text)
        self.timeline.add("note", "", f"WRONG: {text}")
        print(f"chaos: WRONG: {text}", flush=True)

    def healed(self):
        """All machines ready, one history on two equal disks."""
        try:
            if not all(self.cluster.is_ready(node) for node in nodes.NODES) or not self.cluster.is_home():
                return False
            return all(self.cluster.drbd(node).get("ds") == "UpToDate/UpToDate" and self.cluster.drbd(node).get("cs") == "Connected"
                       for node in faults.DATA)
        except FAILURES:
            return False  # one of them went off meanwhile

    def wait_healed(self, what):
        try:
            nodes.wait_for(what, self.healed, faults.HEAL_S)
            return True
        except FAILURES as error:
            self.complain(f"after {what}: not as before within {faults.HEAL_S} s: {first_line(error)}")
            print(self.cluster.describe(), flush=True)
            return False

    def wait_served(self, what, since):
        """Until the site gives all that it is for to those who ask for it after `since`. Newcomers help those who wait for a dead machine."""
        end, pause = time.monotonic() + faults.HEAL_S, 1
        again = time.monotonic() + pause
        while self.crowd.unserved(since):
            if time.monotonic() > end:
                self.complain(f"{what}: nobody is served within {faults.HEAL_S} s: {', '.join(self.crowd.unserved(since))}")
                print(self.cluster.describe(), flush=True)
                return False
            if time.monotonic() > again:
                self.crowd.newcomers()
                pause *= 2
                again = time.monotonic() + pause
            time.sleep(0.05)
        return True

    def wait_calm(self, what, since):
        """Until nobody waits any more for what he asked for before `since`, and all are served."""
        end = time.monotonic() + faults.HEAL_S
        while not self.crowd.calm(since):
            if time.monotonic() > end:
                self.complain(f"after {what}: a client is not served although all is as before")
                return False
            time.sleep(0.05)
        return True

    def act(self, what, do):
        """False: it could not be done."""
        try:
            do(self.cluster)
            return True
        except FAILURES as error:
            self.complain(f"{what}: {' '.join(str(error).split())[:400]}")
            return False

    def lead_up_to(self, fault):
        """Requests may fail meanwhile, but no promise."""
        what, start = f"before {fault.name}", time.monotonic()
        good = self.act(what, fault.before) and self.wait_calm(what, time.monotonic())
        until = time.monotonic()
        errors, self.judged = self.crowd.errors(self.judged, until), until
        self.failed(what, [a for a in errors if a.lost or a.end < start], start, ())
        return good

    def warm_up(self):
        """An emulated cluster can need a minute for its first page of each kind. That is no effect of the first fault."""
        for _ in range(2):
            self.wait_calm("the start", time.monotonic())
        until = time.monotonic()
        errors, self.judged = self.crowd.errors(self.judged, until), until
        self.failed("at the start", [a for a in errors if a.lost or not a.error.startswith("TimeoutError")], self.timeline.zero, ())

    def one(self, fault, hold, peace):
        """From doing it until all is as before, everybody is served, and some peace after that. False: that did not come about."""
        if fault.before and not self.lead_up_to(fault):
            return False
        start = time.monotonic()
        for lane in fault.lanes:
            self.timeline.add("fault", lane, fault.name, start)
        good = self.act(fault.name, fault.do)
        done = time.monotonic()
        if good:
            time.sleep(hold)
            good = not fault.survived or self.wait_served(f"{fault.name}, while it lasts", done)
        undone = time.monotonic()
        if fault.undo:
            good = self.act(f"{fault.name}: over", fault.undo) and good
        for lane in fault.lanes:
            self.timeline.add("repair", lane, f"{fault.name}: over", undone)
        good = self.wait_healed(fault.name) and good
        healed = time.monotonic()
        good = good and self.wait_calm(fault.name, healed)
        calm = time.monotonic()
        time.sleep(peace)
        self.judge(fault, (start, done, undone, healed, calm))
        return good

    def judge(self, fault, times):
        """Whoever asked while a fault lasted may be told an error, unless it is one that nobody may notice. Everybody else may not."""
        start, done, undone, healed, calm = times
        until = time.monotonic()
        errors, self.judged = self.crowd.errors(self.judged, until), until
        self.failed(fault.name, [a for a in errors if a.lost or fault.unnoticed or a.end < start or a.start > calm], start, fault.lanes)
        self.lost(fault, start, until)
        worst, end, client = max((*client.gap(start, healed), client.index) for client in self.crowd.residents())
        text = f"{fault.name}, for {undone - start:.1f} s: " + "".join(f"{what} after {when - start:.2f} s, " for what, when in (
            ("called dead", self.called_dead(fault, start, undone)), ("taken over", self.taken_over(fault, start, undone)),
            ("all served", self.first_success(fault, done))) if when)
        text += (f"longest wait {worst:.2f} s (client{client}, until {end - start:.1f} s), {len(errors)} requests failed, "
                 f"as before after {healed - start:.1f} s")
        self.timeline.outcomes.append((start, text))
        print(f"chaos: {start - self.timeline.zero:8.1f} s  {text}", flush=True)
        for a in errors[:3]:
            print(f"chaos:             {self.describe(a, start)}", flush=True)
        if errors and fault.survived:
            self.what_lighttpd_said()

    def failed(self, what, errors, zero, lanes):
        """Requests that should not have failed. But a machine to which the busy host gives no processor is as good as dead: the others miss it
        though nothing was done to it, and whom it served is cut off."""
        for a in errors:
            missed = self.missed(a.start, a.end) - set(lanes)
            if missed and not a.lost:
                self.timeline.add("note", "", f"{what}: {self.describe(a, zero)}; the others had missed {' '.join(sorted(missed))}")
            elif self.was_too_slow_for_a_move(a):
                self.timeline.add("note", "", f"{what}: {self.describe(a, zero)}; too slow for the move of the web address")
            else:
                self.complain(f"{what}: {self.describe(a, zero)}")

    def was_too_slow_for_a_move(self, attempt):
        """On a busy host, an emulated page can take that long."""
        return (attempt.error.startswith(("RemoteDisconnected", "ConnectionResetError")) and attempt.end - attempt.start >= FINISH_S
                and any(text == "web: held here" for _, _, text in self.timeline.told(attempt.start, attempt.end + MISSED_S, "lease")))

    def missed(self, since, until):
        return {text.partition(": ")[0] for _, _, text in self.timeline.told(since - MISSED_S, until, "seen")
                if text.endswith((": suspect", ": dead"))}

    def lost(self, fault, since, until):
        """No machine resets itself but one that something was done to."""
        for when, node, text in self.timeline.told(since, until, "reset"):
            if node in fault.lanes and not fault.unnoticed:
                continue
            said = f"{fault.name}: after {when - since:.1f} s {node} {text}"
            if node in self.missed(since, when) - set(fault.lanes):
                self.timeline.add("note", "", f"{said}; the others had missed it")
            else:
                self.complain(said)

    def describe(self, a, zero):
        return f"client{a.client} {a.act}, asked {a.start - zero:.1f} s, told {a.end - zero:.1f} s after it: {' '.join(a.error.split())[:100]}"

    def what_lighttpd_said(self):
        """Who is told 500 by lighttpd itself is not told why."""
        for node in faults.WEB:
            try:
                said = self.cluster.ctl(node, "log", "lighttpd").out
            except FAILURES:
                continue  # it is off
            for line in said.splitlines()[-3:]:
                print(f"chaos:             {node}: {line[:250]}", flush=True)

    def called_dead(self, fault, since, until):
        """When another machine first said of one of the fault's that it is dead; None: nobody did."""
        return next((when for when, lane, text in self.timeline.told(since, until, "seen")
                     if lane not in fault.lanes and text in [f"{node}: dead" for node in fault.lanes]), None)

    def taken_over(self, fault, since, until):
        """When the last address of the fault's machines was held by another one; None: none was."""
        taken = {text: when for when, lane, text in reversed(self.timeline.told(since, until, "lease"))
                 if text.endswith(": held here") and lane not in fault.lanes}
        return max(taken.values(), default=None)

    def first_success(self, fault, done):
        """When the last of all that the site is for was given again for the first time."""
        served = self.crowd.served(done)
        if not served or not fault.survived:
            return None
        when = max(served.values())
        self.timeline.add("served", SITE, "everything is served again", when)
        return when

    def examine_rows(self):
        """Each that was promised is there, and the tables are sound."""
        for share in SHARES:
            try:
                found = nodes.wait_for(f"{share} has its database", lambda share=share: self.cluster.page("/rows.php", share), faults.HEAL_S)
            except FAILURES as error:
                self.complain(f"{share}: {first_line(error)}")
                continue
            promised = {(a.client, a.number) for a in self.crowd.attempts()
                        if a.act == "commit" and a.promised and self.share_of()[a.client] == share}
            lost = promised - {(int(client), int(number)) for client, number in found["rows"]}
            print(f"chaos: {share}: {len(promised)} rows were promised, {len(lost)} of them are lost; the table: {found['check']}", flush=True)
            if lost or found["check"] != "OK":
                self.complain(f"{share}: table: {found['check']}; lost rows: {sorted(lost)[:10]}")

    def share_of(self):
        return {client.index: client.share for client in self.crowd.clients}


class Chaos:
    """The suite: a cluster of its own, faults by the schedule, and what is on the disks in the end."""

    def __init__(self, options):
        self.options = options
        self.cluster = (upgrade.Cluster(options.directory, options.upgrade_from, options.plain) if options.upgrade_from
                        else nodes.Cluster(options.directory, options.plain))
        if options.upgrade_from and options.plain:
            self.cluster.environment = nodes.longer_timers(lease_s=6, hold_s=60)

    def rehearse(self):
        """Each NFS address goes away and home again. What a machine runs for the first time is translated by the emulator, and the first
        takeover would be measured for that."""
        for home, service in nodes.HOME.items():
            for node in (faults.other_data(home), home) if home in faults.DATA else ():
                self.cluster.do(home, "lease", "move", service.partition("@")[2], node)
                nodes.wait_for(f"{service} on {node}", lambda n=node, s=service: self.cluster.service(n, s)["state"] == "ready")
                for share in SHARES:
                    self.cluster.page("/who.php?json", share)

    def plan(self):
        """(fault, hold, peace), each when the one before is over. Upgrades do not count against the minutes."""
        options = self.options
        yield from self.upgrades(upgrade.BEFORE_THE_FAULTS)
        if options.upgrade_from:
            yield upgrade.names_exchanged(), 0, 1
        end = time.monotonic() + options.minutes * 60
        chosen = faults.in_order(options.seed, options.fault) if options.fault else faults.schedule(options.seed, options.families)
        yield from itertools.takewhile(lambda _: time.monotonic() < end, chosen)
        yield from self.upgrades(upgrade.AFTER_THE_FAULTS)
        if options.upgrade_from and options.database:
            yield upgrade.database_upgraded(), 0, 1

    def upgrades(self, names):
        return [(upgrade.upgraded(node), 0, 1) for node in names if self.options.upgrade_from]

    def trouble(self, run):
        count = 0
        for fault, hold, peace in self.plan():
            count += 1
            if not self.options.upgrade_from:  # a data node that boots would starve the web nodes, and no request may fail
                self.cluster.favour_data()
            if not run.one(fault, hold, peace):
                break
        return count

    def examine(self, run):
        """The machines go off in order, the disks are read. A busy host alone can cost a link: a disk that is behind, and known to be, is
        not one that has lost anything."""
        self.cluster.demo("heal", code=None)
        run.wait_healed("all of that")
        if self.options.database:
            run.examine_rows()
        self.cluster.demo("down", code=None)
        for line in evidence.examine(run.crowd.attempts(), run.share_of(), disk_files(self.cluster),
                                     os.path.join(self.cluster.image("data"), "initrd"), os.path.join(self.options.directory, "evidence")):
            run.complain(line)
        for report in kernel_faults.take("stall"):  # a paused machine reports one
            run.complain(report)

    def again(self):
        options = self.options
        words = ["./build.sh test chaos", f"--seed {options.seed}"]
        words += [f"--fault {shlex.quote(name)}" for name in options.fault]
        words += [f"--minutes {options.minutes:g}"] if options.minutes != math.inf else []
        words += [f"--only {options.only}"] if options.only and not options.fault else []
        words += [f"--clients {options.clients}"] if options.clients != CLIENTS else []
        words += ["--database"] if options.database else []
        words += ["--random-files"] if options.random_files else []
        words += [f"--upgrade-from {options.upgrade_from}"] if options.upgrade_from else []
        words += ["--plain"] if options.plain else []
        return " ".join(words)

    def report(self, run, count):
        base = os.path.join(self.options.directory, str(self.options.seed))
        attempts = run.crowd.attempts()
        title = f"seed {self.options.seed}: {count} faults"
        for suffix, content in ((".txt", run.timeline.text(attempts)), (".svg", run.timeline.svg(nodes.NODES, attempts, title))):
            with open(base + suffix, "w", encoding="utf-8") as file:
                file.write(content)
        promised = sum(a.promised for a in attempts)
        failed = sum(a.error is not None for a in attempts)
        print(f"chaos: {base}.txt, {base}.svg: the timeline")
        print(f"chaos: again by: {self.again()}")
        print(f"chaos: {'FAILED' if run.wrong else 'ok'}: {count} faults, {promised} promises, {failed} requests failed, "
              f"{len(run.wrong)} wrong", flush=True)
        return 1 if run.wrong else 0

    def run(self):
        self.cluster.reset()
        os.makedirs(self.options.directory, exist_ok=True)
        self.cluster.make_site()
        files = RandomSite(self.cluster, SHARES[-1], self.options.seed) if self.options.random_files else None
        try:
            self.cluster.up(*["--database"] if self.options.database else [])
            self.cluster.wait_home()
            self.rehearse()
            with Run(self.cluster, self.options.clients, database=self.options.database) as run, files or contextlib.nullcontext():
                run.warm_up()
                count = self.trouble(run)
            if files:
                print(f"chaos: {files.operations} random file operations, {files.interruptions} interruptions", flush=True)
                for fault in files.faults:
                    run.complain(fault)
            self.examine(run)
        finally:
            self.cluster.demo("down", code=None)
        return self.report(run, count)


if __name__ == "__main__":
    sys.exit(Chaos(parse(sys.argv[1:])).run())
