"""One node's clock or settings, another cluster, and a disk from long ago delete nothing and bring nothing back."""

import json
import os
import shutil
from pathlib import Path

import pytest
from harness.cluster import Cluster, admin, cluster_of, command, metric, until
from harness.node import Node, token
from harness.wrong_clock import WrongClock

from storage.test_buckets import store  # noqa: F401
from storage.test_objects import FLAGS, LONG_S, ask, assert_served, await_copies, meet, put_recording, run, stored
from storage.test_tables import folder_of

DAY_S = 24 * 3600
KEEP = ("--set", "recording.keep=180d", "--set", "report.keep=180d", "--set", "upload.keep=180d")
SHORT = tuple(flag.replace("180d", "1s") for flag in KEEP)


def await_retention(node) -> None:
    """Waits for a whole round of the retention that begins after this call."""
    rounds = "starling_storage_retention_rounds_total"
    before = metric(node, rounds)
    until("the node applies its retention", lambda: metric(node, rounds) >= before + 2, LONG_S)


def log_of(node) -> str:
    return node.log.read_text()


def code_in(error: str) -> str:
    return error.split("--adopt ")[1].split()[0]


def all_files(cluster) -> dict[Path, bytes]:
    return stored(cluster.directory.name)


def changed_since(cluster, before: dict[Path, bytes]) -> list[Path]:
    """The files that are gone or different. Further copies do not count."""
    now = all_files(cluster)
    return [path for path, content in before.items() if now.get(path) != content]


def set_back(folder: Path, days: int) -> None:
    """Makes a data directory look as if its node had stopped so many days ago."""
    record = json.loads((folder / "cluster.json").read_text())
    (folder / "cluster.json").write_text(json.dumps(record | {"served_ms": record["served_ms"] - days * DAY_S * 1000}))


@pytest.mark.gate("settings")
@pytest.mark.parametrize("mistake", ["clock", "settings"])
def test_one_node_deletes_nothing(mistake, tmp_path):
    clock = WrongClock(tmp_path) if mistake == "clock" else None
    with cluster_of(args=(*FLAGS, *KEEP)) as cluster:
        objects = put_recording(folder_of(cluster, "one"), 1)
        one = cluster.start("one", prefix=clock.prefix if clock else ())
        two, _ = cluster.start("two"), cluster.start("three")
        cluster.await_all()
        objects |= meet(one)
        await_copies(two, 4)
        before = all_files(cluster)

        if clock:
            clock.set_ahead(200 * DAY_S)
            until("the node notices", lambda: metric(one, "starling_node_fault", fault="wrong_clock"), LONG_S)
        else:
            one.kill()
            one = cluster.start("one", *SHORT)
        await_retention(one)
        assert changed_since(cluster, before) == []

        # Neither does it without the others.
        for name in ("two", "three"):
            cluster.nodes[name].kill()
        until("the node is alone", lambda: metric(one, "starling_cluster_members", state="dead") == 2, LONG_S)
        await_retention(one)
        assert changed_since(cluster, before) == []

        one.kill()
        assert_served([cluster.start(name) for name in ("two", "three", "one")][0], objects)


@pytest.mark.gate
def test_restore_brings_back_what_retention_took_but_nothing_erased(tmp_path):
    file = tmp_path / "backup.tar"
    with cluster_of(args=FLAGS) as cluster:

        def restart(settings: tuple[str, ...]):
            for node in cluster.nodes.values():
                node.kill()
            nodes = [cluster.start(name, *settings) for name in ("one", "two")]
            cluster.await_all()
            return nodes

        kept = put_recording(folder_of(cluster, "one"), 1, "maths")
        put_recording(folder_of(cluster, "one"), 2, "board")
        put_recording(folder_of(cluster, "one"), 3, "physics")
        one, two = restart(KEEP)
        await_copies(two, 3)
        run(one, "backup", file)
        run(one, "recording", "delete", "EG_000000000003")
        assert 'object="EG_000000000003" reason="request"' in log_of(one)

        one, two = restart(SHORT)
        until("retention deletes the others", lambda: not all_files(cluster), LONG_S)
        assert 'object deleted object="EG_000000000001" reason="retention"' in log_of(one) + log_of(two)
        assert run(one, "restore", file)["expired"] == 3
        assert command(two, "erase", "meeting", "board").returncode == 1, "there is nothing left to erase"

        one, two = restart(KEEP)
        restored = run(two, "restore", file)
        assert (restored["counts"]["recordings"], restored["deleted"]) == (1, 2)
        for node in restart(KEEP):
            await_copies(node, 1)
            assert_served(node, kept)
        assert len(all_files(cluster)) == 2


