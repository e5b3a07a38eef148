"""Writes the pages in docs/reference and the admin page's types: `make reference`."""

from harness.node import Node

from .pages import generate

with Node() as node:
    for path, text in generate(node.address).items():
        path.write_text(text, encoding="utf-8")
