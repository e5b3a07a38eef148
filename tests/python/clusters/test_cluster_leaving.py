"""Nodes that have left or died: the states differ, and a dead node can be forgotten."""

from pathlib import Path

from harness.cluster import cluster_of, command, members, metric, serving, until


def test_left_and_dead_nodes_differ_and_a_dead_one_can_be_forgotten(say):
    with cluster_of("one", "two", "three", "four") as cluster:
        one, two, three, four = cluster.nodes.values()
        assert four.stop() == 0
        for node in (one, two, three):
            until("four has left", lambda node=node: members(node)["four"]["state"] == "left")
            assert metric(node, "starling_cluster_members", state="dead") == 0
            assert metric(node, "starling_cluster_members", state="left") == 1
        living = command(one, "node", "forget", "two")
        assert living.returncode == 1 and "two is alive: one reaches it" in living.stderr, living
        assert command(one, "node", "forget", "nobody").returncode == 1
        three.kill()
        for node in (one, two):
            until("three is dead", lambda node=node: members(node)["three"]["state"] == "dead")
        saved = Path(cluster.directory.name) / "one" / "members.json"
        until("three is saved for the next start", lambda: '"three"' in saved.read_text())
        forgotten = command(two, "node", "forget", "three")
        assert forgotten.returncode == 0, forgotten.stderr
        say(forgotten.stdout.strip())
        for node in (one, two):
            until("three is not listed", lambda node=node: "three" not in members(node))
            assert metric(node, "starling_cluster_members", state="dead") == 0
        until("the next start does not contact it", lambda: '"three"' not in saved.read_text())
        assert command(one, "node", "forget", "three").returncode == 1
        # A forgotten node can join again.
        cluster.start("three")
        until("three serves", lambda: all(serving(node) == {"one", "two", "three"} for node in (one, two)))
