"""A time of day that a test can change for one process, by libfaketime."""

from pathlib import Path

from harness.programs import need


class WrongClock:
    """Commands behind `prefix` run by this clock. Their monotonic clock stays right."""

    def __init__(self, folder: Path) -> None:
        need("faketime", "faketime")
        self.file = folder / "clock"
        self.set_ahead(0)
        library = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
        variables = {"LD_PRELOAD": library, "FAKETIME_TIMESTAMP_FILE": self.file, "FAKETIME_CACHE_DURATION": 1, "FAKETIME_DONT_FAKE_MONOTONIC": 1}
        self.prefix = ("env", *(f"{name}={value}" for name, value in variables.items()))

    def set_ahead(self, seconds: int) -> None:
        draft = self.file.with_suffix(".new")
        draft.write_text(f"{seconds:+}\n")
        draft.replace(self.file)
