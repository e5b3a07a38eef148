"""The options of a run, and the fixtures of all subjects."""

import os
import random
import shlex
import sys
import uuid

import pytest
from harness.node import KEY, ROOT, SECRET, Node, open_node

MEASURED = "measured"


def pytest_addoption(parser):
    parser.addoption("--gate", action="store_true", help="only the tests of `make test`, which have the mark `gate`")


def pytest_xdist_setupnodes(specs):
    """Gives each worker a network of its own, unless it has to reach a running server."""
    if "STARLING_E2E_URL" in os.environ:
        return

    for spec in specs:
        spec.python = shlex.join([str(ROOT / "tests/isolate"), sys.executable])


def pytest_collection_modifyitems(config, items):
    """`@pytest.mark.gate` adds a test with all parameters to `make test`, `@pytest.mark.gate("v1")` with these parameters only."""
    if not config.getoption("gate"):
        return

    def is_in_gate(item) -> bool:
        mark = item.get_closest_marker("gate")
        return mark is not None and (not mark.args or item.callspec.id in mark.args)

    config.hook.pytest_deselected(items=[item for item in items if not is_in_gate(item)])
    items[:] = [item for item in items if is_in_gate(item)]


def pytest_terminal_summary(terminalreporter):
    """Prints the values that tests have passed to `say`."""
    for report in (*terminalreporter.getreports("passed"), *terminalreporter.getreports("failed")):
        lines = [text for name, text in getattr(report, "user_properties", ()) if name == MEASURED]
        if lines:
            terminalreporter.write_line("\n    ".join([report.nodeid, *lines]))


@pytest.fixture(autouse=True)
def fixed_seed():
    random.seed(1)


@pytest.fixture(scope="module")
def shared_node():
    node = open_node()
    yield node
    code = node.stop()
    assert code == 0, f"the node ended with {code}:\n{node.tail()}"


@pytest.fixture
def node(shared_node):
    """One node for the tests of a file. No input may end it."""
    assert shared_node.alive, "an earlier test ended the node"
    yield shared_node
    assert shared_node.alive, f"this test ended the node:\n{shared_node.tail()}"


@pytest.fixture
def production(monkeypatch):
    """The test's nodes run outside development mode."""
    monkeypatch.setattr(Node, "MODE", ("--keys", f"{KEY}: {SECRET}", "--bind", "127.0.0.1", "--set", "rtc.node_ip=127.0.0.1"))
    monkeypatch.setattr(Node, "SWITCHES", ())


@pytest.fixture
def say(request):
    """Reports a measured value at the end of the run, also if the test passes."""
    return lambda text: request.node.user_properties.append((MEASURED, text))


@pytest.fixture
def room_name() -> str:
    return f"room-{uuid.uuid4().hex[:8]}"


@pytest.fixture(params=["v0", "v1"])
def single(request) -> bool:
    """True if the clients use a single peer connection (v1), False for two (v0)."""
    return request.param == "v1"
