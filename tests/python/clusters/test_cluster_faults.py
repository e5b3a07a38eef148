"""Ten nodes in network namespaces: a killed node and a partition, with time limits."""

import time

import pytest
from harness.cluster import Cluster, members, metric, serving, until
from harness.netns import Namespaces

NODES = 10
KNOWN_S, CUT_S, HEALED_S = 4.0, 20, 2.0


@pytest.fixture(scope="module")
def ten():
    spaces = Namespaces(NODES)
    cluster = Cluster(("--set", "rtc.workers=1"))
    try:
        for number in range(NODES):
            cluster.start(f"n{number}", "--bind", spaces.addresses[number], prefix=spaces.prefix(number))
        cluster.await_all(30)
        yield cluster, spaces
    finally:
        cluster.stop()
        spaces.close()


def downs(cluster) -> dict[str, float]:
    return {name: metric(node, "starling_cluster_life_changes_total", change="down") for name, node in cluster.nodes.items() if node.alive}


@pytest.mark.timed
def test_a_partition_heals_within_2_seconds(ten, say):
    cluster, spaces = ten
    names = list(cluster.nodes)
    sides = set(names[: NODES // 2]), set(names[NODES // 2 :])
    spaces.cut(NODES // 2)
    try:
        started = time.monotonic()
        for side in sides:
            for name in side:
                until(f"{name} lists only its side", lambda name=name, side=side: serving(cluster.nodes[name]) == side, CUT_S)
        say(f"partition detected by all after {time.monotonic() - started:.2f} s")
        time.sleep(max(0.0, CUT_S - (time.monotonic() - started)))
    finally:
        spaces.heal()
    started = time.monotonic()
    cluster.await_all()
    took = time.monotonic() - started
    say(f"members agreed {took:.2f} s after the partition")
    assert took < HEALED_S


@pytest.mark.timed
def test_a_killed_node_is_detected_by_all_within_4_seconds(ten, say):
    cluster, _ = ten
    victim = cluster.nodes["n4"]
    others = set(cluster.nodes) - {"n4"}
    before = downs(cluster)
    started = time.monotonic()
    victim.kill()
    for name in others:
        until(f"{name} detects it", lambda name=name: members(cluster.nodes[name])["n4"]["state"] == "dead", KNOWN_S + 5)
    took = time.monotonic() - started
    say(f"a killed node is detected by all after {took:.2f} s")
    assert took < KNOWN_S
    # Proves the counter on which the test of packet loss relies.
    assert all(count > before[name] for name, count in downs(cluster).items())
    assert all(serving(cluster.nodes[name]) == others for name in others)
