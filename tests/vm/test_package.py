"""The Debian package, unpacked where no checkout is: it does what ./build.sh does in one. No machines."""

import os
import subprocess

from nodes import BUILD, TOP


def test_an_image_is_baked_without_a_checkout(tmp_path):
    environment = {**os.environ, "BUILD": BUILD, "CACHE": os.environ.get("CACHE") or os.path.join(TOP, ".cache"), "TARGET": ""}
    subprocess.run([os.path.join(TOP, "image/package.sh"), tmp_path], env=environment, check=True, capture_output=True)
    package, = tmp_path.glob("supervisor-cluster_*_amd64.deb")
    subprocess.run(["dpkg-deb", "--extract", package, tmp_path / "root"], check=True)
    program = tmp_path / "root/usr/bin/supervisor"

    def run(*words, code=0):
        done = subprocess.run([program, *words], env={**environment, "BUILD": str(tmp_path / "build")}, cwd=tmp_path, check=False,
                              capture_output=True, text=True)
        assert done.returncode == code, done.stderr
        return done.stdout + done.stderr

    assert run("demo", "help").startswith("usage: supervisor demo ")
    assert {"log", "gossip", "spare-web@"} <= {path.stem for path in tmp_path.glob("root/usr/lib/supervisor/services/node/*/*")}, "for --cold-spare"
    assert "usage: supervisor image" in run("image", "--help")
    run("image", "--profile=web", "--out", "web")
    assert {"vmlinuz", "initrd", "cmdline", "manifest"} <= set(os.listdir(tmp_path / "web"))
    assert not list((tmp_path / "root").rglob("__pycache__"))
    # Alone, as in an image, the program says where these verbs are.
    program = program.rename(tmp_path / "supervisor")
    assert "demo is not installed here: the Debian package has it" in run("demo", code=1)
