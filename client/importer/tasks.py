"""Adapts an account's cron lines. A site cannot execute its own files, so each script gets its interpreter into the line. Pure."""

import posixpath
import re
from collections.abc import Callable

from importer.account import Account
from importer.section import KEYS_BYTES

SCHEDULE = re.compile(r"@\w+ +|(?:[\d*]\S* +)(?:\S+ +){4}")
TOKEN = re.compile(r"""\d*[<>]+&?\s*[^\s;&|()]+|&>+\s*[^\s;&|()]+|[;&|()`%]|(?:\\.|"[^"]*"|'[^']*'|[^\s;&|()`%<>"'\\])+""")
KEYWORDS = ("if", "then", "else", "elif", "do", "while", "until", "!", "{", "exec", "time")  # a command follows
BUILT_IN = ("cd", "export", "source", ".", ":", "set", "umask", "ulimit", "exit", "for", "case", "fi", "done", "esac", "}", "[[", "command", "wait")
# Programs that run another one, with the number of their own arguments besides options and numbers.
WRAPPERS = {"env": 0, "nice": 0, "nohup": 0, "timeout": 0, "ionice": 0, "flock": 1}
OF_WRAPPER = re.compile(r"-.*|\d[\d.]*[smhd]?")


def adapted(account: Account, line: str, interpreter_of: Callable[[str], str | None]) -> str:
    if not (schedule := SCHEDULE.match(line)):
        return line
    folder, program, own_arguments, insertions = account.home, "", 0, []
    for token in TOKEN.finditer(line, schedule.end()):
        word = re.sub(r"^(~|\$HOME|\$\{HOME\})(?=/|$)", account.home, re.sub("[\"']", "", token[0]))
        if word == "%":
            break  # the command's input
        if word in (";", "&", "|", "(", ")", "`"):
            program = "" if word != ")" and (word != "`" or line.count("`", 0, token.start()) % 2 == 0) else "echo"
        elif program == "cd":
            folder = posixpath.join(folder, word) if not re.match(r"\d*[<>]|&>", word) else folder
        elif (program and program not in WRAPPERS or re.match(r"\w+=|\d*[<>]|&>", word) or word in KEYWORDS
              or program and OF_WRAPPER.fullmatch(word)):
            continue
        elif program and own_arguments:
            own_arguments -= 1
        else:
            program = posixpath.basename(word)
            own_arguments = WRAPPERS.get(program, 0)
            word = word.split()[0] if " " in word and line[:token.start()].endswith("-c ") else word
            if word in BUILT_IN or "$" in word:
                continue
            if "/" in word and account.is_in_home(path := posixpath.normpath(posixpath.join(folder, word))):
                interpreter = interpreter_of(path.removeprefix(account.home + "/"))
                if not interpreter or line[:token.start()].endswith("-c "):
                    account.leave(f"the cron line {line!r}: a site cannot execute its own file {word}")
                    continue
                insertions.append((token.start(), interpreter))
                word = interpreter.split()[0]
            account.need("program", word, f"the cron line {line!r}: the site has no program {word}")
    for at, interpreter in reversed(insertions):
        line = f"{line[:at]}{interpreter} {line[at:]}"
    return line


def adapt(account: Account, interpreter_of: Callable[[str], str | None]) -> None:
    """`interpreter_of` takes a path from the top of the home."""
    if sum(map(len, account.cron)) <= KEYS_BYTES:  # more is refused
        account.cron = [adapted(account, line, interpreter_of) for line in account.cron]
