"""What MariaDB's program mariadb-upgrade has its server do. It runs others by a shell, and no image has one; so it is run here, with a client
beside it that keeps what it is told."""

import pathlib
import shutil
import tempfile

from . import BakeError
from .command import run
from .debs import Debs
from .tools import Tools

# It asks first where the server's files are, and writes down there that it has been through them.
CLIENT = """#!/bin/sh
cat > "$(mktemp "$0.XXXXXX")"
printf 'datadir\\t%s/\\n' "${0%/*}"
"""


def upgrade_statements(cache: str, debs: Debs) -> bytes:
    root = Tools(cache, debs).root
    program, libraries = f"{root}/usr/bin/mariadb-upgrade.real", f"{root}/usr/lib/x86_64-linux-gnu"
    if not pathlib.Path(program).exists():
        raise BakeError("none of the role's packages has /usr/bin/mariadb-upgrade")
    with tempfile.TemporaryDirectory() as place:
        copy = shutil.copy(program, place)
        for name in ("mariadb", "mariadb-check"):
            client = pathlib.Path(place, name)
            client.write_text(CLIENT, encoding="ascii")
            client.chmod(0o755)
        run([f"{libraries}/ld-linux-x86-64.so.2", "--library-path", libraries,
             copy, "--no-defaults", "--force", "--upgrade-system-tables", "--skip-version-check"])
        told = [path.read_bytes() for path in pathlib.Path(place).glob("mariadb.*")]
    longest = max(told, key=len, default=b"")
    if b"ALTER TABLE" not in longest:
        raise BakeError(f"{program}: found no statements in what it told its client")
    # The rest creates the schema `sys`, which no site can read and new servers lack too.
    return longest.partition(b"CREATE DATABASE IF NOT EXISTS sys ")[0] + b"FLUSH PRIVILEGES;\n"
