"""Invalid tokens and join requests are refused with status and reason before the WebSocket upgrade."""

import base64
import gzip
import hashlib
import json
import time

import pytest
from harness.cluster import request
from harness.node import SECRET, claims, sign, token
from harness.signal_client import Session, join_request
from livekit.protocol import rtc as proto

pytestmark = pytest.mark.gate

NOW = int(time.time())
# Without the optional `client_info`.
JOIN = f"?join_request={join_request(proto.JoinRequest(connection_settings={'auto_subscribe': True}))}"


def bearer(text: str) -> dict:
    return {"Authorization": f"Bearer {text}"}


UPGRADE = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": base64.b64encode(bytes(16)).decode()}


def unsigned() -> str:
    head = base64.urlsafe_b64encode(json.dumps({"alg": "none", "typ": "JWT"}).encode()).rstrip(b"=").decode()
    body = base64.urlsafe_b64encode(json.dumps(claims()).encode()).rstrip(b"=").decode()
    return f"{head}.{body}."


REFUSED = {
    "no token at all": ({}, 401, ""),
    "a header that is not Bearer": ({"Authorization": "Basic YTpi"}, 401, "invalid authorization header"),
    "a token that is no JWT": (bearer("nonsense"), 401, "invalid authorization token"),
    "three parts that are no JWT": (bearer("a.b.c"), 401, "invalid authorization token"),
    "a JWT whose body is no JSON": (bearer("eyJhbGciOiJIUzI1NiJ9.AAAA.AAAA"), 401, "invalid authorization token"),
    "a token of 100 kB": (bearer("a" * 40_000 + "." + "b" * 40_000 + "." + "c" * 20_000), (400, 401, 431), ""),
    "an unknown key": (bearer(sign(claims(iss="nobody"))), 401, "invalid API key"),
    "no key": (bearer(sign(claims(iss=None))), 401, ""),
    "another secret": (bearer(sign(claims(), secret="other")), 401, ""),
    "no signature": (bearer(unsigned()), 401, ""),
    "another algorithm, HS512": (bearer(sign(claims(), {"alg": "HS512", "typ": "JWT"}, digest=hashlib.sha512)), 401, ""),
    "an expired token": (bearer(sign(claims(exp=NOW - 600))), 401, ""),
    "no expiry": (bearer(sign(claims(exp=None))), 401, ""),
    "an expiry that is no number": (bearer(sign(claims(exp="soon"))), 401, ""),
    "a token for later": (bearer(sign(claims(nbf=NOW + 3_600))), 401, ""),
    "no grants": (bearer(sign(claims(video=None))), 401, "permissions denied"),
    "no roomJoin grant": (bearer(token("room", "ada", {"roomJoin": False})), 401, "permissions denied"),
    "no identity": (bearer(sign(claims(sub=None))), 400, ""),
    "an empty identity": (bearer(token("room", "")), 400, ""),
    "no room": (bearer(token("", "ada")), 400, ""),
    "a room name of 257 characters": (bearer(token("r" * 257, "ada")), 400, ""),
    "an identity of 257 characters": (bearer(token("room", "i" * 257)), 400, ""),
}


@pytest.mark.parametrize("row", REFUSED)
@pytest.mark.parametrize("path", ["/rtc/validate", "/rtc/v1/validate", "/rtc", "/rtc/v1"])
def test_an_invalid_token_is_refused_with_the_reason(node, path, row):
    headers, status, text = REFUSED[row]
    upgrade = {} if path.endswith("validate") else UPGRADE
    got, body, answered = request(node, "GET", path + (JOIN if "v1" in path else ""), {**headers, **upgrade})
    assert got in (status if isinstance(status, tuple) else (status,)), body
    assert body.startswith(text), body
    if got != 431:
        assert answered["content-type"].startswith("text/plain")
        assert body.strip(), "the response has a reason"


