"""The build: what kind of file the product is, what the scripts answer to bad input."""

import os
import pathlib
import re
import shutil
import subprocess

import pytest

from supervised import SANITIZED

TOP = pathlib.Path(__file__).resolve().parents[2]
BINARY = pathlib.Path(os.environ.get("SUPERVISOR_BIN", TOP / "build/supervisor"))

only_product = pytest.mark.skipif(SANITIZED, reason="holds for the product only")
builds_again = pytest.mark.skipif(SANITIZED or "SOAK" not in os.environ, reason="builds all once more: ./build.sh test soak")


def run(*words, **options):
    return subprocess.run(
        [str(word) for word in words],
        cwd=TOP,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=180,
        **options,
    )


def readelf(option):
    return run("readelf", "-W", option, BINARY).stdout


@only_product
def test_product_is_static_and_position_independent():
    assert re.search(r"Type:\s+DYN", readelf("-h"))
    segments = readelf("-l")
    assert "INTERP" not in segments
    dynamic = readelf("-d")
    assert "NEEDED" not in dynamic
    assert "PIE" in dynamic


@only_product
def test_gossip_can_lock_the_program_in_memory():
    """Static tables for 2,000 sites outgrew its limit. A quarter is left for the heap."""
    limit = re.search(r"limit-memlock = (\d+)M", (TOP / "services/node/node/gossip.service").read_text())
    mapped = sum(int(line.split()[5], 16) for line in readelf("-l").splitlines() if " LOAD " in line)
    assert 0 < mapped < 0.75 * (int(limit[1]) << 20)


@only_product
def test_nothing_that_is_written_is_executed_and_relocations_are_closed_before_the_start():
    segments = readelf("-l")
    relro = re.search(r"GNU_RELRO +\S+ (\S+) \S+ \S+ (\S+)", segments)
    assert "BIND_NOW" in readelf("-d")
    flags = [line.split()[-2] for line in segments.splitlines() if "GNU_STACK" in line]
    assert flags == ["RW"]
    for line in segments.splitlines():
        assert not re.match(r"\s+LOAD.* RWE ", line)
    sections = re.findall(r"\] (\.\S+) +\S+ +(\w+) \w+ (\w+) \w+ +([WAXMSTIlop]+) ", readelf("-S"))
    assert ".text" in [name for name, *_ in sections]
    for name, address, size, flags in sections:
        assert not {"W", "X"} <= set(flags), name
        if name in (".init_array", ".fini_array", ".data.rel.ro", ".dynamic", ".got", ".got.plt"):
            start, length = int(relro[1], 16), int(relro[2], 16)
            assert start <= int(address, 16) and int(address, 16) + int(size, 16) <= start + length, name


@only_product
@pytest.mark.skipif(os.uname().machine != "x86_64", reason="reads instructions of x86_64")
def test_stacks_are_guarded():
    """Functions with an array compare the canary, big ones touch each page of their stack; some of the libraries' too."""
    code = run("objdump", "-d", "--no-show-raw-insn", BINARY).stdout
    assert code.count("%fs:0x28") > 500
    assert len(re.findall(r"or[bq] +\$0x0,\(%rsp\)", code)) > 20


@only_product
def test_product_is_stripped():
    assert ".symtab" not in readelf("-S")


def check_calls(folder, names):
    """`supervisor check` of services that may use these system calls."""
    for name in ("services", "profiles"):
        (folder / name).mkdir(exist_ok=True)
    parts = [names[i:i + 200] for i in range(0, len(names), 200)]
    services = [f"x{i}" for i in range(len(parts))]
    (folder / "profiles/x.profile").write_text(f"description = x\nservices = {' '.join(services)}\n")
    for service, part in zip(services, parts):
        (folder / f"services/{service}.service").write_text(f"start = /bin/true\nseccomp = {' '.join(part)}\n")
    return run(BINARY, "check", "--profile=x", folder)


