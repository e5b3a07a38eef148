"""Calls by LiveKit's trunks and dispatch rules, with real phones and an agent."""

import asyncio
import json
from urllib.parse import quote

import pytest
from harness.certificates import write_certificate
from harness.cluster import admin, metric, operate, rooms
from harness.node import KEY, SECRET, token
from harness.participant import joined, until
from livekit import api, rtc
from livekit_api.test_agents import AGENTS, worker

from telephony.phones import PHONE_HZ
from telephony.telephone_network import CALLER, NUMBER, TelephoneNetwork
from telephony.test_dial_in import dial_in, talk


async def test_agent_answers_reads_keys_dials_out_and_transfers():
    command = (AGENTS / ".venv/bin/python", AGENTS / "receptionist.py", "start")
    with TelephoneNetwork(2) as network:
        # The agent's node stays, and the call's node dies.
        first, second = sorted(network.cluster.nodes.values(), key=lambda it: it.name == network.status()["registrations"][0]["node_id"])
        network.enter_context(worker(first, "desk", "receptionist", command))
        caller, colleague, expert = network.phone(), network.phone("+49111", hz=1_100), network.phone("+49222", hz=1_500)
        agent = {"agent_name": "receptionist", "metadata": json.dumps({"colleague": "+49111", "transfer": f"sip:+49222@{network.provider}"})}
        rule = {"rule": {"dispatch_rule_individual": {"room_prefix": "call"}}, "room_config": {"agents": [agent]}}
        rule = network.sip("CreateSIPDispatchRule", dispatch_rule=rule)
        caller.dial(network.number)
        caller.hears(PHONE_HZ)
        room = network.call()["room"]
        [person] = network.callers(room)
        assert room.startswith(f"call_{CALLER}_") and (person["identity"], person["name"]) == (f"sip_{CALLER}", f"Phone {CALLER}")
        names = "callStatus phoneNumber trunkPhoneNumber trunkID ruleID".split()
        assert [person["attributes"][f"sip.{name}"] for name in names] == ["active", CALLER, NUMBER, "carrier", rule["sip_dispatch_rule_id"]]
        # A room that fails over repeats its latest messages.
        if rooms(first)[room]["host"] != second.name:
            operate(first, f"rooms/{quote(room)}/move", to=second.name)
            caller.hears(PHONE_HZ)
        caller.press("*6")
        await until("the agent repeats the keys", lambda: caller.seen("CALL_DTMF_START") == ["*", "6"])
        second.kill()
        await until("the call has moved", lambda: network.call()["node_id"] == first.name)
        caller.hears(PHONE_HZ)
        caller.press("1")
        colleague.hears(PHONE_HZ)
        await until("keys still arrive", lambda: "1" in caller.seen("CALL_DTMF_START"))
        assert caller.seen("CALL_DTMF_START") == ["*", "6", "1"]
        caller.press("2")
        expert.hears(PHONE_HZ)
        await until("the caller has left", lambda: [it["identity"] for it in network.callers(room)] == ["colleague"])
        assert "the call was transferred" in [call["reason"] for call in network.status()["calls"]]


