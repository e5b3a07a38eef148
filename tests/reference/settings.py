"""Settings from node.example.yaml, which a test in src/config/mod.rs holds equal to the code.

A comment describes the keys below it, up to the next comment. A comment that is indented below a key with a value is an example.
"""

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field

from .markdown import code, prose, table

INTRODUCTION = """# Settings

All settings of a node, from [node.example.yaml](../../node.example.yaml). [Configuration](../configure.md) explains how to set them in a file, by flags
and by variables."""
KEY = re.compile(r"(\w+):(?: +(.+?))?(?: +# (.*))?")
IGNORED = re.compile(r"^ *# Accepted and ignored:.*\n(?: *#.*\n)*?(?: *# +\w+:(?: \S+)?\n)+", re.MULTILINE)


@dataclass
class Key:
    path: list[str]
    default: str
    comment: str
    items: list[str] = field(default_factory=list)
    example: list[str] = field(default_factory=list)


def read(text: str) -> list[Key]:
    """Sections and settings in the file's order, without LiveKit's settings that have no effect."""
    keys: list[Key] = []
    comment: list[str] = []
    for line in IGNORED.sub("", text).splitlines():
        content = line.lstrip()
        depth = (len(line) - len(content)) // 2
        if not content:
            comment = []
        elif content.startswith("#") and keys and keys[-1].default and depth >= len(keys[-1].path):
            keys[-1].example.append(line.replace("# ", "", 1))
        elif content.startswith("#"):
            comment.append(content[2:])
        elif content.startswith("- "):
            keys[-1].items.append(content[2:])
        elif found := KEY.fullmatch(content):
            name, default, remark = found.groups("")
            parents = keys[-1].path[:depth] if keys else []
            keys.append(Key([*parents, name], default, " ".join([*comment, remark]).strip()))
            comment = []
        else:
            raise ValueError(f"node.example.yaml: cannot read {line!r}")
    return keys


def rows(keys: list[Key]) -> Iterator[list[str]]:
    groups: list[list[Key]] = []
    for key in keys:
        if key.comment:
            groups.append([])
        elif not groups:
            raise ValueError(f"node.example.yaml: {'.'.join(key.path)} has no comment")
        groups[-1].append(key)
    for group in groups:
        shown = [key for key in group if key.default or key.items] or group[:1]
        defaults = [value for key in shown for value in key.items or [key.default] if value]
        yield [code((".".join(key.path) for key in shown), "<br>"), code(defaults, "<br>"), prose(group[0].comment)]


def example(key: Key) -> str:
    parents = [f"{'  ' * depth}{name}:" for depth, name in enumerate(key.path)]
    return "\n".join([f"Example of `{'.'.join(key.path)}`:", "", "```yaml", *parents, *key.example, "```"])


def blocks(text: str) -> Iterator[str]:
    sections: dict[str, list[Key]] = defaultdict(list)
    comments: dict[str, str] = {}
    for key in read(text):
        if len(key.path) > 1:
            sections[key.path[0]].append(key)
        elif key.default or key.items:
            sections["General"].append(key)
        else:
            comments[key.path[0]] = key.comment
    yield INTRODUCTION
    for name, keys in sections.items():
        yield from (f"## {name}", prose(comments.get(name, "")), table(["setting", "default", "meaning"], rows(keys)))
        yield from (example(key) for key in keys if key.example)