@pytest.mark.gate
def test_bucket_serves_one_cluster_until_another_adopts_it(store):  # noqa: F811
    with Cluster((*FLAGS, *store.args)) as live, Cluster((*FLAGS, *store.args)) as staging:
        one = live.start("one")
        objects = meet(one)
        await_copies(one, 3)
        before = store.objects("live/uploads")

        error = staging.refused("one", *SHORT)
        assert "storage s3://meetings/live cannot be used: it belongs to another cluster" in error

        # The bucket is away while the other cluster starts.
        store.server.refuses = lambda _: True
        other = staging.start("one", *SHORT)
        store.server.refuses = lambda _: False
        until("the status says so", lambda: "its bucket belongs to another cluster" in command(other, "status").stdout, LONG_S)
        assert store.objects("live/uploads") == before
        other.kill()

        one.kill()
        assert_served(staging.start("two", "--adopt", code_in(error)), objects)
        assert "belongs to another cluster" in live.refused("one", "--adopt", code_in(error))


def test_status_names_objects_that_a_request_has_found_missing_from_the_bucket(store):  # noqa: F811
    with cluster_of("one", args=(*FLAGS, *store.args)) as cluster:
        one = cluster.nodes["one"]
        [path, *_] = meet(one)
        await_copies(one, 3)
        for key in store.objects("live/uploads") | store.objects("live/reports"):
            store.client.delete_object(Bucket=store.bucket, Key=key)

        assert ask(one, path, token("board", "eve", {"roomRecord": True}))[0] == 503
        until("the status says so", lambda: "none lacks a copy" not in command(one, "status").stdout, LONG_S)
        until("the alert's metric says so", lambda: metric(one, "starling_storage_objects_at_risk", copies="0"), LONG_S)


def test_data_directory_follows_a_rotation_but_not_another_key():
    with cluster_of("one", args=FLAGS) as cluster:
        objects = meet(cluster.nodes["one"])
        old = cluster.key_file.read_text()
        new = cluster.new_key("new.key").read_text()
        for keys in (old + new, new):
            assert cluster.nodes["one"].stop() == 0
            cluster.key_file.write_text(keys)
            node = cluster.start("one")
            assert_served(node, objects)

        assert node.stop() == 0
        cluster.new_key("cluster.key")
        error = cluster.refused("one")
        assert f"data_dir {folder_of(cluster, 'one')} cannot be used: it belongs to another cluster" in error
        assert_served(cluster.start("one", "--adopt", code_in(error)), objects)


@pytest.mark.gate
def test_data_directory_without_data_joins_another_cluster():
    with cluster_of("one", args=FLAGS) as cluster:
        own_key = ("--cluster-key-file", str(cluster.new_key("own.key")))
        assert cluster.start("two", *own_key, seeds=[]).stop() == 0
        cluster.start("two")
        cluster.await_all()


@pytest.mark.gate
def test_disk_that_returns_after_100_days_is_refused():
    with cluster_of(args=FLAGS) as cluster:
        put_recording(folder_of(cluster, "old"), 1)
        old, one = cluster.start("old"), cluster.start("one")
        await_copies(one, 1)
        assert old.stop() == 0
        set_back(folder_of(cluster, "old"), 100)

        # A new disk lacks the deletion, as every disk does after 90 days.
        one.kill()
        shutil.rmtree(folder_of(cluster, "one"))
        one = cluster.start("one")
        assert "was last used 100 days ago, and would bring back what the cluster has deleted since" in cluster.refused("old")
        assert admin(one, "storage")["objects"] == 0

        shutil.rmtree(folder_of(cluster, "old"))
        cluster.start("old")
        cluster.await_all()


def test_cluster_that_was_off_for_100_days_starts_again():
    with cluster_of("one", "two", args=(*FLAGS, "--set", "cluster.join_wait=1s")) as cluster:
        objects = meet(cluster.nodes["one"])
        await_copies(cluster.nodes["two"], 3)
        seed = cluster.seeds()[0]
        until("the members are saved", lambda: (folder_of(cluster, "one") / "members.json").exists())
        for name, node in cluster.nodes.items():
            node.kill()
            set_back(folder_of(cluster, name), 100)

        one = cluster.start("one", "--cluster-port", seed.split(":")[1], wait=False)
        until("the first node waits", lambda: "the node waits for its cluster" in log_of(one))
        two = cluster.start("two", seeds=[seed])
        one.await_ports()
        cluster.await_all()
        assert_served(two, objects)


def test_single_node_outlasts_a_start_with_a_wrong_clock(tmp_path):
    clock = WrongClock(tmp_path)
    flags = ("--data-dir", os.fspath(tmp_path / "data"), *KEEP)
    objects = put_recording(tmp_path / "data", 1)
    with Node(flags) as node:
        await_copies(node, 1)

    clock.set_ahead(200 * DAY_S)
    with Node(flags, clock.prefix) as node:
        await_retention(node)
    with Node(flags) as node:
        assert_served(node, objects)
