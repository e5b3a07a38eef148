"""Finds functions in Rust sources. It relies on the layout that rustfmt gives them."""

import re
from dataclasses import dataclass
from pathlib import Path


@dataclass
class Function:
    comment: str
    body: str


def source(file: Path) -> str:
    """The text of a file without its tests."""
    return re.sub(r"^#\[cfg\(test\)\]\nmod \w+ \{.*?^\}", "", file.read_text(encoding="utf-8"), flags=re.MULTILINE | re.DOTALL)


def function(file: Path, path: str) -> Function:
    """The function that `file` calls `name` or `module::name`. The module is in the file's folder or up to two above."""
    *modules, name = path.split("::")
    module = "/".join(modules)
    files = [folder / f"{module}{end}" for folder in file.parents[:3] for end in (".rs", "/mod.rs")] if module else [file]
    pattern = rf"^((?:///.*\n)*)(?:#\[.*\n)*(?:pub\S* )?(?:async )?fn {name}\b((?s:.*?))^\}}"
    for candidate in filter(Path.exists, files):
        if found := re.search(pattern, source(candidate), re.MULTILINE):
            return Function(" ".join(line[4:] for line in found[1].splitlines()), found[2])
    raise ValueError(f"{file}: cannot find the function {path}")


def arguments(text: str) -> str:
    """The arguments of a call, given the text after its opening parenthesis."""
    depth = 1
    for end, letter in enumerate(text):
        depth += (letter == "(") - (letter == ")")
        if depth == 0:
            return text[:end]
    raise ValueError(f"unclosed call: {text[:80]}")
