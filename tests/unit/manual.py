"""The pages of the manual, parsed as GitHub shows them."""

import re
from collections import Counter
from pathlib import Path

from markdown_it import MarkdownIt

ROOT = Path(__file__).resolve().parents[2]
PAGES = [ROOT / "README.md", ROOT / "ARCHITECTURE.md", *sorted((ROOT / "docs").rglob("*.md"))]


def plain(inline):
    return "".join(child.content for child in inline.children if child.type in ("text", "code_inline"))


class Page:
    """Links, anchors and tables of a Markdown text."""

    def __init__(self, text):
        self.links = []
        self.anchors = []
        # For each anchor, the tables below its heading. A table is a list of rows, and the first is the head.
        self.tables = {}
        tokens = MarkdownIt("commonmark").enable("table").parse(text)
        seen = Counter()
        for before, token in zip([None, *tokens], tokens, strict=False):
            if token.type == "table_open":
                table = []
                self.tables.setdefault(self.anchors[-1], []).append(table)
            elif token.type == "tr_open":
                table.append([])
            elif token.type == "inline":
                self.links += [child.attrs.get("href") or child.attrs["src"] for child in token.children if child.type in ("link_open", "image")]
                if before.type in ("th_open", "td_open"):
                    table[-1].append(plain(token))
                if before.type == "heading_open":
                    slug = re.sub(r"[^\w\- ]", "", plain(token).lower()).replace(" ", "-")
                    self.anchors.append(f"{slug}-{seen[slug]}" if seen[slug] else slug)
                    seen[slug] += 1

    @classmethod
    def read(cls, path):
        return cls((ROOT / path).read_text())


def rows(link):
    """The rows of the first table at `page#anchor`, as dicts by column title."""
    path, anchor = link.split("#")
    head, *body = Page.read(path).tables[anchor][0]
    return [dict(zip(head, row, strict=True)) for row in body]
