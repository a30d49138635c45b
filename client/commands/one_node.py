"""Runs a command on one node. Files that it names are on this machine, and become its standard input."""

import contextlib
import dataclasses
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
import zlib
from collections.abc import Iterator
from typing import IO

from connection import tables, ustar
from connection.clusters import ClientError, Node, UsageError
from connection.command import Command
from connection.transport import Transport, exit_code

SMALL_BYTES = 1 << 20  # services/operation/operator/serve.c
BLOCK_BYTES = 1 << 16
COMPRESSED = (b"\x1f\x8b", b"\xfd7zXZ", b"\x28\xb5\x2f\xfd", b"BZh", b"PK\x03\x04")


@dataclasses.dataclass
class Request:
    words: list[str]
    data: bytes = b""  # the node waits for all of it
    stream: IO[bytes] | None = None  # instead of `data`, if it may be large
    terminal: bool = False
    checksummed: bool = False  # the stream needs no gzip to show that it is whole


def standard_input() -> IO[bytes]:
    if sys.stdin.isatty():
        raise UsageError("no FILE, and standard input is a terminal")
    return open(0, "rb", closefd=False)  # Python cannot exit while a thread reads sys.stdin


def read(path: str) -> bytes:
    with standard_input() if path == "-" else open(path, "rb") as file:
        return file.read(SMALL_BYTES + 1)


def settings_archive(path: pathlib.Path) -> bytes:
    """With the time of cluster.conf, by which the node refuses an outdated file. Never with node.conf."""
    files = {"cluster.conf": path}
    if path.is_dir():
        found = [file.relative_to(path) for folder in ("services", "profiles") for level in ("*", "*/*", "*/*/*")
                 for file in sorted((path / folder).glob(level)) if not file.is_dir()]
        files = {str(name): path / name for name in [pathlib.Path("cluster.conf"), *found] if not any(part[0] == "." for part in name.parts)}
    for file in (file for name, file in files.items() if len(os.fsencode(name)) >= 100):
        raise ClientError(f"{file}: the name is too long")
    contents = {name: read(str(file)) for name, file in files.items()}
    sites = sorted(path.glob("sites/[!.]*.conf"))
    # As src/clusterfile/site_files.c joins them: thousands of files would make the archive too large.
    contents["cluster.conf"] += b"".join(b"\n\n#: sites/%s\n%s" % (os.fsencode(file.name), read(str(file))) for file in sites)
    return ustar.pack(contents, int(max(file.stat().st_mtime for file in (files["cluster.conf"], *path.glob("sites"), *sites))))


def directory_archive(path: str) -> IO[bytes]:
    """Complete before it is sent: tar skips a file that it cannot read, and the site must not get the rest alone."""
    archive = tempfile.TemporaryFile(dir=os.environ.get("TMPDIR") or "/var/tmp")
    if subprocess.run(["tar", "-cf", "-", "."], cwd=path, stdout=archive, check=False).returncode != 0:
        raise ClientError(f"{path}: tar has failed, and nothing was sent")
    archive.seek(0)
    return archive


def split_files(command: Command, first: int) -> tuple[list[str], list[str]]:
    """The words without the arguments from number `first` on, and those arguments."""
    files = command.positions()[first:]
    return [word for i, word in enumerate(command.words) if i not in files], command.arguments[first:] or ["-"]


def prepare(command: Command) -> Request:
    request, count = Request(command.words), len(command.arguments)
    request.terminal = sys.stdin.isatty() and not command.has("--yes") and (tables.find(command) or tables.Row()).asks
    if command.verb == "apply" and count == 1:
        words, [path] = split_files(command, 0)
        request.words, request.data = [*words, "-"], read(path) if path == "-" else settings_archive(pathlib.Path(path))
    elif command.action == "certificate put" and count >= 2:
        request.words, paths = split_files(command, 2)
        request.data = b"\n".join(map(read, paths))
    elif command.action == "machine secrets" and count == 2:
        words, [path] = split_files(command, 1)
        request.words, request.data = [*words, "-"], read(path)
    elif command.action in ("machine write", "machine install"):
        request.stream, request.checksummed = standard_input(), True
    elif command.verb == "fill" and count in (1, 2) or command.action == "database load" and count in (2, 3) and not command.has("--back"):
        request.words, [path] = split_files(command, 1 if command.verb == "fill" else 2)
        if command.verb == "fill" and os.path.isdir(path):
            request.stream = directory_archive(path)
        else:
            request.stream = standard_input() if path == "-" else open(path, "rb")
    elif command.action == "files tar" and sys.stdout.isatty():
        raise UsageError("standard output is a terminal: write the archive into a file or a pipe")
    if len(request.data) > SMALL_BYTES:
        raise ClientError(f"found more than {SMALL_BYTES >> 20} MiB of input for {command.verb}")
    return request


def compressed(stream: IO[bytes]) -> Iterator[bytes]:
    """Plain tar and SQL can look complete when the connection breaks between two files or statements. gzip cannot."""
    block = stream.read(BLOCK_BYTES)
    gzip = None if not block or block.startswith(COMPRESSED) else zlib.compressobj(1, wbits=16 + zlib.MAX_WBITS)
    while block:
        yield gzip.compress(block) if gzip else block
        block = stream.read(BLOCK_BYTES)
    yield gzip.flush() if gzip else b""


def send(request: Request, pipe: IO[bytes]) -> None:
    try:
        with contextlib.suppress(BrokenPipeError), pipe:
            if request.stream and request.checksummed:
                shutil.copyfileobj(request.stream, pipe)
            else:
                pipe.writelines(compressed(request.stream) if request.stream else [request.data])
            pipe.flush()
            if request.terminal:
                pipe.write(os.read(0, 4096))  # one line: no verb asks twice
    except OSError as error:
        print(f"supervisor: read the input: {error.strerror}", file=sys.stderr)


def run(transport: Transport, node: Node, request: Request) -> int:
    if request.words[0] == "run":  # the script may hold a dialogue
        return exit_code(node, transport.start(node, request.words))
    prefix = []
    if node in transport.cluster.vms and (request.data or request.terminal):
        prefix = [f"--input={len(request.data)}", *["--terminal"] * request.terminal]
    process = transport.start(node, prefix + request.words, stdin=subprocess.PIPE)
    threading.Thread(target=send, args=(request, process.stdin), daemon=True).start()
    return exit_code(node, process)
