"""Asterisk as the registrar and PBX of three nodes, with one habit of providers in each story. Real phones are its extensions."""

import asyncio
import time
from functools import partial

import pytest
from harness.certificates import write_certificate
from harness.cluster import command, operate
from harness.participant import until
from harness.sdk_client import TONE_HZ

from telephony.call_desk import ROOM, desk_of
from telephony.exchanges import PASSWORD, Asterisk, find_asterisk
from telephony.telephone_network import CALLER, TelephoneNetwork
from telephony.test_dial_in import dial_in

pytestmark = pytest.mark.release(part="asterisk")


CALLEE = "+49111"
# The provider's namespace has the first address, and gets the second one on demand.
FIRST_IP = "10.68.0.4"
SECOND_IP = "10.68.0.104"


@pytest.fixture(autouse=True)
def has_asterisk():
    find_asterisk()


def pbx(**options):
    return partial(Asterisk, phones=(CALLER, CALLEE), **options)


def network_with(account: dict | None = None, **options) -> TelephoneNetwork:
    """`options` are those of `Asterisk`."""
    return TelephoneNetwork(3, account, exchanges=(pbx(**options),))


def errors(network) -> list[str | None]:
    return [it["error"] for it in network.status()["registrations"]]


async def call_both_ways(desk, phone) -> list[dict]:
    """An incoming and an outgoing call, as the status lists them."""
    await asyncio.to_thread(phone.dial, desk.network.number)
    await desk.converse(phone)
    incoming = desk.network.call()
    await desk.hang_up(phone)

    await desk.dial(CALLER)
    await desk.converse(phone)
    outgoing = desk.network.call()
    await desk.hang_up(phone)
    return [incoming, outgoing]


async def test_outgoing_calls_leave_from_the_registered_node_to_its_server():
    hosts = (f"--host-record=one.test,{FIRST_IP}", f"--host-record=two.test,{SECOND_IP}")
    records = [f"--srv-host=_sip._udp.carrier.test,{host},5060,10,50" for host in ("one.test", "two.test")]
    with TelephoneNetwork(3, {"server": "carrier.test"}, dns=(*hosts, *records), exchanges=(pbx(), pbx(ip=SECOND_IP))) as network:
        registered, *_ = network.registered_first()
        [server] = [it for it in network.exchanges if any(f"UDP:{registered.ip}:" in request for request in it.received("REGISTER"))]
        phone = network.phone(CALLEE, server=server.ip)
        trunk = {"address": "carrier.test", "numbers": ["account"], "auth_username": "account", "auth_password": PASSWORD}
        trunk = network.sip("CreateSIPOutboundTrunk", trunk=trunk)["sip_trunk_id"]
        async with desk_of(network) as desk:
            for trunk_id in ["carrier", trunk] * 6:
                await desk.dial(CALLEE, trunk_id)
                await desk.converse(phone)
                assert network.call()["node_id"] == registered.name
                await desk.hang_up(phone)


@pytest.mark.parametrize("rewrites", ["no", "yes"])
async def test_calls_return_after_a_crash_of_the_node_with_the_only_binding(rewrites, say):
    """A registrar that rewrites contacts to their source also rewrites those that a request removes."""
    with network_with(endpoint={"rewrite_contact": rewrites}) as network:
        registered, other, _ = network.registered_first()
        phone = network.phone()
        async with desk_of(network, other) as desk:
            await asyncio.to_thread(phone.dial, network.number)
            await desk.converse(phone)

            registered.kill()
            killed_at = time.monotonic()
            reported = set()

            def is_registered() -> bool:
                latest = errors(network)
                reported.update(latest)
                return latest == [None]

            await until("another node has registered", is_registered, 20)
            say(f"registered again after {time.monotonic() - killed_at:.1f} s")
            assert reported == {None}
            await desk.converse(phone)
            await desk.hang_up(phone)
            await call_both_ways(desk, phone)


