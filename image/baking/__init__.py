"""What `./build.sh image` is made of: packages, ELF files, kernel modules, the archive."""

import os

IMAGE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))


class BakeError(Exception):
    """Something the user can act on: the message says what was tried, on what, and what came back."""
