"""What a cluster needs from outside, played by this machine: a backup server, and a mail relay that keeps each message."""

import email
import email.policy
import os
import pathlib
import subprocess
import sys

from baking import IMAGE, BakeError
from baking.debs import Debs, package_list
from baking.tools import Tools
from state import DemoError, State, interrupts

ADDRESS = "10.77.0.249"
PORTS = {"backups": 8000, "mail": 25}  # each server has a folder, a socket and a process of its name
CLUSTER_LINES = (f"backup = rest:http://{ADDRESS}:{PORTS['backups']}/demo", f"mail-relay = {ADDRESS}:{PORTS['mail']}",
                 "notify = operator@demo.example")
SECRETS = b"backup-password = demo\nbackup-user = demo\nbackup-secret = demo\n"
MORE_MEMORY_MIB = 256  # of a data node, for restic
RELAY = """import asyncio, sys
from aiosmtpd import handlers, smtp
async def serve():
    mailbox = handlers.Mailbox(sys.argv[1])
    server = await asyncio.get_running_loop().create_unix_server(lambda: smtp.SMTP(mailbox, hostname="demo", data_size_limit=0), sys.argv[2])
    await server.serve_forever()
asyncio.run(serve())"""


def is_wanted(earlier: str | None) -> bool:
    """A stored demo keeps its cluster file. Tests bring their own servers."""
    return os.environ.get("DEMO_OUTSIDE") != "no" if earlier is None else CLUSTER_LINES[0] in earlier


def folder(state: State, name: str) -> pathlib.Path:
    """Beside the disks, so that `demo reset` removes it."""
    return pathlib.Path(state.disks, name).absolute()


def backup_server() -> str:
    cache = os.environ.get("CACHE") or os.path.join(os.path.dirname(IMAGE), ".cache")
    try:
        debs = Debs(cache, "demo", package_list(os.path.join(IMAGE, "packages"))["image-demo"])
        return Tools(cache, debs).path("/usr/bin/restic-rest-server")
    except BakeError as error:
        raise DemoError(f"cannot get the backup server: {error}") from None


def start(state: State) -> list[str]:
    """Returns the options of the switch that lead to the servers."""
    end(state)
    commands = {"backups": [backup_server(), "--no-auth", f"--path={folder(state, 'backups')}", "--listen=unix:backups.socket"],
                "mail": [sys.executable, "-c", RELAY, str(folder(state, "mail")), "mail.socket"]}
    for name, command in commands.items():
        pathlib.Path(state.in_run(f"{name}.socket")).unlink(missing_ok=True)
        with open(state.in_run(f"{name}.log"), "wb") as log, interrupts.shield():
            child = subprocess.Popen(command, cwd=state.run, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
            state.process(name).record(child.pid)
    return [f"--service={ADDRESS}:{port}={name}.socket" for name, port in PORTS.items()]


def end(state: State) -> None:
    for name in PORTS:
        state.process(name).end()


def printable(text: str) -> str:
    """Sites write the messages, and must not control the terminal."""
    return "".join(character if character.isprintable() or character in "\n\t" else "?" for character in text.replace("\r\n", "\n"))


def show_mail(state: State, words: list[str]) -> int:
    """The list of the messages, or the one with that number."""
    paths = sorted(folder(state, "mail").glob("new/*"), key=lambda path: path.stat().st_mtime_ns)
    numbered = {str(number): path for number, path in enumerate(paths, 1)}
    if words and (len(words) > 1 or words[0] not in numbered):
        raise DemoError(f"mail: found \"{' '.join(words)}\", expected a number that `demo mail` lists")
    if words:
        print(printable(numbered[words[0]].read_text("utf-8", "replace")))
    for number, path in () if words else numbered.items():
        message = email.message_from_bytes(path.read_bytes(), policy=email.policy.default)
        print(printable(f"{number:>3}  {message['X-MailFrom']} to {message['X-RcptTo']}: {message.get('Subject', '')}".replace("\n", " ")))
    if not paths:
        print("no message has arrived")
    return 0
