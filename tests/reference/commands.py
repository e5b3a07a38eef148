"""Commands and their flags, from the binary's `--help`."""

import re
import subprocess
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import groupby

from .markdown import code, prose, table

INTRODUCTION = """# Commands

All commands of `starling`, from its `--help`. [Administration](../operate.md#commands-and-the-api) explains how they find a node and an API key."""
# Flags that at least this many commands have in common are described once.
SHARED_FROM = 3

# Name and description of a subcommand, an argument or a flag.
Entry = tuple[str, str]


@dataclass
class Command:
    name: str
    about: str
    usage: str
    arguments: list[Entry]
    flags: list[Entry]

    @property
    def group(self) -> str:
        return self.name.split()[0]


def entries(section: str) -> Iterator[Entry]:
    """Reads both of clap's layouts: descriptions beside the names, and below them."""
    for entry in re.split(r"^ {2,6}(?=\S)", section, flags=re.MULTILINE)[1:]:
        name, *description = re.split(r" {2,}|\n", entry, maxsplit=1)
        if name not in ("help", "-h, --help"):
            lines = re.sub(r"(\[env: \w+)=\]", r"\1]", "".join(description)).splitlines()
            yield re.sub("[<>]", "", name), "<br>".join(filter(None, map(prose, lines))).replace("<br>[", " [")


def read(binary: str, *words: str) -> Iterator[Command]:
    """The command, unless it only groups others, and all commands below it."""
    # The help shows the values of variables and the name of the program.
    text = subprocess.check_output(["starling", *words, "--help"], executable=binary, env={}, encoding="utf-8")
    about, rest = text.split("Usage: ", 1)
    usage, *parts = re.split(r"^(\S.*):\n", rest, flags=re.MULTILINE)
    sections = {title: list(entries(section)) for title, section in zip(parts[::2], parts[1::2], strict=True)}
    subcommands, arguments = sections.pop("Commands", []), sections.pop("Arguments", [])
    flags = [flag for section in sections.values() for flag in section]
    # Without a command, the binary has the flags of `serve`.
    if words and (flags or not subcommands):
        yield Command(" ".join(words), prose(about), re.sub(r"[<>]| \[OPTIONS\]", "", usage.splitlines()[0]), arguments, flags)
    for name, _ in subcommands:
        yield from read(binary, *words, name)


def names(users: tuple[Command, ...], commands: list[Command]) -> str:
    """The names of `users`, with only the group's name where all of its commands are among them."""
    partial = {command.group for command in commands if command not in users}
    return code(dict.fromkeys(command.name if command.group in partial else command.group for command in users))


def rows(flags: Iterable[Entry]) -> list[list[str]]:
    return [[code([name]), meaning] for name, meaning in flags]


def command_rows(command: Command, commands: list[Command], shared: list[Entry]) -> list[list[str]]:
    about, own = command.about, [flag for flag in command.flags if flag not in shared]
    first = next(each for each in commands if each.flags == command.flags)
    if len(own) > 1 and first is not command:
        about, own = f"{about}. It has the flags of [`{first.name}`](#{first.group})", []
    return [[f"**`{command.usage}`**", about], *rows(command.arguments + own)]


def blocks(binary: str) -> Iterator[str]:
    commands = list(read(binary))
    users = {flag: tuple(each for each in commands if flag in each.flags) for command in commands for flag in command.flags}
    shared = [flag for flag in users if len(users[flag]) >= SHARED_FROM]
    yield from (INTRODUCTION, "## Shared flags")
    for sharing, flags in groupby(shared, users.__getitem__):
        yield from (f"For {names(sharing, commands)}:", table(["flag", "meaning"], rows(flags)))
    for group, members in groupby(commands, lambda command: command.group):
        body = [row for command in members for row in command_rows(command, commands, shared)]
        yield from (f"## {group}", table(["command or argument", "meaning"], body))