@pytest.mark.parametrize("leeway", [{"exp": -30}, {"nbf": 30}], ids=["just expired", "just not yet valid"])
def test_tokens_are_valid_with_30_seconds_of_clock_difference(node, leeway):
    now = int(time.time())  # not at collection time, which may be minutes ago
    times = {name: now + seconds for name, seconds in {"exp": 600, **leeway}.items()}
    assert request(node, "GET", "/rtc/validate", bearer(sign(claims(**times))))[0] == 200


def test_a_valid_token_is_accepted_in_header_and_query(node):
    good = token("room", "ada")
    for path, headers in ((f"/rtc/validate?access_token={good}", {}), ("/rtc/validate", bearer(good))):
        status, body, answered = request(node, "GET", path, headers)
        assert (status, body.strip()) == (200, "success")
        assert answered["access-control-allow-origin"] == "*"


def test_an_identity_in_the_jti_claim_is_accepted(node):
    assert request(node, "GET", "/rtc/validate", bearer(sign(claims(sub=None, jti="ada"))))[0] == 200


WRONG_JOINS = {
    "no join_request": ("", 400, "join_request is required"),
    "a join_request that is no base64": ("join_request=%21%21%21", 400, ""),
    "a join_request that is no protobuf": ("join_request=" + base64.urlsafe_b64encode(b"\xff" * 40).decode(), 400, ""),
    "an inner request that is no protobuf": ("join_request=" + join_request(b"\xff" * 40), 400, ""),
    "a broken gzip": ("join_request=" + join_request(b"no gzip", 1), 400, ""),
    "a gzip that grows beyond 1 MiB": ("join_request=" + join_request(gzip.compress(bytes(4 * 1024 * 1024)), 1), 400, ""),
}


@pytest.mark.parametrize("row", WRONG_JOINS)
def test_an_invalid_join_request_is_refused(node, row):
    query, status, text = WRONG_JOINS[row]
    got, body, _ = request(node, "GET", f"/rtc/v1?{query}", {**bearer(token("room", "ada")), **UPGRADE})
    assert got == status, body
    assert text in body


def test_invalid_attributes_are_refused(node):
    good = bearer(token("room", "ada", {"canUpdateOwnMetadata": True}))
    got, body, _ = request(node, "GET", "/rtc?attributes=%21", {**good, **UPGRADE})
    assert got == 400
    assert "attributes" in body


def test_a_request_without_an_upgrade_returns_404(node):
    for path in ("/rtc", f"/rtc/v1{JOIN}"):
        assert request(node, "GET", path, bearer(token("room", "ada")))[0] == 404


def test_the_health_check_supports_get_and_head(node):
    status, body, _ = request(node, "GET", "/")
    assert (status, body.strip()) == (200, "OK")
    status, body, _ = request(node, "HEAD", "/")
    assert (status, body) == (200, "")
    assert request(node, "GET", "/no/such/page")[0] == 404


def test_unknown_query_parameters_and_long_requests_are_accepted(node, room_name):
    with Session(node, token(room_name, "ada"), "/rtc?protocol=17&future=1&" + "x=" + "y" * 14_000) as session:
        assert session.join.participant.identity == "ada"


def test_the_join_response_has_the_fields_that_clients_need(node, room_name):
    with Session(node, token(room_name, "ada", name="Ada", metadata="about", attributes={"a": "b"})) as session:
        join = session.join
        me = join.participant
        assert me.sid.startswith("PA_")
        assert (me.identity, me.name, me.metadata, dict(me.attributes)) == ("ada", "Ada", "about", {"a": "b"})
        assert me.permission.can_subscribe and me.permission.can_publish and me.permission.can_publish_data
        assert join.room.name == room_name
        assert join.room.sid == "" or join.room.sid.startswith("RM_")
        assert join.server_info.version and join.server_info.protocol == 17
        assert join.ping_interval > 0 and join.ping_timeout > join.ping_interval
        assert join.subscriber_primary
    with Session(node, token(room_name, "bob"), f"/rtc/v1{JOIN}") as session:
        assert not session.join.subscriber_primary


def test_no_response_contains_the_api_secret(node):
    for path in ("/rtc/validate", "/debug/rooms", "/"):
        assert SECRET not in request(node, "GET", path, bearer("nonsense"))[1]
