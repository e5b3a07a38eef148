"""Meetings without an application: links over the death and restart of nodes, and logins at an OpenID Connect provider."""

import json
from urllib.parse import urlsplit

import pytest
import requests
from access.openid_provider import OpenIdProvider
from cryptography.hazmat.primitives.asymmetric import rsa
from harness.cluster import Cluster, cluster_of, command, until
from harness.node import ExternalNode, Node
from harness.signal_client import Session

LINKS = ("--set", "meetings.access=link")


def new_link(node, room: str, *arguments: str) -> str:
    """Path of a new link."""
    made = command(node, "meeting", "link", room, *arguments)
    assert made.returncode == 0, made.stderr
    return urlsplit(made.stdout.strip()).path


def join(node, path: str, session=requests) -> tuple[int, dict]:
    """Exchanges the link for a token."""
    _, _, room, link = path.split("/")
    response = session.post(f"http://{node.address}/meet/join", json={"room": requests.utils.unquote(room), "name": "Eve", "link": link}, timeout=10)
    return response.status_code, response.json()


@pytest.mark.gate
def test_guest_joins_with_the_token_of_a_link(room_name):
    with Node(LINKS) as node:
        status, answer = join(node, new_link(node, room_name, "--role", "host", "--expires", "1h"))
        assert (status, answer["role"], answer["url"]) == (200, "host", f"ws://{node.address}")
        with Session(ExternalNode(answer["url"]), answer["token"]) as session:
            assert session.answers()
        refused = command(node, "meeting", "link", room_name, "--expires", "400d")
        assert refused.returncode == 1 and "366 days" in refused.stderr, refused


@pytest.mark.gate
def test_withdrawal_covers_the_name_as_it_was_typed():
    with Node(LINKS) as node:
        links = [new_link(node, "Board Room", *flags) for flags in ((), ("--exact",))]
        assert command(node, "meeting", "withdraw", "Board Room").returncode == 0
        assert [join(node, link)[0] for link in links] == [410, 410]


@pytest.mark.gate
def test_withdrawn_links_are_refused_after_the_death_and_restart_of_all_nodes():
    with cluster_of("one", "two", args=LINKS) as cluster:
        one, two = cluster.nodes.values()
        assert len({new_link(one, "many") for _ in range(32)}) == 32, "links of one second differ"
        single, other, kept = (new_link(one, room) for room in ("Weekly board", "weekly board", "daily"))
        assert [join(two, path)[0] for path in (single, other, kept)] == [200] * 3, "each node accepts each link"
        assert command(one, "meeting", "withdraw", "weekly board", f"https://meet.example.org{single}").returncode == 0
        assert join(two, single) == (410, {"code": "link_withdrawn", "msg": "this link was withdrawn"})
        assert join(two, other)[0] == 200
        one.kill()
        assert join(two, single)[0] == 410
        until("the room's other links are withdrawn too", lambda: command(two, "meeting", "withdraw", "weekly board").returncode == 0)
        two.kill()
        for name in ("one", "two"):
            cluster.start(name)
        cluster.await_all()
        # The node that was dead meanwhile learns the rest from the other one.
        for node in cluster.nodes.values():
            assert [join(node, path)[0] for path in (single, other, kept)] == [410, 410, 200]


@pytest.fixture
def provider():
    provider = OpenIdProvider()
    yield provider
    provider.close()


def user_of(node, session: requests.Session) -> str | None:
    return session.get(f"http://{node.address}/meet/session", timeout=10).json()["user"]


@pytest.mark.gate
def test_user_logs_in_at_an_openid_provider_and_every_node_accepts_it(provider, room_name):
    with Cluster(("--set", "meetings.access=login", *provider.settings(domains="[example.org]", groups="[staff, board]"))) as cluster:
        one, two = cluster.start("one"), cluster.start("two")
        browser = requests.Session()
        assert join(one, f"/m/{room_name}/x", browser)[1]["code"] == "login_required"
        arrived = browser.get(f"http://{one.address}/meet/login", params={"to": f"/m/{room_name}"}, timeout=10)
        assert urlsplit(arrived.url).path == f"/m/{room_name}", arrived.url
        assert [user_of(node, browser) for node in (one, two)] == ["Ada Lovelace"] * 2
        assert join(two, f"/m/{room_name}/x", browser)[1]["role"] == "host"
        cookies = [cookie for response in arrived.history for cookie in response.headers.get("Set-Cookie", "").split(", ") if "=" in cookie]
        assert all("HttpOnly; SameSite=Lax" in cookie for cookie in cookies), cookies

        other_key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
        refusals = [
            ({"email": "eve@example.com"}, None, "refused"),
            ({"email_verified": False}, None, "refused"),
            ({"groups": ["guests"]}, None, "refused"),
            ({"nonce": "of another login"}, None, "failed"),
            ({"aud": "another-client"}, None, "failed"),
            ({"iss": "https://login.example.com"}, None, "failed"),
            ({"exp": 1_700_000_000}, None, "failed"),
            ({}, other_key, "failed"),
        ]
        good = provider.claims
        for changed, key, result in refusals:
            provider.claims, provider.signing_key = {**good, **changed}, key or provider.key
            browser = requests.Session()
            arrived = browser.get(f"http://{one.address}/meet/login", timeout=10)
            assert (urlsplit(arrived.url).query, user_of(one, browser)) == (f"login={result}", None), changed
        provider.claims, provider.signing_key = good, provider.key
        # Another browser cannot complete a login.
        begun = requests.get(f"http://{one.address}/meet/login", allow_redirects=False, timeout=10).headers["Location"]
        callback = requests.get(begun, allow_redirects=False, timeout=10).headers["Location"]
        assert requests.get(callback, timeout=10).url.endswith("/meet?login=failed")


def test_unreachable_provider_leads_back_to_the_page(provider):
    with Node(("--set", "meetings.access=login", *provider.settings())) as node:
        provider.close()
        assert requests.get(f"http://{node.address}/meet/login", timeout=20).url.endswith("/meet?login=failed")
        assert json.loads(requests.get(f"http://{node.address}/meet/session", timeout=10).text)["openid"] is True