async def test_binding_of_another_device_is_named_and_waited_for():
    with network_with() as network:
        for node in network.cluster.nodes.values():
            node.ask_to_stop()
        for node in network.cluster.nodes.values():
            node.stop()
        device = network.phone("account", extra=f";auth_pass={PASSWORD}")
        for number in range(3):
            network.start(number)
        network.cluster.await_all()
        network.await_account()
        [error] = errors(network)
        assert f"the password is right, but {network.phones_ip}:" in error

        device.stop()
        await until("the account is registered", lambda: errors(network) == [None], 25)
        async with desk_of(network) as desk:
            await call_both_ways(desk, network.phone())


@pytest.mark.parametrize(("encryption", "media", "profiles"), [("sdes", "PCMA, SRTP", ["SAVP"]), ("no", "PCMA", ["SAVP", "AVP"])])
async def test_allowed_encryption_offers_savp_and_then_plain_rtp(encryption, media, profiles):
    with network_with({"encryption": "allow"}, endpoint={"media_encryption": encryption}) as network:
        async with desk_of(network) as desk:
            calls = await call_both_ways(desk, network.phone())
        assert [call["media"] for call in calls] == [media, media]
        offers = [it for it in network.exchanges[0].received("INVITE") if "Authorization" in it]
        assert [offer.split(" RTP/")[1].split()[0] for offer in offers] == profiles
        assert ["a=crypto" in offer for offer in offers] == [profile == "SAVP" for profile in profiles]


async def test_srtp_with_a_tag_of_32_bits_is_accepted():
    with network_with({"encryption": "require"}, endpoint={"media_encryption": "sdes", "srtp_tag_32": "yes"}) as network:
        async with desk_of(network) as desk:
            calls = await call_both_ways(desk, network.phone())
        assert [call["media"] for call in calls] == ["PCMA, SRTP"] * 2
        assert "a=crypto:1 AES_CM_128_HMAC_SHA1_32" in network.exchanges[0].tail(5_000)


async def test_488_names_the_offer_and_the_allowed_media():
    with network_with(endpoint={"allow": "!all,gsm", "media_encryption": "sdes"}) as network:
        phone = network.phone()
        phone.command("dial", network.number)
        phone.ended()
        reason = (await until("the call is listed", lambda: network.status()["calls"]))[0]["reason"]
        assert all(part in reason for part in ("RTP/SAVP with GSM", "AES_CM_128_HMAC_SHA1_80", "PCMA without SRTP")), reason
        assert f'Warning: 305 starling "{reason}"' in network.exchanges[0].tail(5_000)

        async with desk_of(network) as desk:
            assert (await desk.dial(CALLER, status=400))["meta"]["sip_status_code"] == "488"
        assert "refuses the offer of G722, opus, PCMU, PCMA without SRTP" in network.call()["reason"]


async def test_rtp_from_another_of_the_providers_addresses_is_accepted():
    """Asterisk describes the address of its SIP port, and its RTP leaves from the machine's first address."""
    with network_with({"server": SECOND_IP, "addresses": [FIRST_IP]}, ip=SECOND_IP, endpoint={"media_address": SECOND_IP}) as network:
        async with desk_of(network) as desk:
            calls = await call_both_ways(desk, network.phone())
        assert [call["warning"] for call in calls] == ["", ""]


async def test_rtp_from_an_unlisted_address_is_dropped_and_reported():
    with network_with({"server": SECOND_IP}, ip=SECOND_IP, endpoint={"media_address": SECOND_IP}) as network:
        async with desk_of(network) as desk:
            await asyncio.to_thread(network.phone().dial, network.number)
            warning = await until("the call has a warning", lambda: network.call()["warning"])
            assert desk.heard_s == 0
        assert warning == f"RTP from {FIRST_IP} is dropped: add it to the trunk's addresses"
        assert warning in command(network.node, "status").stdout


