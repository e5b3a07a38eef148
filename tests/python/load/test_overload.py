"""Nodes with more load than they can carry. `make overload` judges the times; these stories check what gives way."""

import contextlib
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from harness.cluster import Cluster, get, metric, post, rooms
from harness.node import Node, server_token, token
from harness.participant import until
from harness.signal_client import Session
from websockets.exceptions import InvalidStatus

from load.conversation import conversation
from load.scarcity import CpuLimit, link_of, shrink_buffers
from load.test_load_test import LoadTest, sessions

pytestmark = pytest.mark.timed


OVERBOOKED = ("--capacity", "64000m,100Gbps")
LEVEL = "starling_node_shedding_level"


async def measuring(test):
    await until("the people have joined", lambda: "measuring" in test.tail(), 90)


@pytest.mark.gate
def test_a_rush_is_queued_or_refused_and_people_who_are_in_come_back():
    with Node(("--capacity", "40m,100Mbps")) as node, contextlib.ExitStack() as stack, ThreadPoolExecutor(60) as pool:
        ada = stack.enter_context(Session(node, token("rush", "ada")))

        def join(number):
            try:
                stack.enter_context(Session(node, token("rush", f"guest-{number}")))
            except InvalidStatus as refusal:
                return refusal.response

        refusals = [response for response in pool.map(join, range(60)) if response]
        assert 30 <= len(refusals) <= 51
        assert {(response.status_code, response.headers["retry-after"]) for response in refusals} == {(503, "1")}
        assert metric(node, "starling_admission_refused_total") == len(refusals)

        second_rush = pool.map(join, range(60, 120))
        resumed = stack.enter_context(Session(node, token("rush", "ada"), sid=ada.join.participant.sid))
        assert resumed.first.WhichOneof("message") == "reconnect"
        assert stack.enter_context(Session(node, token("rush", "ada"))).answers(), "a reload of the page"
        assert any(second_rush)


async def test_a_full_node_keeps_the_seat_of_a_person_who_reloads_the_page():
    with Node(("--capacity", "20m,100Mbps")) as node, contextlib.ExitStack() as stack:
        ada = stack.enter_context(Session(node, token("full", "ada")))
        # Clients whose resumes fail are admitted beyond the capacity, and use up the turns of the next joins.
        for number in range(20):
            stack.enter_context(Session(node, token("full", f"guest-{number}"), sid="PA_000000000000"))
            stack.enter_context(Session(node, token("full", f"guest-{number}")))
        left = node.log.read_text().count("participant left")
        ada.send(leave={"reason": 1})
        await until("ada has left", lambda: node.log.read_text().count("participant left") > left)
        with pytest.raises(InvalidStatus):
            for number in range(5):
                stack.enter_context(Session(node, token("full", f"late-{number}")))
        assert stack.enter_context(Session(node, token("full", "ada"))).answers()


@pytest.mark.gate
def test_a_full_node_has_a_new_room_for_people_who_are_in_a_meeting():
    with Node(("--capacity", "40m,100Mbps")) as node, contextlib.ExitStack() as stack:
        # As after a restart of all nodes, clients resume into rooms of which nothing is left, and then join again.
        for number in range(40):
            stack.enter_context(Session(node, token(f"lost-{number}", "ada"), sid="PA_000000000000"))
        people = [stack.enter_context(Session(node, token(f"lost-{number}", "ada"))) for number in range(40)]
        assert get(node, "/rtc/validate", token("new", "cleo"))[0] == 503

        for number, person in enumerate(people[:20]):
            move = {"room": f"lost-{number}", "identity": "ada", "destination_room": f"group-{number}"}
            admin = server_token(roomAdmin=True, room=move["room"], destinationRoom=move["destination_room"])
            status, body = post(node, "/twirp/livekit.RoomService/MoveParticipant", admin, move)
            assert status == 200, body
            moved = stack.enter_context(Session(node, person.receive("room_moved").room_moved.token))
            assert moved.join.room.name == move["destination_room"]
        assert metric(node, "starling_admission_refused_total") == 0


async def test_a_node_follows_a_change_of_its_cpu_limit():
    with CpuLimit(1) as cpu, Node(("--set", "logging.level=trace"), cpu.prefix) as node:
        await until("the node has read the first limit", lambda: "load measured" in node.tail())
        cpu.set(0.5)
        await until("the node knows the limit", lambda: "the CPU limit has changed millicores=500" in node.tail())


