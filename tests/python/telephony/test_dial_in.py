"""Real phones dial into meetings through a provider."""

import asyncio
import subprocess

import numpy as np
import pytest
from harness.cluster import command, operate, post
from harness.node import token
from harness.participant import joined, until
from harness.sdk_client import TONE_HZ
from integrations.bigbluebutton import FLAGS, Application, ask_room, fields
from meetings.speech import SENTENCE, MockEndpoint, speakers

from telephony.phones import PHONE_HZ, tone_seconds, write_tone
from telephony.telephone_network import CALLER, TelephoneNetwork

PROMPTS = "enter-pin wrong-pin waiting joined muted unmuted cannot-unmute hand-raised recording goodbye unavailable may-unmute".split()
PROMPT_HZ = {name: 1_000 + 200 * index for index, name in enumerate(PROMPTS)}


async def talk(person, phone) -> None:
    """Waits for a second of sound in each direction."""

    def audible() -> int:
        return sum(counters["audible"] for counters in person.audio.values())

    before = audible()
    await asyncio.to_thread(phone.hears, TONE_HZ)
    await until("the room hears the phone", lambda: audible() >= before + 100)


def dial_in(network, phone, pin: str) -> None:
    phone.dial(network.number)
    phone.press(f"{pin}#")


def prompts(folder) -> str:
    """A folder in which each prompt is a tone of its own."""
    for name, hz in PROMPT_HZ.items():
        write_tone(folder / f"{name}.wav", hz, 1, 44_100)
    return str(folder)


async def announced(phone, name: str) -> None:
    await until(f"the caller hears the prompt {name}", lambda: phone.heard(PROMPT_HZ[name]) > 0.5)


@pytest.mark.gate("PCMA")
@pytest.mark.parametrize("codec", ["PCMA", "PCMU", "G722/16000/1", "opus/48000/1"])
async def test_caller_enters_a_pin_and_talks_with_the_room(codec, tmp_path):
    with TelephoneNetwork(prompts=prompts(tmp_path), args=("--set", "logging.level=debug")) as network:
        phone, pin = network.phone(codec=codec), network.pin("maths")
        async with joined(f"ws://{network.node.address}", token("maths", "ada")) as ada:
            await ada.publish_audio()
            await asyncio.to_thread(dial_in, network, phone, pin)
            await talk(ada, phone)
            assert phone.heard(PHONE_HZ) < 0.1, "the caller does not hear itself"
            [caller] = network.callers("maths")
            assert caller["name"] == "••• 5678" and CALLER[3:] not in str(caller)
            status = command(network.node, "status").stdout
            assert "provider carrier on node0: registered" in status and codec[:4] in status, status
            phone.command("hangup")
            await until("the caller has left", lambda: not network.callers("maths"))
        assert network.call()["reason"] == "the other side has hung up"
        log = network.node.log.read_text()
        assert pin not in log and "provider-password" not in log


async def test_waiting_room_mute_hand_hold_and_removal_apply_to_a_caller(tmp_path):
    with TelephoneNetwork(prompts=prompts(tmp_path)) as network:
        network.ask("/meet/links", "board", entry="waiting")
        phone, host = network.phone(), token("board", "ada", {"roomAdmin": True})
        dial_in(network, phone, network.pin("board"))
        await announced(phone, "waiting")
        async with joined(f"ws://{network.node.address}", host) as ada:
            await ada.publish_audio()
            await asyncio.sleep(2)
            assert phone.heard(TONE_HZ) == 0 and not ada.audio
            ask_room(network.node, host, "entry/admit")
            await announced(phone, "joined")
            await talk(ada, phone)
            [identity] = ada.audio

            async def is_silent() -> bool:
                await asyncio.sleep(1)
                before = ada.audio[identity]["audible"]
                await asyncio.sleep(1)
                return ada.audio[identity]["audible"] == before

            phone.press("*6")
            await announced(phone, "muted")
            assert network.callers("board")[0]["tracks"][0]["muted"] and await is_silent()
            ask_room(network.node, host, "microphones/rule", may_unmute=False)
            phone.press("*6")
            await announced(phone, "cannot-unmute")
            phone.press("*9")
            await announced(phone, "hand-raised")
            assert int(network.callers("board")[0]["attributes"]["starling.hand"]) > 0
            ask_room(network.node, host, "microphones/rule", may_unmute=True)
            await announced(phone, "may-unmute")
            assert await is_silent()
            phone.press("*6")
            await announced(phone, "unmuted")
            await talk(ada, phone)
            phone.command("hold")
            assert await is_silent()
            phone.command("resume")
            assert not await is_silent()  # baresip no longer records after a hold
            network.ask("/twirp/livekit.RoomService/RemoveParticipant", "board", identity=identity)
            phone.ended()
            assert "PARTICIPANT_REMOVED" in network.call()["reason"] and not network.callers("board")


async def test_withdrawn_pin_is_wrong_and_the_third_wrong_one_ends_the_call(tmp_path):
    with TelephoneNetwork(prompts=prompts(tmp_path)) as network:
        phone, pin = network.phone(), network.pin("maths")
        network.ask("/meet/links/withdraw", "maths")
        assert network.pin("maths") != pin
        dial_in(network, phone, pin)
        await announced(phone, "wrong-pin")
        await announced(phone, "enter-pin")
        phone.press("1#2#")
        await announced(phone, "goodbye")
        phone.ended()
        assert network.call()["reason"] == "the PIN was wrong three times"


