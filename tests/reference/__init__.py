"""Generates the pages in docs/reference from the binary and the sources."""