async def test_video_gives_way_to_sound_when_the_cpu_shrinks_and_returns(tmp_path):
    with CpuLimit(2) as cpu, Node(OVERBOOKED, cpu.prefix) as node:
        async with conversation(node.address) as talk:
            with LoadTest(tmp_path, f"ws://{node.address}", "--preset call --people 16 --allow-busy --duration 1h") as test:
                await measuring(test)
                await until("all video flows", lambda: metric(node, "starling_node_egress_mbps") >= 25)
                cpu.set(0.55 * metric(node, "starling_node_cpu_millicores") / 1000)
                await until("video gives way", lambda: metric(node, LEVEL) > 0 and metric(node, "starling_node_egress_mbps") <= 15, 30)
                assert get(node, "/rtc/validate", token("new", "cleo"))[0] == 503
                cpu.set(2)
                await until("video is back", lambda: metric(node, LEVEL) == 0 and metric(node, "starling_node_egress_mbps") >= 25, 90)
                assert (await talk.heard())["lost"] < 1
        result = test.result(passed=False)
        assert sessions(result) == [16, 0, 0, 0] and result["audio"]["loss_percent"] < 1
        sent = [point["sent_mbps"] for point in result["timeline"][5:]]
        assert min(sent) < max(sent) * 0.7, "publishers stop the layers that nobody gets"


async def test_rooms_leave_a_node_whose_cpu_shrinks(tmp_path):
    with CpuLimit(2) as cpu, Cluster(OVERBOOKED) as cluster:
        small = cluster.start("small", prefix=cpu.prefix)
        with LoadTest(tmp_path, f"ws://{small.address}", "--preset call --people 16 --duration 1h") as test:
            await measuring(test)
            large = cluster.start("large")
            cluster.await_all()
            cpu.set(0.55 * metric(small, "starling_node_cpu_millicores") / 1000)
            await until("rooms move", lambda: metric(small, "starling_node_overload_moves_total") >= 2, 40)
            cpu.set(2)
            assert sum(room["host"] == "large" for room in rooms(large).values()) >= 2
            await until("their media follow", lambda: metric(large, "starling_node_egress_mbps") >= 5, 30)
        result = test.result(passed=False)
        assert sessions(result) == [16, 0, 0, 0] and result["moved"] >= 4


async def test_cameras_pause_on_a_link_that_cannot_carry_their_lowest_layers(tmp_path):
    with link_of(100) as link, Node((*link.flags, *OVERBOOKED), link.prefix) as node:
        with LoadTest(tmp_path, f"ws://{node.address}", "--people 12 --rooms 1 --tiles 180 --duration 25s") as test:
            await measuring(test)
            link.set(4)
            await until("cameras pause", lambda: metric(node, LEVEL) >= 4)
            result = test.result(passed=False)
        assert metric(node, "starling_node_overloads_total", lacks="link") > 0
        losses = sorted(point["audio"]["loss_percent"] for point in result["timeline"][-15:])
        assert sessions(result) == [12, 0, 0, 0] and losses[len(losses) // 2] == 0


def test_frames_larger_than_the_send_buffer_arrive_without_repairs(tmp_path):
    with link_of(200) as link, Node((*link.flags, *OVERBOOKED), link.prefix) as node:
        shrink_buffers(node.pid, send_bytes=8_000)
        with LoadTest(tmp_path, f"ws://{node.address}", "--preset lecture --people 30 --duration 5s") as test:
            result = test.result()
        assert result["loss_percent"] == 0 and result["repaired_percent"] < 0.5


@pytest.mark.gate
def test_a_node_warns_if_the_kernel_limits_its_buffers():
    limit = min(int(Path(f"/proc/sys/net/core/{name}").read_text()) for name in ("rmem_max", "wmem_max"))
    unprivileged = ("setpriv", "--bounding-set=-net_admin")
    is_root = subprocess.run([*unprivileged, "true"], capture_output=True, check=False).returncode == 0
    with Node(prefix=unprivileged if is_root else ()) as node:
        pass
    assert ("sysctl -w net.core.rmem_max=16777216" in node.tail()) == (limit < 4 << 20)


@pytest.mark.gate
@pytest.mark.parametrize("may_raise", [True, False], ids=["may-raise", "may-not"])
def test_media_and_heartbeats_go_before_signalling(may_raise):
    if subprocess.run(["nice", "-n", "-7", "true"], capture_output=True, check=False).stderr:
        pytest.skip("needs root to raise priorities")
    with Cluster() as cluster:
        node = cluster.start("one", prefix=() if may_raise else ("setpriv", "--bounding-set", "-sys_nice", "prlimit", "--nice=0"))
        niceness = {}
        for thread, name in node.threads().items():
            with contextlib.suppress(ProcessLookupError):
                niceness[name] = os.getpriority(os.PRIO_PROCESS, thread)
    own = os.getpriority(os.PRIO_PROCESS, 0)
    first = own - 7 if may_raise else own
    assert [niceness[name] for name in ("media-0", "cluster", "tokio-rt-worker")] == [first, first, min(first + 7, 19)]
