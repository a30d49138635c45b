"""The folders that `supervisor image --disk` writes."""

import dataclasses
import hashlib
import io
import json
import pathlib
import struct
import tarfile
from typing import IO

import ustar
from clusters import ClientError, UsageError


@dataclasses.dataclass(frozen=True)
class Image:
    folder: pathlib.Path
    id: str
    parts: list[str]
    memory_mib: int
    disk_mib: int
    command_line: str
    blake2b: dict[str, str]


def load_one(folder: pathlib.Path, role: str) -> Image:
    remedy = f"run `supervisor image --disk --profile={role}{' --with mariadb' * (role == 'data')} --out {folder}`"
    try:
        facts = json.loads((folder / "image.json").read_bytes())
        image = Image(folder, *(facts[field.name] for field in dataclasses.fields(Image)[1:]))
    except (FileNotFoundError, ValueError, KeyError, TypeError):
        raise ClientError(f"{folder}: found no disk image: {remedy}") from None
    if image.id.split()[0] != role:
        raise ClientError(f"{folder}: found an image of the profile {image.id.split()[0]}: {remedy}")
    for name, checksum in image.blake2b.items():
        with open(folder / name, "rb") as file:
            if hashlib.file_digest(file, "blake2b").hexdigest() != checksum:
                raise ClientError(f"{folder / name} is damaged: {remedy}")
    return image


def load(folder: str | None, roles: set[str]) -> dict[str, Image]:
    """Verifies every file."""
    if not folder:
        raise UsageError("expected --images=DIR, with a folder of `supervisor image --disk` for each role")
    return {role: load_one(pathlib.Path(folder, role), role) for role in sorted(roles)}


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
