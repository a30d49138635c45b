"""The folders that `supervisor image --disk` writes."""

import dataclasses
import hashlib
import io
import json
import os
import pathlib
import re
import struct
import subprocess
import sys
import tarfile
from typing import IO

from connection import ustar
from connection.clusters import ClientError
from connection.dialog import say

OF_NEW_CLUSTER = {"data": ["--with=mariadb", "--with=restic"]}


@dataclasses.dataclass(frozen=True)
class Image:
    folder: pathlib.Path
    id: str
    parts: list[str]
    memory_mib: int
    disk_mib: int
    command_line: str
    blake2b: dict[str, str]
    drivers: list[str] = dataclasses.field(default_factory=list)  # patterns of the devices that it can drive
    kernel: str = ""  # as uname -r
    unfit_kernel: str = ""  # Debian's newest version, if the patches do not fit it

    @property
    def program(self) -> pathlib.Path:
        """For x86_64."""
        return self.folder / "supervisor"


class NotBuilt(ClientError):
    """`others` are the images that were built before."""

    def __init__(self, role: str, others: dict[str, Image]) -> None:
        super().__init__(f"cannot build the image for {role} nodes. Build the images on a Debian machine, and name them with --images=DIR")
        self.role, self.others = role, others


def load_one(folder: pathlib.Path, role: str) -> Image:
    remedy = f"run `supervisor image --disk --profile={role}{' --with mariadb' * (role == 'data')} --out {folder}`"
    try:
        facts = json.loads((folder / "image.json").read_bytes())
        image = Image(folder, **{field.name: facts[field.name] for field in dataclasses.fields(Image) if field.name in facts})
    except (FileNotFoundError, ValueError, TypeError):
        raise ClientError(f"{folder}: found no disk image: {remedy}") from None
    if image.id.split()[0] != role:
        raise ClientError(f"{folder}: found an image of the profile {image.id.split()[0]}: {remedy}")
    for name, checksum in image.blake2b.items():
        with open(folder / name, "rb") as file:
            if hashlib.file_digest(file, "blake2b").hexdigest() != checksum:
                raise ClientError(f"{folder / name} is damaged: {remedy}")
    return image


def load(folder: str, roles: set[str]) -> dict[str, Image]:
    """Verifies every file."""
    return {role: load_one(pathlib.Path(folder, role), role) for role in sorted(roles)}


def build(cluster: str, options: dict[str, list[str]], keep: bool = False) -> dict[str, Image]:
    """For the roles of `options`, from Debian's current packages. `keep`: an interrupted installation goes on with its images."""
    folder = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache", "supervisor-images", cluster)
    built: dict[str, Image] = {}
    for role in sorted(options, key=lambda role: (role == "data", role)):  # only its kernel has patches, which may fit no kernel
        if not (keep and (folder / role / "image.json").exists()):
            say(f"building the image for {role} nodes")
            words = ["image", "--disk", f"--profile={role}", "--out", str(folder / role), *options[role], "--update", "--older-kernel"]
            if subprocess.run([os.environ["SUPERVISOR"], *words], stdout=sys.stderr, check=False).returncode != 0:
                raise NotBuilt(role, built)
        built[role] = image = load_one(folder / role, role)
        if image.unfit_kernel:
            say(f"warning: the patches do not fit Debian's kernel {image.unfit_kernel}, so the image for {role} nodes has {image.kernel}")
    return built


def is_downgrade(image: Image, facts: dict[str, object]) -> bool:
    """Whether the build has had to take a kernel from before the node's."""
    def numbers(release: object) -> list[int]:
        return [int(word) for word in re.findall(r"\d{1,9}", str(release).removesuffix("-amd64"))]

    return bool(image.unfit_kernel) and numbers(image.kernel) < numbers(facts.get("kernel", ""))


def options_of(facts: dict[str, list[dict[str, object]]]) -> dict[str, list[str]]:
    """By role: how the running images were built. A node may be compromised, so those of a role must agree."""
    options = {}
    for role, reports in facts.items():
        found = {report.get("image_options") if isinstance(report.get("image_options"), str) else None for report in reports}
        text = found.pop() if len(found) == 1 else None
        if not isinstance(text, str) or not all(re.fullmatch(r"--(with|php)=[\w.+-]+|--append=[\w.,=:/ -]+", line) for line in text.splitlines()):
            raise ClientError(f"the {role} nodes do not all tell how their image was built: build the images with `supervisor image --disk`, "
                              "and name them with --images=DIR")
        options[role] = text.splitlines()
    return options


def write_seeded(image: Image, seed: str, out: IO[bytes]) -> str:
    """Writes the disk up to the end of the image in slot a, with a seed in its boot partition (docs/reference/formats.md). Returns the checksum."""
    boot = (image.folder / "boot.img").read_bytes()
    # In a GPT entry, the first sector comes 24 bytes before the name.
    start = 512 * struct.unpack_from("<Q", boot, boot.index("supervisor-boot".encode("utf-16-le")) - 24)[0]
    disk = io.BytesIO(boot + (image.folder / "slot.tar").read_bytes())
    with tarfile.open(fileobj=io.BytesIO(boot[start:])) as old:
        files = {info.name: boot[start + info.offset_data:][:info.size] for info in old}
    disk.seek(start)
    disk.write(ustar.pack(files | {"seed.conf": seed.encode()}))
    out.write(disk.getvalue())
    out.seek(0)
    return hashlib.blake2b(disk.getvalue()).hexdigest()
