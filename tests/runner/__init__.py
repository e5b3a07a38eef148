"""Parts of `tests/run`. They run on the system's Python, which may be as old as 3.11."""
