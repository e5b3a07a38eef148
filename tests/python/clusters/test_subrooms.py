"""A room whose participants are on several nodes, as LiveKit's SDKs see it: it grows, shrinks, and outlives its nodes."""

import asyncio
import contextlib
import signal

import pytest
from autoscaling.machines import Machines
from harness.cluster import Cluster, admin, cluster_of, command, members, metric, operate, rooms
from harness.cluster import until as wait_until
from harness.node import token
from harness.participant import joined, until
from harness.released import releases_with
from harness.signal_client import Session
from livekit import api, rtc
from livekit_api.test_webhooks import receiver
from load.test_load_test import LoadTest

from clusters.large_room import (
    HOSTS,
    NODES,
    ONE_EACH,
    all_hear_each_other,
    all_receive_messages,
    all_speak,
    data_channels_work,
    hosts,
    identities,
    parts,
    sees_video,
    server_api,
    spread,
)
from clusters.test_regions import distant_port

# An empty subroom ends after 10 s.
SHRINK_S = 30
REJOIN_S = 45
PINGS = 100


def sids(people: dict) -> dict[str, str]:
    return {name: person.room.local_participant.sid for name, person in people.items()}


def interruptions(people: dict) -> list[str]:
    unwanted = ("participant_disconnected", "track_unsubscribed", "disconnected")
    return [f"{name}: {event}" for name, person in people.items() for event in person.events if event in unwanted]


@pytest.mark.gate
async def test_a_room_on_several_nodes_is_one_room(room_name):
    with cluster_of(*NODES, args=ONE_EACH) as cluster:
        entry = cluster.nodes["one"]
        async with spread(entry, room_name) as people, server_api(entry) as livekit:
            (ada, bob, cem), service = people.values(), livekit.room
            await all_speak(people)
            await until("trunks count packets", lambda: all(metric(node, "starling_trunk_packets_total") for node in cluster.nodes.values()))
            assert {person.room.name for person in people.values()} == {room_name}
            assert len({await person.room.sid for person in people.values()}) == 1
            await bob.publish_video()
            await asyncio.gather(sees_video(ada, "bob"), sees_video(cem, "bob"))
            await all_receive_messages(people, "hello")

            (room,) = (await service.list_rooms(api.ListRoomsRequest())).rooms
            assert (room.name, room.num_participants) == (room_name, 3)
            subroom = list(parts(entry, room_name))[1]
            assert not (await service.list_rooms(api.ListRoomsRequest(names=[subroom]))).rooms
            with pytest.raises(api.TwirpError, match="invalid_argument.*reserved"):
                await service.create_room(api.CreateRoomRequest(name=subroom))
            await service.update_participant(api.UpdateParticipantRequest(room=room_name, identity="cem", metadata="changed"))
            await until("bob sees the change", lambda: bob.room.remote_participants["cem"].metadata == "changed")
            await service.update_room_metadata(api.UpdateRoomMetadataRequest(room=room_name, metadata="agenda"))
            await until("cem sees the room's metadata", lambda: cem.room.metadata == "agenda")
            await service.remove_participant(api.RoomParticipantIdentity(room=room_name, identity="cem"))
            await until("bob sees cem leave", lambda: set(bob.room.remote_participants) == {"ada"})
            assert await identities(livekit, room_name) == ["ada", "bob"]

            reasons = []
            bob.room.on("disconnected", reasons.append)
            await service.delete_room(api.DeleteRoomRequest(room=room_name))
            await until("bob is told", lambda: reasons == [rtc.DisconnectReason.ROOM_DELETED])
            await until("all parts have ended", lambda: not rooms(entry))


@pytest.mark.parametrize("victim", ["one", "two"], ids=["root", "subroom"])
async def test_everybody_stays_when_a_host_is_killed(room_name, victim):
    with cluster_of(*NODES, args=ONE_EACH) as cluster:
        entry = cluster.start("entry", "--roles=record")
        cluster.await_all()
        async with spread(entry, room_name) as people, server_api(entry) as livekit:
            await all_speak(people)
            before = sids(people)
            cluster.nodes.pop(victim).kill()

            await until("all parts run again", lambda: len([host for host in hosts(entry, room_name).values() if host != victim]) == 3)
            await all_hear_each_other(people)
            await data_channels_work(people)
            await all_receive_messages(people, "still here")
            assert await identities(livekit, room_name) == list(HOSTS)
            assert sids(people) == before


