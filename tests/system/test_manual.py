"""The manual: its links, its layout, its tables of keys, and the examples that can be run."""

import json
import os
import pathlib
import re
import subprocess

import pytest

from manual_blocks import FENCE, TOP, blocks
from supervised import BINARY, SANITIZED

PAGES = [page for folder in ("", "docs", "bench", "src", "services", "image", "tests") for page in
         (TOP / folder).glob("**/*.md" if folder else "*.md")]
LINK = re.compile(r"\[([^]]*)\]\([^) ]+\)")
# A page that a comment or a message names.
PAGE_NAME = re.compile(r"(?<![\w./*$-])[\w./-]*\w\.md\b(?:#[\w-]+)?")
# These need no running cluster. All other commands are written with -H.
LOCAL_COMMANDS = ("check", "cluster connect", "cluster create", "demo", "image", "import", "keygen", "updates", "worker")
OPTION = re.compile(r"--[\w-]+")
PROSE_COLUMNS = 100
ROW_COLUMNS = 160

pytestmark = pytest.mark.skipif(SANITIZED, reason="no part of the program; once is enough")


def anchors(page):
    """As GitHub and others make them from headings."""
    headings = re.findall(r"^#+ (.*)", FENCE.sub("", page.read_text(encoding="utf-8")), re.M)
    return {re.sub(r"[^\w\- ]", "", heading.strip().lower()).replace(" ", "-") for heading in headings}


def leads_somewhere(page, target):
    path, _, anchor = target.partition("#")
    to = pathlib.Path(os.path.normpath(page.parent / path)) if path else page
    return to.exists() and (not anchor or anchor in anchors(to))


def targets(page):
    return [target for target in re.findall(r"\]\(([^) ]+)\)", page.read_text(encoding="utf-8")) if "://" not in target]


def test_every_link_leads_somewhere():
    links = [(page, target) for page in PAGES for target in targets(page)]
    assert len(links) > 100
    assert [f"{page.relative_to(TOP)}: {target}" for page, target in links if not leads_somewhere(page, target)] == []


def test_the_index_lists_every_page():
    index = TOP / "docs/README.md"
    assert set(index.parent.rglob("*.md")) - {index.parent / target for target in targets(index)} == {index}


def test_every_page_that_a_message_or_comment_names_exists():
    """A name is a path from the top, from the manual, or from the file's own folder."""
    found = subprocess.check_output(["grep", "-rIlF", ".md", "build.sh", "supervisor.c", "README.md", "bench", "client", "docs", "image",
                                     "profiles", "services", "src", "tests"], cwd=TOP, text=True).splitlines()
    named = [(path, name) for path in found for name in PAGE_NAME.findall(LINK.sub("", (TOP / path).read_text("utf-8", "replace")))]
    assert len(named) > 50
    dead = [f"{path}: {name}" for path, name in named
            if not any(leads_somewhere(TOP / start, name) for start in ("README.md", "docs/README.md", path))]
    assert not dead, "\n".join(dead)


def commands(page):
    """What follows each `supervisor` in the page's shell blocks."""
    script = "".join(lines for _, language, lines in FENCE.findall(page.read_text(encoding="utf-8")) if language == "sh")
    return re.findall(r"(?<!\S)supervisor ([^#|;\n]*)", script.replace("\\\n", ""))


def test_commands_have_one_form_and_only_verbs_and_options_of_the_program():
    """The manual once wrote `ctl data1 why`, `supervisor why` and `supervisor -H hosting why` for the same thing."""
    verbs = {row["verb"] for row in json.loads(subprocess.check_output([BINARY, "help", "--json"]))}
    remote = [(page, line) for page in (TOP / "README.md", *TOP.glob("docs/**/*.md")) for line in commands(page)
              if not line.startswith(LOCAL_COMMANDS)]
    assert len(remote) > 50
    for page, line in remote:
        form = re.fullmatch(r"-H hosting (?:--node \w+ )?(\S+)(.*)", line.partition(" -- ")[0])
        assert form and form[1] in verbs, f"{page}: {line}"
        known = OPTION.findall(subprocess.check_output([BINARY, "help", form[1]], text=True))
        assert set(OPTION.findall(form[2])) <= set(known), f"{page}: {line}"


def is_unbreakable(line):
    """One link, code span or word, perhaps after the marker of a list item."""
    return re.fullmatch(r" *(?:- |\d+\. )?\S+", re.sub("`[^`]*`", "code", LINK.sub("link", line))) is not None


