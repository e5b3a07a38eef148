"""One node for all Python tests of a run; a test fails if the node ends."""

import json
import uuid
from pathlib import Path

import pytest
from harness.node import KEY, SECRET, Node, open_node


def pytest_addoption(parser):
    parser.addoption("--gate", action="store_true", help="only the tests of `make test`, which have the mark `gate`")
    parser.addoption("--list-marks", type=Path, help="write the files of the chosen tests with their marks to this JSON file")


def pytest_collection_finish(session):
    if not (listing := session.config.getoption("list_marks")):
        return

    is_gate = session.config.getoption("gate")
    files = {}
    for item in session.items:
        names = {mark.name for mark in item.iter_markers() if not is_gate or mark.kwargs.get("in_gate", True)}
        files.setdefault(item.path.name, set()).update(names)
    listing.write_text(json.dumps({name: sorted(marks) for name, marks in sorted(files.items())}))


def pytest_collection_modifyitems(config, items):
    """`@pytest.mark.gate` adds a test with all parameters to `make test`, `@pytest.mark.gate("v1")` with these parameters only."""
    if not config.getoption("gate"):
        return

    def is_in_gate(item) -> bool:
        mark = item.get_closest_marker("gate")
        return mark is not None and (not mark.args or item.callspec.id in mark.args)

    config.hook.pytest_deselected(items=[item for item in items if not is_in_gate(item)])
    items[:] = [item for item in items if is_in_gate(item)]


@pytest.fixture(scope="session")
def node():
    node = open_node()
    yield node
    code = node.stop()
    assert code == 0, f"the node ended with {code}:\n{node.tail()}"


@pytest.fixture(autouse=True)
def node_survives(node):
    """No input may end the node."""
    assert node.alive, "an earlier test ended the node"
    yield
    assert node.alive, f"this test ended the node:\n{node.tail()}"


@pytest.fixture
def production(monkeypatch):
    """The test's nodes run outside development mode."""
    monkeypatch.setattr(Node, "MODE", ("--keys", f"{KEY}: {SECRET}", "--bind", "127.0.0.1", "--set", "rtc.node_ip=127.0.0.1"))
    monkeypatch.setattr(Node, "SWITCHES", ())


@pytest.fixture
def say(capsys):
    """Prints a measured value, also if the test passes."""

    def report(text: str) -> None:
        with capsys.disabled():
            print(f"\n    {text}", flush=True)

    return report


@pytest.fixture
def room_name() -> str:
    return f"room-{uuid.uuid4().hex[:8]}"


@pytest.fixture(params=["v0", "v1"])
def single(request) -> bool:
    """True if the clients use a single peer connection (v1), False for two (v0)."""
    return request.param == "v1"