async def test_hosts_of_a_subroom_and_of_the_root_drain_while_media_flow(room_name):
    with cluster_of(*NODES, args=ONE_EACH) as cluster:
        entry = cluster.nodes["three"]
        async with spread(entry, room_name) as people:
            await all_speak(people)
            await asyncio.gather(people["ada"].publish_video(), people["bob"].publish_video())
            before = sids(people)
            for drained in ("two", "one"):
                done = await asyncio.to_thread(command, entry, "node", "drain", drained)
                assert done.returncode == 0, done
                assert drained not in hosts(entry, room_name).values()
                await all_hear_each_other(people)
                await asyncio.gather(*(sees_video(people[own], name) for own in people for name in ("ada", "bob") if own != name))
                await all_receive_messages(people, drained)
            assert hosts(entry, room_name) == dict.fromkeys(people, "three")
            assert (sids(people), interruptions(people)) == (before, [])


def test_the_signal_node_answers_pings_for_a_subroom(room_name):
    with cluster_of(*NODES, args=ONE_EACH) as cluster:
        entry, bobs = cluster.nodes["one"], token(room_name, "bob")
        with Session(entry, token(room_name, "ada")), Session(entry, bobs) as first:
            host = cluster.nodes[hosts(entry, room_name)["bob"]]
            signal_node = next(node for node in cluster.nodes.values() if node is not host)
            with Session(signal_node, bobs, sid=first.join.participant.sid) as bob:
                before = metric(host, "starling_cluster_casts_total")
                assert all(bob.answers() for _ in range(PINGS))
                assert metric(host, "starling_cluster_casts_total") - before < PINGS / 2


async def test_a_room_shrinks_to_its_root_and_grows_again(room_name):
    with cluster_of(*NODES, args=(*ONE_EACH, "--set=room.departure_timeout=1")) as cluster:
        entry, nodes = cluster.nodes["one"], cluster.nodes.values()
        async with spread(entry, room_name) as people:
            await all_speak(people)
            for name, left in (("bob", 2), ("cem", 1)):
                await people.pop(name).leave()
                await until(f"the subroom of {name} ends", lambda left=left: len(parts(entry, room_name)) == left, SHRINK_S)
                await all_hear_each_other(people)
            assert "parts" not in rooms(entry)[room_name]
            await until("no node has a subroom", lambda: not any(metric(node, "starling_node_subrooms") for node in nodes))
            await until("no track crosses", lambda: not any(trunk["tracks"] for trunk in admin(entry, "trunks")["trunks"]))

            async with joined(f"ws://{entry.address}", token(room_name, "dan")) as dan:
                _, subroom = parts(entry, room_name)
                await asyncio.to_thread(operate, entry, f"rooms/{subroom}/move", to="two")
                await dan.publish_audio()
                await all_hear_each_other({**people, "dan": dan})
                # The root stays for the participants of its subrooms.
                await people["ada"].leave()
                async with joined(f"ws://{entry.address}", token(room_name, "eve")) as eve:
                    assert await eve.room.sid == await dan.room.sid
                    await eve.publish_audio()
                    await all_hear_each_other({"dan": dan, "eve": eve})
        await until("the room ends", lambda: not rooms(entry), SHRINK_S)
        await until("the room has a report", lambda: admin(entry, "reports")["reports"])
        (report,) = admin(entry, "reports")["reports"]
        attended = sorted(each["identity"] for each in admin(entry, f"reports/{report['sid']}")["participants"])
        assert (report["room"], attended) == (room_name, [*HOSTS, "dan", "eve"])


async def test_autoscale_removes_the_host_of_a_part(room_name):
    pools = {"main": {"min": 2, "max": 4, "target_load": 1, "spare": 0, "quiet_time": "1s"}}
    with Machines(pools, {"room": {"subroom_size": 1}, "capacity": "16000m,1000Mbps"}) as machines:
        machines.grow("main", 3)
        machines.await_all()
        entry = machines.nodes["main-1"]
        async with spread(entry, room_name, dict(zip(HOSTS, machines.nodes, strict=True))) as people:
            await all_speak(people)
            before = sids(people)
            await until("each participant counts once", lambda: machines.advice("main")["headroom"]["participants"] == 3)
            await until("a node can go", lambda: machines.advice("main")["next_to_remove"] == "main-3")
            with machines.autoscale("--interval", "200ms") as autoscale:
                await until("the node is removed", lambda: "removed main-3" in autoscale.tail(), REJOIN_S)
            await all_hear_each_other(people)
            await all_receive_messages(people, "on two nodes")
            assert (sids(people), interruptions(people)) == (before, [])


async def test_a_room_grows_when_its_node_is_full(room_name):
    with cluster_of("one", "two", args=("--set=room.subroom_size=250", "--set=limit.num_tracks=4")) as cluster:
        url = f"ws://{cluster.nodes['one'].address}"
        async with joined(url, token(room_name, "ada")) as ada, joined(url, token(room_name, "bob")) as bob:
            await all_speak({"ada": ada, "bob": bob})
            assert len(parts(cluster.nodes["one"], room_name)) == 1
            async with joined(url, token(room_name, "cem")) as cem:
                placed = hosts(cluster.nodes["one"], room_name)
                assert placed["ada"] == placed["bob"] != placed["cem"]
                await until("cem hears both", lambda: len([each for each in cem.audio.values() if each["loudest"] > 0.01]) == 2)


