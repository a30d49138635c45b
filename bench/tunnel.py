"""The demo with `network = wireguard`, for bench/beside.py. Run as a program, it takes the place of demo.py.

The demo's own addresses become the endpoints, and its web address the public one. Machines, switch and timers stay the same.
"""

import base64
import functools
import hashlib
import os
import pathlib
import re
import runpy
import subprocess
import sys
from collections.abc import Callable
from typing import Any

sys.path.append(str(pathlib.Path(__file__).parent.parent / "tests/vm"))
import nodes  # noqa: E402

X25519_SECRET_DER = bytes.fromhex("302e020100300506032b656e04220420")


def tunnel_key(node_file: pathlib.Path) -> str:
    """As network_tunnel_secret() derives it."""
    own = base64.b64decode(node_file.read_text("ascii").split()[-1])
    secret = hashlib.blake2b(key=own, salt=b"\1", person=b"wiregard", digest_size=32).digest()
    public = subprocess.check_output(["openssl", "pkey", "-inform", "DER", "-pubout", "-outform", "DER"], input=X25519_SECRET_DER + secret)
    return base64.b64encode(public[-32:]).decode()


def cluster_file(plain: Callable[..., str], keys: pathlib.Path, *arguments: Any) -> str:
    text = re.sub(r"address6 = .*\n", "", plain(*arguments))
    text = re.sub(rf"address = (?!{nodes.recipe.WEB_ADDRESS}){nodes.recipe.NETWORK}", "address = 10.78.0", text)
    for name, (_, number) in nodes.recipe.NODES.items():
        endpoint = f"{nodes.recipe.NETWORK}.{number}"
        text = text.replace(f"[node {name}]\n", f"[node {name}]\nendpoint = {endpoint}\ncard = any {endpoint}/24\n"
                                                f"tunnel-key = {tunnel_key(keys / f'{name}.conf')}\n")
    return f"network = wireguard\n{text}"


class Cluster(nodes.Cluster):
    def command(self, _words: object) -> list[str]:
        return [sys.executable, "-B", __file__]

    def up(self, *options: str) -> Any:
        """Only images with a disk have the tunnel's programs."""
        images = os.path.join(self.directory, "tunnel-images")
        for role in nodes.recipe.ROLES:
            site = ["--add", f"{self.site}:{nodes.recipe.SITE_IN_IMAGE}"] * (role == "data")
            subprocess.run([os.path.join(nodes.TOP, "image/bake.sh"), f"--profile={role}", "--disk", "--append", "rdinit=/boot-from-disk",
                            "--out", os.path.join(images, role), *site], stdin=subprocess.DEVNULL, check=True)
        return super().up("--images", images, *options)


if __name__ == "__main__":
    state = nodes.state.State(sys.argv[sys.argv.index("--state") + 1])
    nodes.recipe.cluster_file = functools.partial(cluster_file, nodes.recipe.cluster_file, pathlib.Path(state.cluster))
    runpy.run_path(os.path.join(nodes.DEMO, "demo.py"), run_name="__main__")
