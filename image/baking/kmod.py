"""Kernel modules: which a role needs, with what they depend on, made as small as they go.

The dependencies come from the modules themselves (the section .modinfo that modpost writes), so
that a module of our own fits in. depmod then indexes the modules that were chosen.
"""

import lzma
import os
import pathlib
import tempfile

from . import BakeError, ftrace
from .command import run

# BTF only serves BPF tools. The signature goes with it: checking one costs more than loading the
# module does, and nothing here enforces it (the kernel then says once that it is tainted).
STRIP = ["--strip-debug", "--remove-section=.BTF", "--remove-section=.comment"]
# A node has no tools for trace events. Registering them takes over a billion instructions of a web node's boot.
STRIP += ["--remove-section=_ftrace_events", "--remove-section=_ftrace_eval_map"]


def _canonical(name):
    return name.replace("-", "_")


def modinfo(data, name):
    """The lists of values of .modinfo by key, found by section name."""
    import struct

    try:
        shoff = struct.unpack_from("<Q", data, 40)[0]
        shentsize, shnum, shstrndx = struct.unpack_from("<HHH", data, 58)
        sections = [struct.unpack_from("<IIQQQQ", data, shoff + i * shentsize) for i in range(shnum)]
        names = sections[shstrndx][4]
        for section in sections:
            start = names + section[0]
            if data[start : start + 9] == b".modinfo\0":
                info = {}
                for line in data[section[4] : section[4] + section[5]].split(b"\0"):
                    key, _, value = line.decode(errors="replace").partition("=")
                    info.setdefault(key, []).append(value)
                return info
    except (struct.error, IndexError):
        pass
    raise BakeError(f"{name}: not a kernel module (no .modinfo)")


class Modules:
    """The modules under ROOT/usr/lib/modules/VERSION, some of them replaced by files of our own."""

    def __init__(self, root, tools):
        self.tools = tools
        base = os.path.join(root, "usr/lib/modules")
        versions = os.listdir(base) if os.path.isdir(base) else []
        if len(versions) != 1:
            raise BakeError(f"{base}: expected one kernel version, found {versions or 'none'}")
        self.version = versions[0]
        self.base = os.path.join(base, self.version)
        self.paths, self.replaced = {}, {}
        for where, _, files in os.walk(self.base):
            for file in files:
                if file.endswith(".ko.xz"):
                    full = os.path.join(where, file.removesuffix(".xz"))
                    self.paths[_canonical(file.removesuffix(".ko.xz"))] = os.path.relpath(full, self.base)
        with open(os.path.join(self.base, "modules.builtin"), encoding="utf-8") as file:
            self.builtin_text = file.read()
        self.builtin = {_canonical(os.path.basename(line)[:-3]) for line in self.builtin_text.split()}
        self.info = {}
        self.traced = set()  # the modules that stay open to kprobes

    def replace(self, name, path):
        self.replaced[_canonical(name)] = path

    def read(self, name):
        with open(self.replaced[name], "rb") if name in self.replaced else lzma.open(os.path.join(self.base, self.paths[name] + ".xz")) as file:
            return file.read()

    def _info(self, name):
        if name not in self.info:
            self.info[name] = modinfo(self.read(name), name)
        return self.info[name]

    def aliases(self, name: str) -> list[str]:
        """Patterns of the devices that a module drives."""
        return list(self._info(name).get("alias", []))

    def depends(self, name):
        """Direct dependencies of a module, hard ones and those it merely asks for first."""
        info = self._info(name)
        hard = [_canonical(d) for d in info.get("depends", [""])[0].split(",") if d]
        return [d for d in hard if d not in self.builtin]

    def closure(self, names):
        """Those and all they depend on, each after what it needs (so: a loading order)."""
        order = []

        def visit(name, wanted_by):
            name = _canonical(name)
            if name in order or name in self.builtin:
                return
            if name not in self.paths:
                raise BakeError(f"kernel {self.version} has no module {name} (wanted by {wanted_by})")
            for other in self.depends(name):
                visit(other, name)
            order.append(name)

        for name in names:
            visit(name, "the role")
        return order

    def indexes(self, files: dict[str, bytes]) -> dict[str, bytes]:
        """What libkmod needs beside these modules, and the same as text. The keys are paths below /lib/modules/VERSION."""
        # Without modules.order, the result would depend on the order of a directory.
        lists = {"modules.order": "".join(f"{path}\n" for path in files), "modules.builtin": self.builtin_text, "modules.builtin.modinfo": ""}
        with tempfile.TemporaryDirectory() as root:
            base = pathlib.Path(root, "usr/lib/modules", self.version)
            os.symlink("usr/lib", f"{root}/lib")
            for path, data in (files | {name: text.encode() for name, text in lists.items()}).items():
                (base / path).parent.mkdir(parents=True, exist_ok=True)
                (base / path).write_bytes(data)
            run([self.tools.path("/usr/sbin/depmod"), "--config", os.devnull, "--basedir", root, self.version])
            return {name: (base / name).read_bytes() for name in ("modules.dep", "modules.dep.bin", "modules.builtin", "modules.builtin.bin")}

    def stripped(self, name):
        """The bytes of a module without what is of no use at run time."""
        traced = name in self.traced
        with tempfile.NamedTemporaryFile(suffix=f"-{name}.ko") as whole, tempfile.NamedTemporaryFile(suffix=".ko") as out:
            whole.write(self.read(name))
            whole.flush()
            run([self.tools.path("/usr/bin/x86_64-linux-gnu-objcopy"), *STRIP, *([] if traced else ftrace.STRIP), whole.name, out.name])
            return out.read() if traced else ftrace.without_calls(out.read())
