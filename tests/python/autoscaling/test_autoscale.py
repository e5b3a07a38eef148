"""The scaling advice of real nodes, and `starling autoscale` with commands that work, fail and hang."""

import json
import os
import signal
import subprocess

import pytest
from harness.cluster import admin, command, metric, operate, serving, until
from harness.node import BINARY

from autoscaling.machines import Machines

PATIENCE_S = 60
FAST = ("--interval", "200ms")


def printed(autoscale, text: str) -> None:
    autoscale.await_ready(f"autoscale prints {text!r}", lambda: text in autoscale.tail(), PATIENCE_S)


@pytest.fixture
def one_too_many():
    """Three nodes of a pool that wants two."""
    with Machines({"main": {"min": 2, "max": 4, "target_load": 1, "spare": 0, "quiet_time": "1s"}}) as machines:
        machines.grow("main", 3)
        machines.await_all()
        until("a node can go", lambda: machines.advice("main")["next_to_remove"] == "main-3")
        yield machines


@pytest.mark.gate
def test_a_pool_grows_to_its_minimum_and_shrinks_after_a_reload():
    with Machines({"main": {"max": 4, "target_load": 1, "spare": 0, "quiet_time": "1s"}}) as machines:
        machines.grow("main", 1)
        first = machines.nodes["main-1"]
        assert "main  3       1        3-4" in command(first, "status").stdout
        with machines.autoscale(*FAST) as autoscale:
            printed(autoscale, "main: 3 wanted, 3 running")
            machines.await_all()
            for node in machines.nodes.values():
                until("the gauges agree", lambda node=node: metric(node, "starling_nodes_running", pool="main") == 3)
                assert metric(node, "starling_nodes_wanted", pool="main") == 3
            machines.configuration.write_text(machines.configuration.read_text().replace('"max": 4', '"min": 2, "max": 4'))
            first.process.send_signal(signal.SIGHUP)
            printed(autoscale, "removed main-3")
            assert autoscale.stop() == 0, autoscale.tail()
            # A new node is a member before its first report of load arrives.
            growing, _, grown = autoscale.tail().partition("main: 3 wanted, 3 running")
            assert "starling:" not in growing.replace("starling: no node is removed while the load of", "") + grown, autoscale.tail()
        assert machines.living("main") == ["main-1", "main-2"]
        sizes = [(change["wanted"], change["running"]) for change in machines.advice("main")["history"]]
        assert (sizes[0], sizes[-2:]) == ((3, 1), [(2, 3), (2, 2)])


@pytest.mark.parametrize(
    ("script", "problem"),
    [
        ("echo 'quota exceeded' >&2; exit 3", "remove main-3 failed: exit status: 3: quota exceeded"),
        ('sleep 600 & echo $! > "$0.pid"; wait', "remove main-3 failed: killed after 1s"),
        ("true", "it still runs 2 s after the command succeeded"),
    ],
)
def test_a_command_that_fails_hangs_or_does_nothing_leaves_the_node_serving(one_too_many, script, problem, tmp_path):
    broken = tmp_path / "broken"
    broken.write_text(f"#!/bin/sh\n{script}\n")
    broken.chmod(0o755)
    with one_too_many.autoscale("--interval", "500ms", "--command-timeout", "1s", "--join-timeout", "2s", command=broken) as autoscale:
        printed(autoscale, problem)
        printed(autoscale, "main-3 is not removed, and serves again")
        one_too_many.await_all()
    if (pid := tmp_path / "broken.pid").exists():
        state = subprocess.run(["ps", "-o", "state=", "-p", pid.read_text().strip()], capture_output=True, text=True, check=False)
        assert state.stdout.strip() in ("", "Z"), "the command's children are killed with it"


def test_a_second_signal_ends_the_wait_for_a_command(tmp_path):
    slow = tmp_path / "slow"
    slow.write_text("#!/bin/sh\nexec sleep 20\n")
    slow.chmod(0o755)
    with Machines({"main": {"max": 4}}) as machines:
        machines.grow("main", 1)
        with machines.autoscale(*FAST, command=slow) as autoscale:
            printed(autoscale, "calling: grow main 3")
            autoscale.ask_to_stop()
            printed(autoscale, "waiting for the command to end")
            autoscale.process.terminate()
            assert autoscale.stop() == 1 and "stopped by a second SIGTERM" in autoscale.tail()


def test_a_dry_run_changes_nothing(one_too_many):
    with one_too_many.autoscale(*FAST, "--dry-run") as autoscale:
        printed(autoscale, "would drain main-3, and then call: remove main-3")
    assert admin(one_too_many.nodes["main-1"], "nodes/main-3/drain")["stage"] == "serving"


def test_an_operators_drain_is_left_alone_and_an_earlier_autoscalers_is_continued(one_too_many):
    first = one_too_many.nodes["main-1"]
    assert operate(first, "nodes/main-2/drain")["scale_in"] is False
    assert operate(first, "nodes/main-2/drain", scale_in=True)["scale_in"] is False
    operate(first, "nodes/main-2/undrain")
    assert operate(first, "nodes/main-2/drain", scale_in=True)["scale_in"] is True
    until("the advice has the drain", lambda: (one_too_many.advice("main")["hold"] or {}).get("why") == "main-2 is draining")
    with one_too_many.autoscale(*FAST) as autoscale:
        printed(autoscale, "removed main-2")
    assert serving(first) == {"main-1", "main-3"}


def test_nothing_is_removed_while_a_node_is_out_of_reach(one_too_many):
    frozen = one_too_many.nodes["main-2"]
    os.kill(frozen.pid, signal.SIGSTOP)
    try:
        until("the advice holds", lambda: one_too_many.advice("main")["hold"])
        with one_too_many.autoscale(*FAST) as autoscale:
            printed(autoscale, "no node is removed while main-2 is dead")
            printed(autoscale, "calling: grow main 3")
            assert "draining" not in autoscale.tail()
        assert metric(one_too_many.nodes["main-1"], "starling_scaling_held") == 1
    finally:
        frozen.kill()


def test_machines_that_never_join_and_wrong_flags_are_reported():
    with Machines({"main": {"max": 4}}) as machines:
        machines.grow("main", 1)
        with machines.autoscale(*FAST, "--join-timeout", "1s", command="/bin/true") as autoscale:
            printed(autoscale, "main: 2 machines did not join within 1 s")
        url = f"http://{machines.nodes['main-1'].address}"
        for flags, error in [
            (["--command", machines.configuration, "--dev"], "is not an executable file"),
            (["--command", "/bin/true", "--api-key", "devkey", "--api-secret", "wrong"], "answered 401"),
        ]:
            refused = subprocess.run([BINARY, "autoscale", "--url", url, *flags], capture_output=True, text=True, timeout=20, check=False)
            assert refused.returncode == 1 and error in refused.stderr, refused
        assert json.loads(command(machines.nodes["main-1"], "status", "--json").stdout)["scaling"]["pools"][0]["wanted"] == 3
