"""Telephone calls continue as the same participant when their room moves, and when their node drains or dies."""

import asyncio
import signal
import time
from functools import partial

import pytest
from harness.cluster import admin, members, metric, operate, rooms
from harness.node import token
from harness.participant import joined, until
from harness.sdk_client import TONE_HZ
from recording.test_recording_faults import fill_up, has_replica, small_disk

from telephony.exchanges import Kamailio
from telephony.phones import Linphone
from telephony.telephone_network import NUMBER, TelephoneNetwork
from telephony.test_dial_in import dial_in, prompts, talk

PHONES = {"baresip": {}, "srtp": {"extra": ";mediaenc=srtp-mand"}, "tcp": {}, "linphone": {"kind": Linphone}}
CASES = [(fault, "baresip", room) for fault in ("drain", "kill", "power") for room in ("elsewhere", "same")]
CASES += [("move", "baresip", "same"), *((fault, phone, "elsewhere") for fault in ("drain", "kill") for phone in ("srtp", "tcp", "linphone"))]


def cause(fault: str, network, node, spare) -> None:
    if fault == "move":
        operate(node, "rooms/maths/move", to=spare.name)
    elif fault == "drain":
        assert node.stop(30) == 0
    else:
        if fault == "power":
            network.spaces.unplug(node.number, "public")
        node.kill()


@pytest.mark.gate("kill-srtp-elsewhere")
@pytest.mark.parametrize(("fault", "kind", "room"), CASES)
async def test_call_continues(fault, kind, room, say, tmp_path):
    with TelephoneNetwork(3, {"encryption": "allow", "transport": "tcp" if kind == "tcp" else "udp"}, prompts=prompts(tmp_path)) as network:
        phone = network.phone(**PHONES[kind])
        dial_in(network, phone, network.pin("maths"))
        await until("the caller has joined", lambda: network.callers("maths"), 30)
        node = network.cluster.nodes[network.call()["node_id"]]
        spare = next(other for other in network.cluster.nodes.values() if other is not node)
        host = node if room == "same" else spare
        if rooms(node)["maths"]["host"] != host.name:
            operate(node, "rooms/maths/move", to=host.name)
        async with joined(f"ws://{spare.address}", token("maths", "ada")) as ada:
            await ada.publish_audio()
            for _ in range(4):  # until the standby has Ada's connection
                await talk(ada, phone)
            [before] = network.callers("maths")
            counters = ada.audio[before["identity"]]

            def missing() -> tuple[float, float]:
                return time.monotonic() - phone.heard(TONE_HZ), (counters["frames"] - counters["audible"]) / 100

            first = missing()
            await asyncio.to_thread(cause, fault, network, node, spare)
            for _ in range(2):
                await talk(ada, phone)
            at_phone, in_room = (after - earlier for after, earlier in zip(missing(), first, strict=True))
            say(f"{fault}, {kind}, room {room}: the caller misses {at_phone:.2f} s, the room {in_room:.2f} s")
            [after] = network.callers("maths")
            assert (after["sid"], [it["sid"] for it in after["tracks"]]) == (before["sid"], [before["tracks"][0]["sid"]])
            assert (network.call()["node_id"] == node.name) == (fault == "move") and ("SRTP" in network.call()["media"]) == (kind == "srtp")
            phone.press("*6")
            await until("keys still work", lambda: network.callers("maths")[0]["tracks"][0]["muted"])
            await until("the account is registered", lambda: [it["error"] for it in network.status()["registrations"]] == [None])
            phone.command("terminate" if kind == "linphone" else "hangup")
            await until("the BYE reaches the successor", lambda: not network.callers("maths"))


async def test_drain_waits_for_a_phone_that_cannot_follow():
    with TelephoneNetwork(2) as network:
        phone = network.phone()
        dial_in(network, phone, network.pin("maths"))
        node, other = sorted(network.cluster.nodes.values(), key=lambda it: it.name != network.call()["node_id"])
        network.spaces.rules(network.spaces.names[-2], f"ip saddr {other.ip} drop;")
        async with joined(f"ws://{other.address}", token("maths", "ada")) as ada:
            await ada.publish_audio()
            node.ask_to_stop()
            await until("the reason is shown", lambda: "cannot move" in admin(other, "telephone")["calls"][0]["reason"])
            await talk(ada, phone)
            assert node.alive and "the drain waits for a telephone call" in node.tail()
            phone.command("hangup")
            await until("the node stops", lambda: not node.alive)