async def test_call_follows_a_reinvite_to_direct_media_and_outlasts_its_node():
    with network_with(direct_media=True) as network:
        registered, other, _ = network.registered_first()
        # After the change of source, baresip's jitter buffer sometimes drops all packets as late.
        phone = network.phone(config="jitter_buffer_delay 0-0\n")
        async with desk_of(network, other) as desk:
            await asyncio.to_thread(phone.dial, network.number)
            await until("Asterisk has left the path", lambda: f"c=IN IP4 {registered.ip}" in phone.tail(1_000))
            await desk.converse(phone)
            registered.kill()
            await until("the call has moved", lambda: network.call()["node_id"] != registered.name)
            await desk.converse(phone)
            assert network.call()["warning"] == ""
            await desk.hang_up(phone)


async def test_response_goes_to_the_port_in_via_without_rport():
    with network_with(system={"disable_rport": "yes"}) as network:
        nodes = ", ".join(node.ip for node in network.cluster.nodes.values())
        network.spaces.rules(network.spaces.names[-2], f"ip daddr {{ {nodes} }} udp sport 5060 udp sport set 52174;", "output")
        async with desk_of(network) as desk:
            await call_both_ways(desk, network.phone())
        assert f"Via: SIP/2.0/UDP {FIRST_IP}:5060;branch" in network.exchanges[0].tail(5_000)


@pytest.mark.parametrize("mode", ["rfc4733", "inband"])
async def test_pin_is_read_from_events_and_tones(mode):
    with network_with(endpoint={"dtmf_mode": mode}) as network:
        phone = network.phone()
        dial_in(network, phone, network.pin("maths"))
        await until("the caller is in the meeting", lambda: network.callers("maths"))
        phone.command("hangup")
        await until("the caller has left", lambda: not network.callers("maths"))
        async with desk_of(network) as desk:
            await call_both_ways(desk, phone)


async def test_keys_arrive_by_info_and_leave_as_tones():
    with network_with(endpoint={"dtmf_mode": "info"}) as network:
        phone = network.phone()
        async with desk_of(network) as desk:
            await asyncio.to_thread(phone.dial, network.number)
            await asyncio.gather(desk.hears(), asyncio.to_thread(phone.hears, TONE_HZ))
            await asyncio.to_thread(phone.press, "1220#")
            await until("the room gets the keys", lambda: desk.keys == "1220#")
            await desk.room.local_participant.publish_dtmf(code=7, digit="7")
            await until("the phone hears the two tones of 7", lambda: phone.heard(852) and phone.heard(1_209))


@pytest.mark.parametrize(("silence_s", "ignored"), [(35, ["OPTI"]), (35, ["OPTI", "INFO"]), (66, ["OPTI"])], ids=["options", "all", "long"])
async def test_call_outlasts_silence_and_ignored_probes(silence_s, ignored):
    with network_with() as network:
        phone = network.phone()
        async with desk_of(network) as desk:
            await asyncio.to_thread(phone.dial, network.number)
            await desk.converse(phone)

            # The first four bytes of a datagram tell the method.
            starts = ", ".join(f"0x{start.encode().hex()}" for start in ignored)
            provider = network.spaces.names[-2]
            network.spaces.rules(provider, f"udp dport 5060 @th,64,32 {{ {starts} }} drop;")
            nodes = ", ".join(node.ip for node in network.cluster.nodes.values())
            network.spaces.rules(provider, f"ip daddr {{ {nodes} }} udp sport != 5060 drop;", "output")
            await asyncio.sleep(2)
            heard = desk.heard_s
            await asyncio.sleep(silence_s - 2)
            assert desk.heard_s == heard
            network.spaces.rules(provider, "", "output")

            # A probe begins after 30 s, and fails after another 32.
            await asyncio.sleep(66 - silence_s)
            await desk.converse(phone)
            assert not network.exchanges[0].received("OPTIONS") and bool(network.exchanges[0].received("INFO")) == ("INFO" not in ignored)
            await desk.hang_up(phone)