@only_product
def test_every_system_call_that_libseccomp_names_has_its_name_here(tmp_path):
    libraries = pathlib.Path(os.environ.get("CACHE", TOP / ".cache"), "static", run("src/static-libs.sh", "--key").stdout.strip())
    names = sorted(set(re.findall(r"#define __SNR_(\w+)", (libraries / "include/seccomp-syscalls.h").read_text())))
    assert len(names) > 400 and {"read", "io_uring_setup", "chown32"} <= set(names)
    result = check_calls(tmp_path, names)
    assert result.returncode == 0, result.stdout + result.stderr
    result = check_calls(tmp_path, ["read", "raed"])
    assert result.returncode == 1
    assert 'unknown system call "raed"' in result.stdout + result.stderr


@pytest.fixture(scope="module", name="elsewhere")
def build_elsewhere(tmp_path_factory):
    """The same sources in another folder, with another folder for the results and another way to the libraries."""
    if BINARY != TOP / "build/supervisor" and "CACHE" not in os.environ:
        pytest.skip("the program comes from elsewhere")
    folder = tmp_path_factory.mktemp("elsewhere")
    for name in run("git", "ls-files", "-z").stdout.split("\0"):
        if (TOP / name).is_file():
            (folder / "sources" / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(TOP / name, folder / "sources" / name)
    repository = run("git", "rev-parse", "--absolute-git-dir").stdout
    (folder / "sources/.git").write_text(f"gitdir: {repository}")
    (folder / "cache").symlink_to(os.environ.get("CACHE", TOP / ".cache"))
    result = subprocess.run(["./build.sh"], cwd=folder / "sources", stdin=subprocess.DEVNULL, capture_output=True, text=True,
                            timeout=1200, check=False, env={**os.environ, "BUILD": str(folder / "results"),
                                                           "CACHE": str(folder / "cache"), "GIT_OPTIONAL_LOCKS": "0"})
    assert result.returncode == 0, result.stderr
    return folder / "results"


@builds_again
def test_same_sources_make_the_same_program(elsewhere):
    assert (elsewhere / "supervisor").read_bytes() == BINARY.read_bytes()


def embed(*files):
    return run("src/embed.sh", *files)


def test_embed_keeps_every_byte(tmp_path):
    text = bytes(range(256)) + b"%s \\n \"'" + bytes(64) + b"\n\n"
    (tmp_path / "b.in").write_bytes(text)
    (tmp_path / "a.in").write_bytes(b"")
    source = tmp_path / "embedded.c"
    source.write_text(embed(tmp_path / "b.in", tmp_path / "a.in").stdout)
    check = tmp_path / "main.c"
    check.write_text(
        '#include <stdio.h>\n#include "src/base/embedded.h"\n'
        "int main(void) { for (size_t i = 0; i < embedded_file_count; i++) {"
        ' printf("%s %zu %d\\n", embedded_files[i].name, embedded_files[i].size,'
        " embedded_files[i].text[embedded_files[i].size]);"
        " fwrite(embedded_files[i].text, 1, embedded_files[i].size, stdout); } }\n"
    )
    program = tmp_path / "main"
    built = run("gcc", "-Wall", "-Werror", "-I.", "-o", program, check, source)
    assert built.returncode == 0, built.stderr
    output = subprocess.run([program], capture_output=True, check=True).stdout
    first = f"{tmp_path}/a.in 0 0\n".encode()
    second = f"{tmp_path}/b.in {len(text)} 0\n".encode()
    assert output == first + second + text


def test_embed_of_nothing_compiles(tmp_path):
    source = tmp_path / "embedded.c"
    source.write_text(embed().stdout)
    built = run("gcc", "-Wall", "-Werror", "-I.", "-c", "-o", tmp_path / "x.o", source)
    assert built.returncode == 0, built.stderr


def test_embed_refuses_a_name_that_is_no_c_string(tmp_path):
    path = tmp_path / 'a"b.in'
    path.write_text("x")
    result = embed(path)
    assert result.returncode == 1
    assert "bad name" in result.stderr


def test_embed_refuses_a_missing_file(tmp_path):
    assert embed(tmp_path / "missing.in").returncode != 0


@pytest.mark.parametrize("words", [["tset"], ["build", "extra"], ["clean", "--everything"]])
def test_build_script_refuses_what_it_does_not_know(words):
    result = run("./build.sh", *words)
    assert result.returncode == 1
    assert words[-1] in result.stderr


def clean(folder):
    return run("./build.sh", "clean", env={**os.environ, "BUILD": str(folder)})


def test_clean_keeps_a_folder_that_holds_something_else(tmp_path):
    """BUILD=$HOME ./build.sh clean would have removed the user's home."""
    (tmp_path / "letter").write_text("dear")
    (tmp_path / "CACHEDIR.TAG").write_text("Signature: 8a477f597d28d172789f06886806bc55\n")
    result = clean(tmp_path)
    assert result.returncode == 1
    assert str(tmp_path) in result.stderr
    assert (tmp_path / "letter").exists()


@builds_again
def test_clean_removes_what_the_build_has_made(elsewhere):
    assert (elsewhere / "supervisor").exists()
    assert clean(elsewhere).returncode == 0
    assert not elsewhere.exists()


def test_build_script_helps():
    result = run("./build.sh", "help")
    assert result.returncode == 0
    for verb in ("test", "demo", "image", "bench", "clean", "help"):
        assert re.search(rf"^  {verb}\b", result.stdout, re.M)


@pytest.mark.parametrize("words", [["demo", "help"], ["demo", "status"], ["image", "--help"], ["bench", "help"]])
def test_what_boots_and_bakes_nothing_builds_nothing(words, tmp_path):
    result = run("./build.sh", *words, env={**os.environ, "BUILD": str(tmp_path / "none")})
    assert (result.stdout or result.stderr) and "building" not in result.stderr, result.stderr
    assert not (tmp_path / "none/supervisor").exists()


def in_shell(commands):
    return run("bash", "-c", f'TOP=$PWD; . image/packages.sh; {commands}')


def test_step_shows_the_output_of_a_command_that_fails_and_its_exit_code():
    result = in_shell("step 'counting sheep' sh -c 'expr 40 + 2; exit 7'")
    assert result.returncode == 7
    assert "counting sheep" in result.stderr
    assert "exit 7" in result.stderr
    assert "42" in result.stderr.split()


def test_step_keeps_the_output_of_a_command_that_succeeds_to_itself():
    result = in_shell("step 'counting sheep' echo one")
    assert result.returncode == 0
    assert "counting sheep" in result.stderr
    assert "one" not in result.stdout + result.stderr


def test_unknown_section_of_packages_is_an_error():
    result = in_shell("need_packages sheep; echo went on")
    assert result.returncode == 1
    assert "no section 'sheep'" in result.stderr
    assert "went on" not in result.stdout


def test_missing_packages_are_named_to_a_user_who_cannot_install(tmp_path):
    (tmp_path / "image").mkdir()
    (tmp_path / "image/packages").write_text("x bash\nx no-such-package-1\n")
    result = in_shell(
        f"TOP={tmp_path}; id() {{ echo 1000; }};"
        " command() { [ \"$2\" != sudo ]; }; need_packages x"
    )
    assert result.returncode == 1
    assert result.stderr.splitlines()[-1].endswith("--no-install-recommends no-such-package-1")


def test_every_package_is_listed_once_a_section():
    lines = [
        line.split()
        for line in (TOP / "image/packages").read_text().splitlines()
        if line and not line.startswith("#")
    ]
    assert all(len(words) == 2 for words in lines)
    assert len(lines) == len({tuple(words) for words in lines})


def test_an_older_gcc_is_refused_by_name(tmp_path):
    (tmp_path / "gcc").write_text("#!/bin/sh\necho 15.2.0\n")
    (tmp_path / "gcc").chmod(0o755)
    result = subprocess.run([TOP / "build.sh"], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
                            env={**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}", "BUILD": str(tmp_path / "build")})
    assert result.returncode == 1
    assert f"needs GCC 16 or later as the first gcc in PATH, found: 15.2.0 at {tmp_path}/gcc" in result.stderr