def test_a_room_grows_when_its_node_is_busy(tmp_path):
    with Cluster(("--set=room.subroom_size=250", "--set=cluster.rebalance_percent=0")) as cluster:
        busy = cluster.start("busy", "--capacity=16000m,50Mbps")
        # 29 viewers receive 52 Mbit/s.
        with LoadTest(tmp_path, f"ws://{busy.address}", "--preset lecture --people 30 --duration 2m"):
            wait_until("all have joined", lambda: len(rooms(busy).get("test-1", {}).get("participants", [])) == 30, REJOIN_S)
            cluster.start("idle", "--capacity=16000m,1000Mbps")
            cluster.await_all()
            wait_until("the node is busy", lambda: members(busy)["busy"]["load"]["egress_mbps"] >= 45, REJOIN_S)
            with Session(busy, token("test-1", "ada")):
                wait_until("ada is at the idle node", lambda: hosts(busy, "test-1").get("ada") == "idle")
                assert [(part["host"], part["participants"]) for part in parts(busy, "test-1").values()] == [("busy", 30), ("idle", 1)]


async def test_clients_of_a_distant_region_get_a_subroom_there(room_name):
    async with distant_port() as flags, contextlib.AsyncExitStack() as stack:
        cluster = stack.enter_context(Cluster(("--set=room.subroom_size=250",)))
        # Of two nodes, the one with the greater name dials.
        entry = cluster.start("eu1", "--region", "eu")
        cluster.start("eu2", "--region", "eu")
        await asyncio.to_thread(cluster.start, "asia", "--region", "asia", *flags)
        await asyncio.to_thread(cluster.await_all)
        people = {}
        for name, node in {"ada": "eu1", "bob": "asia", "cem": "eu2", "dan": "asia"}.items():
            people[name] = await stack.enter_async_context(joined(f"ws://{cluster.nodes[node].address}", token(room_name, name)))
        placed = await asyncio.to_thread(parts, entry, room_name)
        assert [(part["region"], part["participants"]) for part in placed.values()] == [("eu", 2), ("asia", 2)]
        await all_speak({name: people[name] for name in ("ada", "bob")})
        await all_receive_messages(people, "across regions")


@pytest.mark.parametrize("release", releases_with("starling.xz"))
async def test_a_room_spans_a_released_node_and_a_current_one(room_name, release):
    with Cluster() as cluster:
        entry = cluster.start("one", *ONE_EACH)
        cluster.start("old", *ONE_EACH, binary=release.binary())
        cluster.await_all()
        async with spread(entry, room_name, {"ada": "one", "bob": "old"}) as people:
            await all_speak(people)
            await all_receive_messages(people, "across versions")


async def test_clients_return_after_a_subroom_is_lost_with_its_standby(room_name):
    with receiver() as webhooks, cluster_of(*NODES, "four", "five", args=(*ONE_EACH, *webhooks.flags)) as cluster:
        entry = cluster.start("entry", "--roles=record")
        cluster.await_all()
        url = f"ws://{entry.address}"
        async with joined(url, token(room_name, "ada")) as ada, joined(url, token(room_name, "bob")) as bob, server_api(entry) as livekit:
            people = {"ada": ada, "bob": bob}
            await until("each part has a standby", lambda: all(part["standby"] for part in parts(entry, room_name).values()))
            _, subroom = parts(entry, room_name).values()
            lost = {subroom["host"], subroom["standby"]}
            await asyncio.to_thread(operate, entry, f"rooms/{room_name}/move", to=min({*NODES, "four"} - lost))
            await all_speak(people)
            before = sids(people)
            # Both stop first: the survivor of a moment would pass the subroom on.
            for fatal in (signal.SIGSTOP, signal.SIGKILL):
                for name in lost:
                    cluster.nodes[name].process.send_signal(fatal)

            def events() -> list[str]:
                return [each.event for each in webhooks.events if each.participant.identity == "bob"]

            await until("bob has a new session", lambda: events().count("track_published") == 2 and "participant_left" in events(), REJOIN_S)
            await all_hear_each_other(people)
            await all_receive_messages(people, "again")
            assert await identities(livekit, room_name) == ["ada", "bob"]
            assert (sids(people)["ada"], hosts(entry, room_name)["bob"] in lost) == (before["ada"], False)
            assert sorted(events()) == sorted(2 * ["participant_joined", "track_published"] + ["track_unpublished", "participant_left"])
