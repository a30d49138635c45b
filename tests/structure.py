#!/usr/bin/python3
"""structure.py BUILD [--write]: checks the rules of src/README.md about layers, features and the manual.

BUILD has the built program. --write copies the keys' rows from the program into the manual's tables.
"""

import graphlib
import json
import pathlib
import re
import subprocess
import sys

import subjects

TOP = pathlib.Path(__file__).resolve().parents[1]
TABLE = re.compile(r"(?<=\| key \| default \| meaning \|\n\|---\|---\|---\|\n)(?:\|.*\n)+")
# Where a file's keys are in the manual: a page, and a section of it. None: all other sections.
PLACES = {
    "cluster.conf": [("reference/cluster-file.md", "The top of the file")],
    "[node NAME] of cluster.conf": [("reference/cluster-file.md", "`[node NAME]`")],
    "[address NAME] of cluster.conf": [("reference/cluster-file.md", "`[address NAME]`")],
    "[site NAME] of cluster.conf": [("reference/cluster-file.md", "`[site NAME]`")],
    "node.conf": [("reference/cluster-file.md", "node.conf")],
    "a profile": [("advanced/services.md", "Profile keys")],
    "a service's file": [("advanced/services.md", None), ("advanced/sandbox.md", None)],
}


def read(path):
    return (TOP / path).read_text(encoding="utf-8")


def sources(pattern):
    return sorted(path.relative_to(TOP) for path in TOP.glob(pattern))


def includes(path):
    return [pathlib.Path(name) for name in re.findall(r'^#include "(.*)"', read(path), re.M)]


def feature(path):
    """The folder services/GROUP/NAME, which may have subfolders."""
    return pathlib.Path(*path.parent.parts[:3])


def layers():
    """Lowest first, as the table in src/README.md has them."""
    return re.findall(r"^\| `(\w+)/` \|", read("src/README.md").partition("## Layers")[2], re.M)


def includes_go_down():
    order = [pathlib.Path("src", name) for name in layers()]
    for path in sources("src/*/*.[ch]"):
        if path.parent not in order:
            yield f"{path}: its folder is not in the table of layers in src/README.md"
            continue
        allowed = order[:order.index(path.parent) + 1]
        yield from (f"{path}: includes {name}, which is not in a lower layer" for name in includes(path) if name.parent not in allowed)
    yield from (f"src/main.c: includes {name}" for name in includes("src/main.c") if name.parent not in order)


def client_imports_go_down():
    order = re.findall(r"(?m)^\| `client/(\w+)/` \|", read("src/README.md"))
    for path in sources("client/*/*.py"):
        if path.parent.name not in order:
            yield f"{path}: its package is not in the table in src/README.md"
            continue
        later = order[order.index(path.parent.name) + 1:]
        yield from (f"{path}: imports {name}, which is a later package"
                    for name in re.findall(r"(?m)^\s*(?:from|import) (\w+)", read(path)) if name in later)


def groups():
    """Lowest first, with their features, as services/README.md lists them."""
    parts = re.findall(r"(?ms)^## (\w+)\n(.*?)(?=^## |\Z)", read("services/README.md"))
    return {name: re.findall(r"(?m)^\| \[?`([\w-]+)`", text) for name, text in parts}


def groups_include_one_way():
    order = list(groups())
    listed = {pathlib.Path("services", group, name) for group, names in groups().items() for name in names}
    for folder in sorted(listed ^ {path.parent for path in sources("services/*/*/*")}):
        yield f"services/README.md: {'lists the missing' if folder in listed else 'lacks the'} folder {folder}"
    for path in sources("services/**/*.[ch]"):
        later = order[order.index(path.parts[1]) + 1:] if path.parts[1] in order else []
        yield from (f"{path}: includes {name}, which is in a later group of services/README.md" for name in includes(path)
                    if name.parts[0] == "services" and name.parts[1] in later)


def features_form_no_cycle():
    graph = graphlib.TopologicalSorter()
    for path in sources("services/**/*.[ch]"):
        graph.add(str(feature(path)), *(str(feature(name)) for name in includes(path) if feature(name) != feature(path)))
    try:
        graph.prepare()
    except graphlib.CycleError as error:
        yield f"these folders include each other: {' <- '.join(error.args[1])}"


def features_are_listed():
    listed = re.findall(r"&(\w+)_feature,", read("supervisor.c"))
    for folder in {feature(path) for path in sources("services/**/*.c")}:
        if folder.name.replace("-", "_") not in listed:
            yield f"{folder}: supervisor.c does not list its feature"


