"""Markdown for texts that come from comments and help."""

import re
from collections.abc import Iterable, Sequence


def code(names: Iterable[str], separator: str = ", ") -> str:
    return separator.join(f"`{name}`" for name in names)


def prose(text: str) -> str:
    """One line, with markup escaped outside of code spans, and with links for the pages of the manual."""
    parts = " ".join(text.split()).split("`")
    parts[::2] = [re.sub(r"[*<$~]", r"\\\g<0>", part) for part in parts[::2]]
    return re.sub(r"(?<!`)docs/(([\w-]+)\.md(#[\w-]+)?)", r"[\2](../\1)", "`".join(parts))


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """A table, or an empty text if there are no rows."""
    first, *body = ("| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |" for row in [head, *rows])
    return "\n".join([first, "|---" * len(head) + "|", *body]) if body else ""
