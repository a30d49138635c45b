"""Reads from tests/README.md which folders each test file tests. Pure."""

import re
from collections.abc import Collection, Iterator

PAGE = "tests/README.md"
STORY = "tests/vm/test_story.py"  # tests everything, so it has no row


def parse(page: str) -> dict[str, set[str]]:
    """The paths of each file. The path of a folder ends with a slash."""
    subjects: dict[str, set[str]] = {}
    for paths, system, vm in re.findall(r"(?m)^\| (`.*`) \|(.*)\|(.*)\|$", page.partition("\n## Tests by feature\n")[2]):
        for folder, names in (("system", system), ("vm", vm)):
            for name in names.split():
                subjects.setdefault(f"tests/{folder}/test_{name}.py", set()).update(re.findall("`(.*?)`", paths))
    return subjects


def covers(paths: Collection[str], name: str) -> bool:
    return any(name.startswith(path) if path.endswith("/") else name == path for path in paths)


def faults(page: str, files: Collection[str]) -> Iterator[str]:
    """`files` are all those of the checkout. A path that has moved would never again make its tests stale."""
    subjects = parse(page)
    paths = {path for named in subjects.values() for path in named}
    tests = {name for name in files if re.fullmatch(r"tests/(system|vm)/test_\w+\.py", name)}
    features = {found[0] for name in files if (found := re.match(r"services/[^/]+/[^/]+/", name))}
    for name in sorted(tests - subjects.keys() - {STORY}):
        yield f"{PAGE}: lacks {name}; add `{name.partition('test_')[2].removesuffix('.py')}` to the row of each folder that it tests"
    yield from (f"{PAGE}: names the missing test {name}" for name in sorted(subjects.keys() - tests))
    yield from (f"{PAGE}: names the missing path {path}" for path in sorted(paths) if not any(covers([path], name) for name in files))
    yield from (f"{PAGE}: names no test of {feature}" for feature in sorted(features) if not covers(paths, feature))
