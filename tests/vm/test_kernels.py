"""Debian's kernel changes every few weeks. Nobody is left without a data image because the fix of its ocfs2 module does not fit."""

import os
import pathlib
import re
import struct
import subprocess
import sys
import types

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "image"))

import bake  # noqa: E402
from baking import BakeError, ocfs2  # noqa: E402
from baking.archive import Archive, is_older  # noqa: E402
from baking.debs import package_list  # noqa: E402

CACHE = pathlib.Path(os.environ.get("CACHE", TOP / ".cache"))
OLDER = types.SimpleNamespace(older_kernel=True)


@pytest.fixture
def archive(monkeypatch, tmp_path):
    """Three kernels, of which the fix fits those in `fits`. What is chosen, and said."""
    world = types.SimpleNamespace(fits=[], said=[], modules={}, newest="6.1.3-1", older=["6.1.2-1", "6.1.1-1"])
    monkeypatch.chdir(tmp_path)

    def kernel(_cache, packages, _options, name=""):
        debian = Archive("cache")
        plan = pathlib.Path(debian.where, f"kernel{name}.plan")
        if ocfs2.GOOD not in name:
            plan.write_text(name.removeprefix("-") or world.newest)
        version = plan.read_text()
        assert packages["image-kernel"] == ([f"linux={version}"] if name == f"-{version}" else ["newest"])
        replaced = types.SimpleNamespace(version=version, replace=lambda module, path: world.modules.update({module: path}))
        return types.SimpleNamespace(archive=debian, plan_path=str(plan)), {"Version": version}, replaced, "vmlinuz"

    def build(_cache, _debs, version, _release, _step, module):
        if version not in world.fits:
            raise ocfs2.Unfit("Hunk #6 FAILED")
        return f"{module}-{version}.ko"

    monkeypatch.setattr(bake, "kernel", kernel)
    monkeypatch.setattr(bake, "step", world.said.append)
    monkeypatch.setattr(ocfs2, "build", build)
    monkeypatch.setattr(ocfs2, "earlier_kernels", lambda *_: [(version, [f"linux={version}"]) for version in world.older])
    return world


@pytest.mark.parametrize("fits, chosen", [(["6.1.3-1", "6.1.2-1"], "6.1.3-1"), (["6.1.2-1", "6.1.1-1"], "6.1.2-1"), (["6.1.1-1"], "6.1.1-1")])
def test_the_newest_kernel_that_the_fix_fits_is_taken(archive, fits, chosen):
    archive.fits = fits
    record = bake.kernel_with_ocfs2("cache", {"image-kernel": ["newest"]}, OLDER)[1]
    assert (record["Version"], record.get("Unfit", "")) == (chosen, "" if chosen == "6.1.3-1" else "6.1.3-1")
    assert archive.modules == {name: f"{name}-{chosen}.ko" for name in ("ocfs2", "jbd2", "nfsd", "dlm", "drbd")}
    assert [line for line in archive.said if "cannot be built" in line and "Hunk #6 FAILED" in line] == archive.said[::2]


def test_the_last_good_kernel_is_taken_although_the_archive_has_dropped_it(archive):
    archive.fits = ["6.1.3-1", "6.1.2-1"]
    bake.kernel_with_ocfs2("cache", {"image-kernel": ["newest"]}, OLDER)
    archive.newest = "6.1.10-1"
    record = bake.kernel_with_ocfs2("cache", {"image-kernel": ["newest"]}, OLDER)[1]
    assert (record["Version"], record.get("Unfit", "")) == ("6.1.3-1", "6.1.10-1")


def test_an_older_kernel_is_not_taken_unasked(archive):
    archive.fits = ["6.1.2-1"]
    with pytest.raises(BakeError, match="--older-kernel takes"):
        bake.kernel_with_ocfs2("cache", {"image-kernel": ["newest"]}, types.SimpleNamespace(older_kernel=False))


