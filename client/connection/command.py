"""The client's command line. Only the node parses a verb's arguments in full, so it may be of another release."""

import dataclasses

from connection.clusters import UsageError

USAGE = "usage: supervisor -H CLUSTER [--node=NODE|all] VERB [ARGUMENT...]"
WITH_VALUE = ("--link", "--lines", "-n", "--run", "--images", "--pause", "--timeout", "--since", "--grep", "--as-of", "--path", "--restore",
              "--data-disk", "--secrets", "--to", "--via")
WITH_OWN_NODE_OPTION = ("check", "audit")


@dataclasses.dataclass
class Command:
    words: list[str]  # the verb, its options and its arguments
    cluster: str | None = None
    node: str | None = None

    @property
    def verb(self) -> str:
        return self.words[0]

    def _end_of_options(self) -> int:
        return self.words.index("--") if "--" in self.words else len(self.words)

    def has(self, *options: str) -> bool:
        return any(word in options for word in self.words[1:self._end_of_options()])

    def value(self, option: str) -> str | None:
        for i, word in enumerate(self.words[:self._end_of_options()]):
            if word.partition("=")[0] == option:
                return take_value(word, option, self.words[i + 1:])
        return None

    def seconds(self, option: str, default: int, least: int = 0) -> int:
        text = (self.value(option) or str(default)).removesuffix("s")
        if not text.isdecimal() or not least <= int(text) <= 86400:
            raise UsageError(f'{option}: found "{text}", expected {least} to 86400 seconds')
        return int(text)

    def allow(self, *options: str) -> None:
        """For a verb that the client carries out itself."""
        for word in [*self.words[1:self._end_of_options()], *["--node"] * bool(self.node)]:
            if word.startswith("-") and word.partition("=")[0] not in (*options, "--json"):
                raise UsageError(f"{self.action}: found {word}, expected {', '.join(options)}")

    def positions(self) -> list[int]:
        """The indices of the words that are arguments."""
        end = self._end_of_options()
        return [i for i, word in enumerate(self.words) if i > end
                or 0 < i < end and (word == "-" or not word.startswith("-")) and self.words[i - 1] not in WITH_VALUE]

    @property
    def arguments(self) -> list[str]:
        return [self.words[i] for i in self.positions()]

    @property
    def action(self) -> str:
        """The verb with its first argument, such as "database load"."""
        return " ".join([self.verb, *self.arguments[:1]])


def take_value(word: str, option: str, rest: list[str]) -> str:
    value = word.removeprefix(option).removeprefix("=") if word != option else rest.pop(0) if rest else ""
    if not value:
        raise UsageError(f"{option} needs a name\n{USAGE}")
    return value


def parse(argv: list[str]) -> Command:
    command, rest, early = Command([]), list(argv), []
    while rest and rest[0] != "--":
        word = rest.pop(0)
        if word.startswith("-H") and not command.words:
            command.cluster = take_value(word, "-H", rest)
        elif word.partition("=")[0] == "--node" and not (command.words and command.verb in WITH_OWN_NODE_OPTION):
            command.node = take_value(word, "--node", rest)
        elif word.startswith("-") and not command.words:
            early.append(word)
        else:
            command.words.append(word)
    if not command.words:
        raise UsageError(f"expected a verb\n{USAGE}")
    command.words += early + rest
    return command