def symbols(paths, *options):
    return set(subprocess.run(["nm", "-gj", *options, *paths], check=True, capture_output=True, text=True).stdout.split())


def init_links_alone(build):
    lower = [pathlib.Path("src", name) for name in layers()[:layers().index("init") + 1]]
    objects = {True: [], False: []}
    for path in [*sources("supervisor.c"), *sources("src/*/*.c"), *sources("services/**/*.c")]:
        objects[path.parent in lower].append(build / "static" / path.with_suffix(".o"))
    for name in sorted(symbols(objects[True], "--undefined-only") & symbols(objects[False], "--defined-only")):
        yield f"src/init or a lower layer needs {name}, which is defined above it"


def ask(build, *words):
    return json.loads(subprocess.run([build / "supervisor", *words, "--json"], check=True, capture_output=True).stdout)


def sections(page, heading):
    """The page in parts, and the indices of those that a place of PLACES means."""
    parts = re.split(r"(?m)^(?=## )", read(f"docs/{page}"))
    headings = [part.partition("\n")[0].removeprefix("## ") for part in parts]
    named = {name for places in PLACES.values() for other, name in places if other == page}
    return parts, [i for i, name in enumerate(headings) if name == heading or (heading is None and name not in named)]


def rewrite(section, rows):
    """Replaces each row by the program's, and takes that out of `rows`. A key that the program lacks loses its row."""
    return TABLE.sub(lambda table: "".join(rows.pop(line.split("`")[1], "") for line in table[0].splitlines()), section)


def keys_are_in_manual(build, write):
    keys = ask(build, "help", "keys")
    for where in dict.fromkeys(key["where"] for key in keys):
        rows = {key["key"]: "| " + " | ".join(cell.replace("|", "\\|") for cell in (f"`{key['key']}`", key["default"], key["help"])) + " |\n"
                for key in keys if key["where"] == where}
        for page, heading in PLACES[where]:
            parts, indices = sections(page, heading)
            for i in indices:
                parts[i] = rewrite(parts[i], rows)
            if heading:
                end = TABLE.search(parts[indices[0]]).end()
                parts[indices[0]] = parts[indices[0]][:end] + "".join(rows.values()) + parts[indices[0]][end:]
                rows.clear()
            if write:
                (TOP / "docs" / page).write_text("".join(parts), encoding="utf-8")
            elif "".join(parts) != read(f"docs/{page}"):
                yield f"docs/{page}: the keys of {where} differ from the program's; ./build.sh format copies them"
        yield from (f"docs/{PLACES[where][0][0]}: add this row to one of its tables: {row.strip()}" for row in rows.values())


def variables_are_in_manual():
    page = read("docs/advanced/variables.md") + read("services/VARIABLES.md")
    names = [name for path in [*sources("src/*/*.c"), *sources("services/**/*.c")] for name in re.findall(r'\{"([^"]+)",\s+OF_[A-Z]+,', read(path))]
    if "node" not in names:
        yield "found no table of variables"
    yield from (f"services/VARIABLES.md: lacks %{{{name}}}" for name in names if f"`%{{{name}" + ("" if name.endswith(".") else "}") not in page)


def verbs_are_in_manual(build):
    page = read("docs/supervisor.8")
    for verb in {row["verb"] for row in ask(build, "help")} - {""}:
        if not re.search(rf"^\.It (?:Xo )?Cm (?:[a-z-]+ \| )*{verb}(?: |$)", page, re.M):
            yield f"docs/supervisor.8: lacks the verb {verb}"


def tests_have_subjects():
    listed = subprocess.check_output(["git", "ls-files", "-zco", "--exclude-standard"], cwd=TOP, text=True).split("\0")
    return subjects.faults(read(subjects.PAGE), [name for name in listed if (TOP / name).is_file()])


def fixtures_are_in_helpers():
    for path in [*sources("tests/**/*.py"), *sources("bench/*.py")]:
        yield from (f"{path}: imports {name}; move what they share to tests/helpers/"
                    for name in re.findall(r"(?m)^\s*(?:from|import) (test_\w+)", read(path)))


def main():
    build = pathlib.Path(sys.argv[1])
    findings = [*keys_are_in_manual(build, sys.argv[2:] == ["--write"]), *variables_are_in_manual(), *verbs_are_in_manual(build),
                *includes_go_down(), *groups_include_one_way(), *features_form_no_cycle(), *features_are_listed(), *init_links_alone(build),
                *client_imports_go_down(), *tests_have_subjects(), *fixtures_are_in_helpers()]
    for finding in findings:
        print(finding)
    return bool(findings)


if __name__ == "__main__":
    sys.exit(main())