def test_if_it_fits_none_that_is_said(archive):
    with pytest.raises(BakeError, match="no kernel of the archive, from 6.1.3-1 down"):
        bake.kernel_with_ocfs2("cache", {"image-kernel": ["newest"]}, OLDER)


@pytest.mark.skipif("SOAK" not in os.environ, reason="fetches 140 MB for each kernel: ./build.sh test soak")
def test_the_fix_applies_to_every_source_that_the_archive_holds(tmp_path):
    """From the first one that image/kernel/README.md names."""
    debian = Archive(CACHE)
    found = [(name, version) for name, version in ocfs2.sources(debian) if not is_older(version, "6.12.117")]
    assert found
    for name, version in found:
        debian.apt("apt-get", "download", "-qq", f"{name}={version}", cwd=tmp_path)
        deb = next(tmp_path.glob("*.deb"))
        tree = tmp_path / version
        tree.mkdir()
        subprocess.run(f"dpkg-deb --fsys-tarfile {deb} | tar -xO ./usr/src/{name}.tar.xz | tar -xJ --strip-components=1 {name}/fs "
                       f"{name}/drivers/block",
                       shell=True, cwd=tree, check=True)
        deb.unlink()
        for patch in sum(ocfs2.PATCHES.values(), []):
            ocfs2.apply(patch, str(tree))
        print(f"{version}: applies")


@pytest.mark.parametrize("patch", sum(ocfs2.PATCHES.values(), []), ids=os.path.basename)
def test_each_patch_names_a_test_that_exists(patch):
    path, _, name = pathlib.Path(patch).read_text().partition("\n---\nTest: ")[2].split()[0].partition("::")
    assert f"def {name}" in (TOP / path).read_text()


def output(*words, data=None):
    return subprocess.run(words, input=data, capture_output=True, check=True).stdout


def test_the_kernel_has_the_functions_and_the_lines_by_which_a_site_is_blamed(tmp_path):
    """A wait that was renamed or inlined would look like work, and a site that only waits would be suspended."""
    options = types.SimpleNamespace(update=False, older_kernel=False)
    _, _, modules, vmlinuz = bake.kernel_with_ocfs2(str(CACHE), package_list(TOP / "image/packages"), options)
    boot = pathlib.Path(vmlinuz).read_bytes()
    offset, length = struct.unpack_from("<II", boot, 0x248)  # Documentation/arch/x86/boot.rst; the payload ends with its size
    kernel = output("zstd", "-d", data=boot[(boot[0x1f1] + 1) * 512 + offset:][:length - 4])
    (tmp_path / "vmlinux").write_bytes(kernel)
    # Debian's kernel has no symbol table. Its type information names each function that has code of its own.
    output("objcopy", f"--dump-section=.BTF={tmp_path}/btf", tmp_path / "vmlinux", tmp_path / "copy")
    btf = (tmp_path / "btf").read_bytes()
    header, _, _, strings = struct.unpack_from("<IIII", btf, 4)
    names = btf[header + strings:].decode().split("\0")
    for name in (*ocfs2.PATCHES, "sunrpc"):
        (tmp_path / "module").write_bytes(modules.read(name))
        names += re.findall(r" [tT] (\w+)", output("nm", tmp_path / "module").decode())
    frames = re.findall(r'\{" ([\w+]+)", ', (TOP / "services/nfs/nfsd/culprit.c").read_text())
    assert len(frames) > 30 and [frame for frame in frames if not any(f"{name}+".startswith(frame) for name in names)] == []
    lines = ["Oops: %s: %04lx [#%d]", "Kernel panic - ", "CPU: %d UID: %u PID: %d Comm: %", "task:%-15.15s state:", " pid:%",
             "%s <%s>\n", "%s </%s>\n", "TASK\0", "IRQ\0", "NMI\0", "#MC\0", "%s %s%pBb\n"]
    assert [line for line in lines if line.encode() not in kernel] == []