async def test_call_and_pin_outlast_the_crash_of_the_only_node():
    with TelephoneNetwork() as network:
        phone, pin = network.phone(), network.pin("maths")
        dial_in(network, phone, pin)
        await until("the caller publishes", lambda: any(it["tracks"] for it in network.callers("maths")))
        await asyncio.sleep(2)  # the call is written to the disk in the background
        network.node.kill()
        network.start(0)
        async with joined(f"ws://{network.node.address}", token("maths", "ada")) as ada:
            await ada.publish_audio()
            await talk(ada, phone)
        assert network.pin("maths") == pin
        network.node.stop()
        phone.ended()


@pytest.mark.parametrize("number", ["+49200", "+49403"], ids=["follows", "refuses"])
async def test_call_outlasts_a_pause_of_its_node(number):
    with TelephoneNetwork(3) as network:
        phone = network.phone(number)
        dial_in(network, phone, network.pin("maths"))
        node, *others = sorted(network.cluster.nodes.values(), key=lambda it: it.name != network.call()["node_id"])
        async with joined(f"ws://{others[0].address}", token("maths", "ada")) as ada:
            await ada.publish_audio()
            await talk(ada, phone)
            node.process.send_signal(signal.SIGSTOP)
            await until("another node tries", lambda: any(metric(it, "starling_telephone_takeovers_total") for it in others))
            node.process.send_signal(signal.SIGCONT)
            for _ in range(2):
                await talk(ada, phone)
            assert (network.call()["node_id"] == node.name) == (number == "+49403")
            if number == "+49403":
                for attempt in (1, 2):
                    operate(node, f"nodes/{node.name}/drain")
                    await until(f"drain {attempt} tries to move it", lambda: "403" in network.call()["reason"])
                    operate(node, f"nodes/{node.name}/undrain")
                    await until("the reason is gone", lambda: not network.call()["reason"])
                node.kill()
                phone.ended()
                await until("the caller has left", lambda: not network.callers("maths"), 5)


def is_answered(phone, number: str) -> bool:
    try:
        phone.dial(number)
    except AssertionError:
        return False
    return True


@pytest.mark.gate("short pause")
@pytest.mark.parametrize("fault", ["short pause", "long pause", "drain", "partition"])
async def test_registration_outlasts_a_fault_of_its_node(fault):
    with TelephoneNetwork(3, exchanges=(partial(Kamailio, habits=("ONE_BINDING",)),)) as network:
        first, second = network.phone(), network.phone("+49222")
        await until("a call is answered", lambda: is_answered(first, network.number), 15)
        node, *others = network.registered_first()
        await until("the node sends heartbeats", lambda: metric(node, "starling_node_telephone_calls"))
        await asyncio.sleep(4)  # the renewals that follow the joins of the nodes would hide a lost binding

        def is_registered_elsewhere() -> bool:
            return any(metric(it, "starling_telephone_registered") for it in others)

        if fault == "drain":
            operate(node, f"nodes/{node.name}/drain")
            await until("another node registers", is_registered_elsewhere)
            await until("the node has removed its binding", lambda: not metric(node, "starling_telephone_registered"))
        elif fault == "partition":
            network.spaces.rules(network.spaces.names[node.number], "".join(f"ip saddr {it.ip} drop;" for it in others))
            await until("another node registers", is_registered_elsewhere, 15)
            network.spaces.heal()
            await until("the other node gives way", lambda: not is_registered_elsewhere(), 15)
        else:
            node.process.send_signal(signal.SIGSTOP)
            if fault == "short pause":
                await asyncio.sleep(0.7)
            else:
                await until("another node registers", is_registered_elsewhere, 15)
            node.process.send_signal(signal.SIGCONT)
            await until("the other node gives way", lambda: not is_registered_elsewhere(), 15)

        # The regular renewal would come after a minute.
        await until("another call is answered", lambda: is_answered(second, network.number), 12)
        assert [it["error"] for it in network.status()["registrations"]] == [None]