async def test_mistyped_password_is_sent_once_by_each_owner_of_the_account():
    with network_with({"password": "mistyped"}) as network:
        registered, other, _ = network.registered_first()

        def senders() -> list[str]:
            return [it.split("UDP:")[1].split(":")[0] for it in network.exchanges[0].received("REGISTER") if "Authorization" in it]

        await asyncio.sleep(10)
        assert "check username and password" in errors(network)[0]
        # The account goes to another node, and comes back.
        operate(other, f"nodes/{registered.name}/drain")
        await until("the account has moved", lambda: network.registered_first()[0] is not registered)
        operate(other, f"nodes/{registered.name}/undrain")
        await asyncio.sleep(10)
        assert "check username and password" in errors(network)[0]
        assert registered.ip in senders() and len(senders()) == len(set(senders())), senders()

        async with desk_of(network) as desk:
            assert (await desk.dial(CALLEE, status=403))["meta"]["sip_status_code"] == "401"
        assert sum("Authorization" in it for it in network.exchanges[0].received("INVITE")) == 1


def secure_network(folder, monkeypatch, client: str | None) -> TelephoneNetwork:
    """Asterisk's certificate has only its name, and its `Contact` has its address. It accepts the client certificate `known`."""
    files = {}
    for name in ("carrier.test", "known", "unknown"):
        (folder / name).mkdir()
        files[name] = write_certificate(folder / name, name, addresses=())
    certificate, key = files["carrier.test"]
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))

    tls = {"cert_file": certificate, "priv_key_file": key, "ca_list_file": files["known"][0], "require_client_cert": "yes", "verify_client": "yes"}
    account = {"server": "carrier.test", "transport": "tls", "encryption": "require"}
    if client:
        account |= {"cert_file": str(files[client][0]), "key_file": str(files[client][1])}
    exchange = pbx(tls=tls, endpoint={"media_encryption": "sdes", "rewrite_contact": "yes"})
    return TelephoneNetwork(3, account, dns=(f"--host-record=carrier.test,{FIRST_IP}",), exchanges=(exchange,))


async def test_client_certificate_serves_calls_and_a_drain(tmp_path, monkeypatch):
    with secure_network(tmp_path, monkeypatch, "known") as network:
        registered, other, _ = network.registered_first()
        assert errors(network) == [None]
        phone = network.phone()
        async with desk_of(network, other) as desk:
            await asyncio.to_thread(phone.dial, network.number)
            await desk.converse(phone)
            await asyncio.to_thread(operate, other, f"nodes/{registered.name}/drain")
            await until("the call has moved", lambda: network.call()["node_id"] != registered.name, 30)
            await desk.converse(phone)
            await desk.hang_up(phone)
            await until("another node has registered", lambda: errors(network) == [None])
            await call_both_ways(desk, phone)


@pytest.mark.parametrize("client", [None, "unknown"])
async def test_missing_or_refused_client_certificate_is_named(client, tmp_path, monkeypatch):
    with secure_network(tmp_path, monkeypatch, client) as network:
        [error] = errors(network)
        assert "cert_file" in error, error
        async with desk_of(network) as desk:
            refusal = await desk.dial(CALLEE, status=412)
        assert refusal["meta"]["sip_status_code"] == "503" and "cert_file" in refusal["msg"], refusal


async def test_wrong_short_pins_stop_a_number_for_longer_than_a_minute():
    with network_with() as network:
        network.sip("CreateSIPDispatchRule", dispatch_rule={"rule": {"dispatch_rule_direct": {"room_name": ROOM, "pin": "4711"}}})
        phone = network.phone()
        for call in range(5):
            phone.dial(network.number)
            for attempt in range(3):
                phone.press(f"10{call}{attempt}#")
                time.sleep(0.5)
            phone.ended()
            assert network.call()["reason"] == "the PIN was wrong three times"

        # The limit for each minute is over.
        await asyncio.sleep(61)
        dial_in(network, phone, "4711")
        phone.ended()
        assert "this number has had too many wrong PINs of 4 digits" in network.call()["reason"]

        dial_in(network, phone, network.pin("maths"))
        await until("a long PIN still works", lambda: network.callers("maths"))
        dial_in(network, network.phone(CALLEE), "4711")
        await until("another number gets in", lambda: network.callers(ROOM))