async def test_outgoing_calls_report_their_results():
    with TelephoneNetwork(2) as network:
        callee, absent = network.phone("+49111"), network.phone("+49222", answers=False)
        trunk = {"address": network.provider, "numbers": ["account"], "auth_username": "account", "auth_password": "provider-password"}
        trunk = network.sip("CreateSIPOutboundTrunk", trunk={**trunk, "attributes_to_headers": {"case": "X-Case"}})["sip_trunk_id"]
        async with (
            joined(f"ws://{network.node.address}", token("desk", "ada")) as ada,
            api.LiveKitAPI(f"http://{network.node.address}", KEY, SECRET) as livekit,
        ):
            await ada.publish_audio()
            reasons = {}
            ada.room.on("participant_disconnected", lambda who: reasons.update({who.identity: rtc.DisconnectReason.Name(who.disconnect_reason)}))

            def dial(number: str, **fields):
                fields |= {"sip_trunk_id": trunk, "sip_call_to": number, "room_name": "desk", "wait_until_answered": True}
                return livekit.sip.create_sip_participant(api.CreateSIPParticipantRequest(**fields))

            for number, status in {"+49486": "486", "+49404": "404", "+49503": "503", "+49222": "408"}.items():
                with pytest.raises(api.TwirpError) as failure:
                    await dial(number, ringing_timeout={"seconds": 4})
                assert failure.value.metadata["sip_status_code"] == status
            absent.ended()
            await until("all have left", lambda: len(reasons) == 4)
            assert list(reasons.values()) == ["USER_REJECTED", "USER_UNAVAILABLE", "SIP_TRUNK_FAILURE", "USER_UNAVAILABLE"]
            info = await dial("+49111", dtmf="11w#", participant_attributes={"case": "7\r\nX-Forged: 1"})
            await talk(ada, callee)
            assert callee.seen("CALL_DTMF_START") == ["1", "1", "#"] and "X-Case: 7  X-Forged: 1" in callee.tail(1_000)
            identity = info.participant_identity
            refused = network.sip(
                "TransferSIPParticipant", 412, room_name="desk", participant_identity=identity, transfer_to=f"sip:+49486@{network.provider}"
            )
            assert refused["meta"]["sip_status_code"] == "486"
            await livekit.room.move_participant(api.MoveParticipantRequest(room="desk", identity=identity, destination_room="expert"))
            await until("the callee publishes in the other room", lambda: any(it["tracks"] for it in network.callers("expert")))
            assert network.callers("expert")[0]["attributes"]["sip.callStatus"] == "active" and not network.callers("desk")


@pytest.mark.parametrize("transport", ["udp", "tcp", "tls"])
async def test_trunk_with_a_password_admits_only_who_knows_it(transport, tmp_path):
    certificate, key = write_certificate(tmp_path)
    tls = ("--set", f"tls.cert_file={certificate}", "--set", f"tls.key_file={key}")
    with TelephoneNetwork(args=tls, tls_port=5061) as network:
        trunk = {"numbers": ["100"], "auth_username": "pbx", "auth_password": "right", "media_encryption": "SIP_MEDIA_ENCRYPT_REQUIRE"}
        network.sip("CreateSIPInboundTrunk", trunk={**trunk, "headers_to_attributes": {"User-Agent": "device"}})
        network.sip("CreateSIPDispatchRule", dispatch_rule={"rule": {"dispatch_rule_direct": {"room_name": "desk"}}, "hide_phone_number": True})
        server = f"{network.node.ip};transport={transport}"

        def call(extra: str):
            phone = network.phone(server=server, extra=f";regint=0;auth_user=pbx;{extra}")
            phone.command("dial", f"sip:100@{server}")
            return phone

        assert "403" in call("auth_pass=wrong").ended() and "488" in call("auth_pass=right").ended()
        phone = call("auth_pass=right;mediaenc=srtp-mand")
        [caller] = await until("the call rings in its room", lambda: network.callers("desk"))
        assert (caller["name"], caller["attributes"]["sip.callStatus"]) == ("Phone 5678", "ringing") and "baresip" in caller["attributes"]["device"]
        async with joined(f"ws://{network.node.address}", token("desk", "ada")) as ada:
            await ada.publish_audio()
            await talk(ada, phone)
        network.ask("/twirp/livekit.RoomService/DeleteRoom", "desk")
        phone.ended()