async def test_call_is_taken_over_by_a_node_with_a_full_disk(tmp_path):
    with small_disk(tmp_path / "disk") as disk, TelephoneNetwork(2) as network:
        network.cluster.nodes["node1"].stop()
        await until("the other node has the account", lambda: [it["error"] for it in network.status()["registrations"]] == [None])
        phone, pin = network.phone(), network.pin("maths")
        dial_in(network, phone, pin)
        full = network.start(1, "--data-dir", str(disk))
        network.cluster.await_all()
        fill_up(disk)
        async with joined(f"ws://{full.address}", token("maths", "ada")) as ada:
            await ada.publish_audio()
            await talk(ada, phone)
            network.cluster.nodes["node0"].kill()
            await until("the call has moved", lambda: network.call()["node_id"] == full.name)
            await talk(ada, phone)
            await until("the account has moved", lambda: [it["error"] for it in network.status()["registrations"]] == [None])
            second = network.phone("+49222")
            await asyncio.to_thread(dial_in, network, second, pin)
            await talk(ada, second)


@pytest.mark.parametrize(("nodes", "cut", "reaches_provider"), [(3, "own", True), (3, "other", True), (3, "own", False), (2, "other", False)])
async def test_call_stays_with_its_meeting_while_a_node_is_cut_off_and_after_its_return(nodes, cut, reaches_provider, tmp_path):
    with TelephoneNetwork(nodes, prompts=prompts(tmp_path)) as network:
        phone, spaces = network.phone(), network.spaces
        dial_in(network, phone, network.pin("maths"))
        await until("the caller has joined", lambda: network.callers("maths"))
        alone, *others = sorted(network.cluster.nodes.values(), key=lambda it: (it.name == network.call()["node_id"]) != (cut == "own"))
        if rooms(alone)["maths"]["host"] == alone.name:
            operate(alone, "rooms/maths/move", to=others[0].name)
        async with joined(f"ws://{others[0].address}", token("maths", "ada")) as ada:
            await ada.publish_audio()
            await talk(ada, phone)
            [before] = network.callers("maths")
            spaces.part({alone.number})
            if reaches_provider:
                spaces.rules(spaces.names[alone.number], "".join(f"ip saddr {it.ip} drop;" for it in others))
                for name in spaces.names[-2:]:
                    spaces.rules(name, "")
            await until("it takes the others for dead", lambda: all(members(alone)[it.name]["state"] == "dead" for it in others))
            if nodes == 2:
                await until("its takeover has failed", lambda: admin(alone, "telephone")["calls"][0]["state"] == "hangup", 60)
            for _ in range(2):
                await talk(ada, phone)
            spaces.heal()
            await asyncio.to_thread(network.cluster.await_all, 60)
            for node in (alone, *others):
                await until("the call is listed", lambda node=node: admin(node, "telephone")["calls"][0]["state"] == "active")
                await talk(ada, phone)
            assert [it["sid"] for it in network.callers("maths")] == [before["sid"]]


async def test_standby_that_is_cut_off_neither_starts_the_room_nor_answers_calls():
    with TelephoneNetwork(3, {"addresses": ["10.68.0.0/24"]}) as network:
        nodes, spaces = network.cluster.nodes, network.spaces
        network.ask("/twirp/livekit.RoomService/CreateRoom", "maths", name="maths")
        room = await until("the room has a standby", lambda: (it := rooms(network.node)["maths"])["standby"] and it)
        async with joined(f"ws://{nodes[room['host']].address}", token("maths", "ada")):
            alone = nodes[room["standby"]]
            others = [it for it in nodes.values() if it is not alone]
            spaces.rules(spaces.names[alone.number], "".join(f"ip saddr {it.ip} drop;" for it in others))
            await until("it takes the others for dead", lambda: all(members(alone)[it.name]["state"] == "dead" for it in others), 20)

            phone = network.phone()
            assert not is_answered(phone, f"sip:{NUMBER}@{alone.ip}") and "503" in phone.ended()
            await until("a caller reaches the larger side", lambda: is_answered(phone, network.number), 12)
            assert (metric(alone, "starling_node_rooms"), has_replica(alone, "maths")) == (0, True)
