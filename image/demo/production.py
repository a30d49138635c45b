"""Gives the demo's cluster the settings that `cluster create` gives a new one."""

import base64
import hashlib
import pathlib
import subprocess
import sys
from collections.abc import Iterable

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "client"))
from installation.default_settings import OF_CLUSTER, OF_SITES  # type: ignore[import]  # noqa: E402

NETWORK = "10.78.0"  # inside the tunnel
FAILBACK = "20s"  # at least three leases
HOST_NAMES = "names = 127.0.0.1 localhost"  # of the first site: an unknown name is refused
FORMER = {"private-networks": "closed", "htaccess-deny": "yes"}  # `cluster create` once wrote these
MORE_MEMORY_MIB = 128  # for the larger images, nginx and php-fpm
IMAGE_OPTIONS = ("--disk", "--append", "rdinit=/boot-from-disk")  # only these images have the tunnel
X25519_SECRET_DER = bytes.fromhex("302e020100300506032b656e04220420")


def missing(lines: Iterable[str], settings: dict[str, str]) -> list[str]:
    given = {line.partition("=")[0].strip() for line in lines}
    return [f"{key} = {value}" for key, value in settings.items() if key not in given]


def top_lines(lines: list[str], earlier: str | None) -> list[str]:
    """A stored demo gets the keys of its `earlier` file: a changed file would replace the applied settings."""
    settings = OF_CLUSTER | OF_SITES | {"updates": "none"}  # the demo contacts nobody
    if earlier is not None:
        known, keys = settings | FORMER, (line.partition(" =")[0] for line in earlier.partition("\n[")[0].splitlines())
        settings = {key: known[key] for key in keys if key in known}
    return [*lines, *missing(lines, settings)]


def site_lines(lines: tuple[str, ...], earlier: str | None = None) -> list[str]:
    """As `site add` writes them. A site that is kept warm cannot rest. The sites of a stored demo keep their server."""
    settings = dict(word.split("=") for word in OF_SITES["new-site"].split())
    if earlier is None or "\nhtaccess = yes" in earlier:
        settings["htaccess"] = "yes"
    if not missing(lines, {"warm-up": ""}):
        settings["idle-stop"] = "never"
    return [*lines, *missing(lines, settings)]


def node_lines(endpoint: str, node_file: pathlib.Path) -> list[str]:
    """The key is derived as in network_tunnel_secret()."""
    own = base64.b64decode(node_file.read_text("ascii").partition("secret-key = ")[2].split()[0])
    secret = hashlib.blake2b(key=own, salt=b"\1", person=b"wiregard", digest_size=32).digest()
    public = subprocess.check_output(["openssl", "pkey", "-inform", "DER", "-pubout", "-outform", "DER"], input=X25519_SECRET_DER + secret)
    return [f"endpoint = {endpoint}", f"card = any {endpoint}/24", f"tunnel-key = {base64.b64encode(public[-32:]).decode()}"]
