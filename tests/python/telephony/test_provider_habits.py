"""Habits of providers that Asterisk cannot be given, shown by Kamailio or by a scripted gateway. `test_asterisk.py` has the others."""

import asyncio
import contextlib
from functools import partial

import pytest
from harness.certificates import write_certificate
from harness.cluster import operate
from harness.participant import until

from telephony.call_desk import desk_of
from telephony.exchanges import Kamailio
from telephony.scripted_gateway import G722, GATEWAY_IP, PCMA, ScriptedGateway, offered
from telephony.telephone_network import TelephoneNetwork


@contextlib.asynccontextmanager
async def gateway_and_desk(mki: bytes = b""):
    account = {"server": GATEWAY_IP, "register": False, "encryption": "require" if mki else "disable"}
    with TelephoneNetwork(3, account, exchanges=()) as network, ScriptedGateway(mki) as gateway:
        async with desk_of(network) as desk:
            yield gateway, desk


async def test_srtp_with_a_master_key_identifier_is_decrypted():
    async with gateway_and_desk(mki=b"\0\0\0\1") as (gateway, desk):
        await asyncio.to_thread(gateway.dial, desk.network.node.ip, gateway.describe())
        await desk.converse(gateway)
        assert desk.network.call()["media"] == "PCMA, SRTP"


async def test_end_packets_with_later_timestamps_repeat_no_key():
    async with gateway_and_desk() as (gateway, desk):
        await asyncio.to_thread(gateway.dial, desk.network.node.ip, gateway.describe())
        for gateway.end_drift in (1, 160, 800):
            await desk.converse(gateway)


@pytest.mark.parametrize("final_events", [None, 96, 101])
async def test_keys_arrive_as_101_after_a_183_that_numbers_them_96(final_events):
    async with gateway_and_desk() as (gateway, desk):
        call = desk.spawn(desk.dial("+49111"))
        invite = await asyncio.to_thread(gateway.expect, "INVITE")
        gateway.respond(invite, "183 Session Progress", gateway.describe(events=96))
        gateway.follow(invite)
        await desk.hears()
        gateway.respond(invite, "200 OK", gateway.describe(events=final_events) if final_events else "")
        await call
        await desk.converse(gateway)


async def test_announcement_in_a_183_with_sendonly_is_heard():
    async with gateway_and_desk() as (gateway, desk):
        call = desk.spawn(desk.dial("+49111"))
        invite = await asyncio.to_thread(gateway.expect, "INVITE")
        gateway.respond(invite, "183 Session Progress", gateway.describe(direction="sendonly"))
        gateway.follow(invite)
        await desk.hears()
        gateway.respond(invite, "200 OK", gateway.describe())
        await call
        await desk.converse(gateway)


async def test_reinvite_without_sdp_leads_from_g722_to_g711():
    async with gateway_and_desk() as (gateway, desk):
        await asyncio.to_thread(gateway.dial, desk.network.node.ip, gateway.describe(G722))
        await desk.converse(gateway)
        assert desk.network.call()["media"] == "G722"

        gateway.messages.clear()
        gateway.request("INVITE")
        offer = await asyncio.to_thread(gateway.expect, "SIP/2.0 200")
        assert offered(offer)[:4] == [G722, 111, 0, PCMA]
        gateway.request("ACK", gateway.describe(PCMA))
        await until("the call has G.711", lambda: desk.network.call()["media"] == "PCMA")
        await desk.converse(gateway)


async def test_route_with_an_ip_address_over_tls_carries_a_drain_and_a_bye(tmp_path, monkeypatch):
    certificate, _ = write_certificate(tmp_path, "carrier.test", addresses=())
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
    (tmp_path / "node").mkdir()
    own_certificate, own_key = write_certificate(tmp_path / "node")
    args = ("--set", f"tls.cert_file={own_certificate}", "--set", f"tls.key_file={own_key}")
    account = {"server": "carrier.test", "transport": "tls"}
    kamailio = partial(Kamailio, habits=("TLS",), folder=tmp_path)

    with TelephoneNetwork(3, account, args, ("--host-record=carrier.test,10.68.0.4",), (kamailio,), tls_port=5061) as network:
        registered, other, _ = network.registered_first()
        phone = network.phone()
        async with desk_of(network, other) as desk:
            await asyncio.to_thread(phone.dial, network.number)
            await desk.converse(phone)
            assert f"Record-Route: <sip:{network.provider}:5061;transport=tls" in phone.tail(1_000)
            await asyncio.to_thread(operate, other, f"nodes/{registered.name}/drain")
            await until("the call has moved", lambda: network.call()["node_id"] != registered.name, 30)
            await desk.converse(phone)
            await desk.hang_up(phone)
