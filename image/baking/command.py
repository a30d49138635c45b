"""Runs other programs."""

import subprocess
from typing import Any

from . import BakeError


def run(arguments: list[str], **options: Any) -> bytes:
    """The output of a command, or a BakeError with its last messages."""
    try:
        done = subprocess.run(arguments, capture_output=True, check=False, **options)
    except OSError as error:
        raise BakeError(f"cannot run {arguments[0]}: {error.strerror}") from None
    if done.returncode:
        said = (done.stderr or done.stdout or b"").decode(errors="replace").strip()
        said = "\n".join(said.splitlines()[-30:])
        raise BakeError(f"`{' '.join(arguments)}` failed with {done.returncode}:\n{said}")
    return done.stdout