def layout_faults(text):
    """(line number, fault) for everything that makes a page hard to read in a terminal or a diff."""
    faults = [(text.count("\n", 0, block.start()) + 1, "code block without a language") for block in FENCE.finditer(text) if not block[2]]
    lines = FENCE.sub(lambda block: "\n" * block[0].count("\n"), text).split("\n")
    margin = 0  # of the current list item's text. Markdown takes four more spaces for code.
    for number, (previous, line) in enumerate(zip(["", *lines], lines), 1):
        indent = len(line) - len(line.lstrip())
        if line and not previous and indent >= margin + 4:
            faults.append((number, "indented code block"))
        elif item := re.match(r" *(?:-|\d+\.) ", line):
            margin = item.end()
        elif line:
            margin = min(margin, indent)
        if line.lstrip().startswith("```"):
            faults.append((number, "unclosed code block"))
        elif line.lstrip().startswith("|"):
            if len(LINK.sub(r"\1", line)) > ROW_COLUMNS:
                faults.append((number, "long table row"))
        elif len(line) > PROSE_COLUMNS and not is_unbreakable(line):
            faults.append((number, "long line"))
    return faults


@pytest.mark.parametrize("text, fault", [
    ("word " * 19 + "word.", None),
    ("word " * 19 + "words.", "long line"),
    (f"- [a long link]({'x' * 100}).", None),
    (f"See [a long link]({'x' * 100}).", "long line"),
    (f"| [{'x' * 156}](target) |", None),
    (f"| {'x' * 157} |", "long table row"),
    (f"```sh\n{'word ' * 30}\n\n    indented\n```", None),
    ("```\nls\n```", "code block without a language"),
    ("```sh\nls\n", "unclosed code block"),
    ("Type:\n\n    ls", "indented code block"),
    ("1. Type:\n\n       ls", "indented code block"),
    ("- An item.\n\nType:\n\n    ls", "indented code block"),
    ("10. An item.\n\n    Its second paragraph.\n\n    ```sh\n    ls\n    ```", None),
])
def test_a_fault_of_layout_is_found(text, fault):
    assert [found for _, found in layout_faults(text)] == ([fault] if fault else [])


def test_every_page_is_laid_out_for_reading():
    """The manual once had lines of 150 columns and table rows of 800 characters."""
    faults = [f"{page.relative_to(TOP)}:{number}: {fault}" for page in PAGES for number, fault in layout_faults(page.read_text(encoding="utf-8"))]
    assert not faults, "\n".join(faults)


def test_every_test_that_the_isolation_page_names_exists():
    named = re.findall(r"\[`(test_\w+)`\]\(([^)]+)\)", (TOP / "tests/ISOLATION.md").read_text(encoding="utf-8"))
    assert len(named) > 30
    assert [name for name, path in named if f"def {name}(" not in (TOP / "tests" / path).read_text(encoding="utf-8")] == []


def test_the_first_cluster_file_and_its_config_disks_are_right(tmp_path):
    """As printed. The other nodes' sections, which the page leaves to its reader, are made like the one that it shows."""
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin" / "supervisor").symlink_to(BINARY)
    keys, cluster, disks = blocks("advanced/by-hand.md", "Cluster file and config disks")

    def run(commands):
        subprocess.run(["bash", "-e"], input=commands.replace("/srv/vm", str(tmp_path)), text=True, cwd=tmp_path, check=True,
                       env={**os.environ, "PATH": f"{tmp_path}/bin:{os.environ['PATH']}"})
    run(keys)
    public = {path.name: re.search("^key = (.*)", path.read_text("ascii"), re.M) for path in (tmp_path / "keys").iterdir()}
    sections = []
    for number, name in enumerate(("data1", "data2", "php1", "php2", "web1", "web2", "host3"), 11):
        disk = "disk = serial:data" if name.startswith("data") else ""
        sections.append(f"[node {name}]\nrole = {name[:-1]}\naddress = 10.77.0.{number}/24\nkey = {public[name][1]}\n{disk}\n")
    (tmp_path / "cluster.conf").write_text(re.sub(r"\[node data1\].*?(?=\[address)", lambda _: "".join(sections), cluster, flags=re.S), "utf-8")
    run(disks)
    assert len(list(tmp_path.glob("*-config.img"))) == 6


def test_the_status_pages_password_is_of_a_kind_that_the_web_nodes_accept(tmp_path):
    """The manual made a hash that they ignore as too slow, so nobody could log in."""
    kind = re.search(r"openssl passwd (-\w+)", blocks("operate/monitor.md", "The status page")[1])[1]
    for folder in ("out", "srv/status.example"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "cluster.conf").write_text((TOP / "tests/fuzz/corpus/fuzz_cluster/cluster.conf").read_text()
                                           + "[site status.example]\naddress = nfs-a\nuser = 1500\npassword = / /.htpasswd\n")
    (tmp_path / "srv/status.example/.htpasswd").write_bytes(b"ops:" + subprocess.check_output(["openssl", "passwd", kind, "secret"]))
    with subprocess.Popen([BINARY, "worker", "passwords", tmp_path / "srv", tmp_path / "out"], stderr=subprocess.PIPE, text=True,
                          env={"SUPERVISOR_CONFIG": tmp_path, "SUPERVISOR_NODE": "web1"}) as worker:
        said = worker.stderr.readline()
        worker.kill()
    assert "has 1 passwords that count" in said
