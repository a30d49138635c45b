"""The code blocks of the manual."""

import pathlib
import re
import textwrap

TOP = pathlib.Path(__file__).resolve().parents[2]
# A code block, also one that is indented in a list: its indentation, its language and its lines.
FENCE = re.compile(r"^( *)```(.*)\n((?:.*\n)*?)\1```$", re.M)


def blocks(page, heading):
    """The contents of the fenced code blocks below a heading of the second level."""
    text = (TOP / "docs" / page).read_text(encoding="utf-8").split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return [textwrap.dedent(lines) for _, _, lines in FENCE.findall(text)]