async def test_caller_joins_a_meeting_of_bigbluebuttons_api():
    with TelephoneNetwork(args=FLAGS) as network, Application(network.cluster) as moodle:
        number, pin = fields(moodle.call("create", meetingID="class", name="Class"), "dialNumber", "voiceBridge")
        assert number == "+49 30 123456"
        assert moodle.refusal("create", meetingID="other", voiceBridge=pin) == "nonUniqueVoiceBridge"
        assert len(moodle.call("create", meetingID="canvas", voiceBridge=f"{42:020}").findtext("voiceBridge")) == 10
        phone = network.phone()
        dial_in(network, phone, pin)
        await until("the caller is listed", lambda: moodle.call("getMeetingInfo", meetingID="class").findtext(".//fullName") == "••• 5678")
        moodle.call("end", meetingID="class")
        phone.ended()


def test_wrong_password_and_unknown_sender_are_named_in_the_status():
    with TelephoneNetwork(account={"password": "wrong"}) as network:
        phone = network.phone(server=network.node.ip, extra=";regint=0")
        phone.command("dial", f"sip:100@{network.node.ip}")
        assert "403" in phone.ended()
        status = command(network.node, "status").stdout
        assert "check username and password" in status and f"403 to {network.phones_ip}" in status, status
        assert network.status()["calls"] == []


async def test_caller_is_told_of_a_recording_and_is_in_it_across_a_takeover(tmp_path_factory):
    with TelephoneNetwork(2, prompts=prompts(tmp_path_factory.mktemp("prompts"))) as network:
        phone = network.phone()
        dial_in(network, phone, network.pin("maths"))
        await announced(phone, "joined")
        node, other = sorted(network.cluster.nodes.values(), key=lambda it: it.name != network.call()["node_id"])
        egress = "/twirp/livekit.Egress/"
        recording = network.ask(f"{egress}StartRoomCompositeEgress", room_name="maths", audio_only=True, file_outputs=[{"file_type": "OGG"}])
        await announced(phone, "recording")
        await asyncio.sleep(3)
        operate(other, f"nodes/{node.name}/drain")
        await until("the call has moved", lambda: network.call()["node_id"] == other.name)
        await asyncio.sleep(4)
        network.ask(f"{egress}StopEgress", egress_id=recording["egress_id"])
        assert phone.heard(PROMPT_HZ["recording"]) < 1.2, "the successor does not repeat the prompt"
        await until("it is composed", lambda: network.ask(f"{egress}ListEgress")["items"][0]["status"] == "EGRESS_COMPLETE", 60)
        file = max(network.folder.glob("**/*.ogg"), key=lambda it: it.stat().st_size)
        sound = subprocess.run(["ffmpeg", "-v", "error", "-i", file, "-ar", "8000", "-ac", "1", "-f", "s16le", "-"], capture_output=True, check=True)
        samples = np.frombuffer(sound.stdout, np.int16).astype(float)
        assert 6 < tone_seconds(samples, 8_000, PHONE_HZ) > len(samples) / 8_000 - 1.5


async def test_first_browser_after_an_early_caller_is_the_host_and_needs_a_login_to_call():
    with TelephoneNetwork(args=("--set", "meetings.access=open")) as network:
        dial_in(network, network.phone(), network.pin("maths"))
        await until("the caller publishes", lambda: any(it["tracks"] for it in network.callers("maths")))
        host = network.ask("/meet/join", "maths", name="Ada")
        assert host["role"] == "host"
        assert post(network.node, "/meet/telephone/call", host["token"], {"room": "maths", "number": CALLER})[0] == 401


async def test_caller_with_a_withheld_number_has_captions(tmp_path):
    subprocess.run(["ffmpeg", "-v", "error", "-stream_loop", "30", "-i", SENTENCE, "-ar", "8000", "-ac", "1", tmp_path / "speech.wav"], check=True)
    with TelephoneNetwork() as network, MockEndpoint("Good morning.", ip="10.68.0.254") as endpoint:
        network.node.stop()
        node = network.start(0, *endpoint.flags())
        await until("the account is registered", lambda: network.status()["registrations"])
        dial_in(network, network.phone("+49310000", wav=tmp_path / "speech.wav"), network.pin("maths"))
        async with speakers(node, "maths", "ada") as (ada,):
            ada.request(node, "read", reads=True)
            await until("a caption arrives", lambda: ada.captions, 40)
        [caller] = network.callers("maths")
        assert (ada.captions[0]["identity"], ada.captions[0]["text"]) == (caller["identity"], "Good morning.")
        assert "0000" not in caller["name"] + str(caller["attributes"]) + network.call()["number"]


@pytest.mark.parametrize("codec", ["PCMU", "PCMA"])
async def test_caller_hears_a_track_in_g711(codec, tmp_path):
    with TelephoneNetwork(
        prompts=prompts(tmp_path), args=("--set", f"room.enabled_codecs=[{{mime: audio/{codec}}}, {{mime: audio/opus}}]")
    ) as network:
        phone = network.phone()
        dial_in(network, phone, network.pin("maths"))
        async with joined(f"ws://{network.node.address}", token("maths", "ada")) as ada:
            await ada.publish_audio(audio_encoding={"max_bitrate": 64_000})
            await talk(ada, phone)
            [track] = network.ask("/twirp/livekit.RoomService/GetParticipant", "maths", identity="ada")["tracks"]
            assert track["mime_type"] == f"audio/{codec}"
