"""image/baking/ftrace.py on an object that is compiled as the kernel's modules are."""

import pathlib
import subprocess
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "image"))
from baking import ftrace  # noqa: E402

TRACED = "int other(void); int twice(int n) { return 2 * n; } int both(void) { return twice(other()); }"
MAIN = r"""#include <stdio.h>
int calls, both(void);
__asm__(".text; .globl __fentry__; __fentry__: incl calls(%rip); ret");
int other(void) { return 21; }
int main(void) { int result = both(); printf("%d, %d calls", result, calls); }"""


def test_functions_call_fentry_no_more_and_all_else_as_before(tmp_path):
    def output(module):
        (tmp_path / "module.o").write_bytes(module)
        subprocess.run(["gcc", "-no-pie", "-o", "main", "module.o", "-xc", "-"], input=MAIN, text=True, cwd=tmp_path, check=True)
        return subprocess.check_output([tmp_path / "main"], text=True)

    subprocess.run(["gcc", "-c", "-fno-pic", "-pg", "-mfentry", "-o", "traced.o", "-xc", "-"], input=TRACED, text=True, cwd=tmp_path, check=True)
    traced = (tmp_path / "traced.o").read_bytes()
    assert output(traced) == "42, 2 calls"
    assert output(ftrace.without_calls(traced)) == "42, 0 calls"