async def test_rules_of_la_suite_meet_and_plugnmeet_lead_to_their_rooms():
    with TelephoneNetwork() as network:
        suite = {"rule": {"dispatch_rule_direct": {"room_name": "suite", "pin": "0123456789"}}, "name": "SIP_suite"}
        network.sip("CreateSIPDispatchRule", **suite)
        assert network.sip("CreateSIPDispatchRule", 409, **suite)["code"] == "already_exists"
        trunk = network.sip("CreateSIPInboundTrunk", trunk={"name": "pnm", "numbers": [NUMBER]})["sip_trunk_id"]
        plug = {"rule": {"dispatch_rule_direct": {"room_name": "plug", "pin": "654321"}}, "trunk_ids": [trunk], "hide_phone_number": True}
        network.sip("CreateSIPDispatchRule", dispatch_rule=plug)
        for room, pin in (("suite", "0123456789"), ("plug", "654321")):
            phone = network.phone(f"+49{pin}")
            async with joined(f"ws://{network.node.address}", token(room, "ada")) as ada:
                await ada.publish_audio()
                await asyncio.to_thread(dial_in, network, phone, pin)
                await talk(ada, phone)
                assert network.callers(room)[0]["identity"].startswith("sip_")


def test_calls_from_the_page_keep_to_their_prefixes_and_their_limit():
    with TelephoneNetwork(2, {"dial_calls_max": 1}) as network:
        network.phone("+49111")
        for number in ("+1900555", "+49111@elsewhere", "+49111;x=y", ""):
            network.ask("/meet/telephone/call", "maths", 400, number=number)
        network.ask("/meet/telephone/call", "maths", number="+49 (1) 11")
        assert "dial_calls_max" in network.ask("/meet/telephone/call", "maths", 429, number="+49111")["msg"]


@pytest.mark.parametrize("transport", ["udp", "tcp"])
async def test_provider_is_found_by_its_srv_records_although_its_first_server_is_down(transport):
    hosts = ("--host-record=down.test,10.68.0.3", "--host-record=up.test,10.68.0.2")
    records = [f"--srv-host=_sip._{transport}.carrier.test,{target}" for target in ("up.test,5060,30", "unknown.test,5060,10", "down.test,5999,20")]
    with TelephoneNetwork(account={"server": "carrier.test", "transport": transport}, dns=(*hosts, *records)) as network:
        guest = network.phone("+49111")
        network.ask("/meet/telephone/call", "maths", number="+49111")
        await until("the account is registered", lambda: [it["error"] for it in network.status()["registrations"]] == [None])
        dial_in(network, network.phone(hz=1_100), network.pin("maths"))
        guest.hears(1_100)


async def test_calls_count_in_the_advice_and_a_full_node_refuses_the_next():
    with TelephoneNetwork(args=("--set", "capacity=200m", "--set", "scaling.pools={main: {max: 9}}")) as network:

        def pool() -> dict:
            return admin(network.node, "scaling")["pools"][0]

        await until("the idle node is enough", lambda: pool()["needed"] == 1)
        # Callers at the prompt are in no room, so all of this load is that of calls.
        for number in range(40):
            phone = network.phone(f"+492{number}", codec="opus/48000/1")
            phone.command("dial", network.number)
            await until("the call has its answer", lambda phone=phone: phone.seen("CALL_ESTABLISHED") or phone.seen("CALL_CLOSED"))
            if phone.seen("CALL_CLOSED"):
                break
        assert number > 0 and "no CPU left" in str(network.status())
        await until("the calls are in the load", lambda: metric(network.node, "starling_node_telephone_calls") == number)
        await until("another node is needed", lambda: pool()["needed"] > 1)


def test_provider_with_srv_records_may_call_from_the_address_of_its_name():
    records = ("--host-record=carrier.test,10.68.0.3", "--host-record=up.test,10.68.0.2", "--srv-host=_sip._udp.carrier.test,up.test,5060")
    with TelephoneNetwork(account={"server": "carrier.test"}, dns=records) as network:
        network.phone(server=network.node.ip, extra=";regint=0").dial(f"sip:100@{network.node.ip}")
        assert network.call()["state"] == "pin"
