"""Logins at providers with the habits of Google, Okta, Entra ID, AD FS, authentik and Authelia, and the causes of failures in the log."""

from contextlib import contextmanager
from urllib.parse import urlsplit

import pytest
import requests
from cryptography.hazmat.primitives.asymmetric import rsa
from harness.cluster import until
from harness.node import Node

from access.openid_provider import ACCESS_TOKEN, SECRET, OpenIdProvider

pytestmark = pytest.mark.gate

ADA = {"sub": "u-1", "name": "Ada Lovelace", "email": "ada@example.org", "email_verified": True, "groups": ["staff"]}
RULES = {"domains": "[example.org]", "groups": "[staff]"}


@pytest.fixture
def provider():
    provider = OpenIdProvider()
    yield provider
    provider.close()


@contextmanager
def node_of(provider: OpenIdProvider, **settings: str):
    """A node that uses the provider. Its log never has a secret or a token."""
    with Node(("--set", "meetings.access=login", *provider.settings(**settings))) as node:
        yield node
        # The banner of development mode has a token of its own.
        log = "\n".join(line for line in node.log.read_text().splitlines() if not line.startswith("  "))
        assert not [secret for secret in (SECRET, ACCESS_TOKEN, "eyJ", "Basic c3Rhcmxpbmc") if secret in log], log


def log_in(node: Node) -> str:
    """The name of the user after a login in a new browser, or `login=failed` or `login=refused`."""
    browser = requests.Session()
    arrived = browser.get(f"http://{node.address}/meet/login", timeout=30)
    return browser.get(f"http://{node.address}/meet/session", timeout=10).json()["user"] or urlsplit(arrived.url).query


def expect(node: Node, result: str, cause: str) -> None:
    before = len(node.log.read_text())
    assert log_in(node) == result, (cause, node.tail(5))
    until(f"the log has {cause!r}", lambda: cause in node.log.read_text()[before:])


def test_basic_credentials_have_no_client_id_beside_them(provider):
    provider.refuses_second_id = True
    with node_of(provider) as node:
        assert (log_in(node), provider.methods_used) == ("Ada Lovelace", ["client_secret_basic"])


def test_basic_credentials_keep_unreserved_characters(provider):
    provider.client, provider.secret, provider.decodes_basic = "12-ab.apps.example.org", "GOCSPX-a_b.c~d", False
    with node_of(provider) as node:
        assert (log_in(node), provider.methods_used) == ("Ada Lovelace", ["client_secret_basic"])


@pytest.mark.parametrize(
    ("offered", "used"),
    [(["basic", "post"], ["basic", "post", "post"]), (["post"], ["post", "post"])],
)
def test_client_that_is_registered_for_post_logs_in(provider, offered, used):
    provider.method = "client_secret_post"
    provider.metadata = {"token_endpoint_auth_methods_supported": [f"client_secret_{method}" for method in offered]}
    with node_of(provider) as node:
        assert [log_in(node), log_in(node)] == ["Ada Lovelace"] * 2
        assert provider.methods_used == [f"client_secret_{method}" for method in used]


def test_public_client_sends_only_its_id(provider):
    provider.secret, provider.method = "", "none"
    with node_of(provider, client_secret='""') as node:
        assert (log_in(node), provider.methods_used) == ("Ada Lovelace", ["none"])


def test_user_info_counts_only_for_the_user_of_the_id_token(provider):
    provider.claims = {"sub": "u-1"}
    signed = provider.sign(ADA)
    provider.signing_key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
    forged, provider.signing_key = provider.sign(ADA), provider.key
    with node_of(provider, **RULES) as node:
        for user_info in (ADA, signed):
            provider.user_info = user_info
            assert log_in(node) == "Ada Lovelace", node.tail(5)
        for user_info, cause in [
            ({**ADA, "sub": "u-2"}, "UserInfo response is invalid: its claim sub is"),
            (provider.sign({**ADA, "sub": "u-2"}), "UserInfo response is invalid: its claim sub is"),
            (provider.sign({**ADA, "aud": "another-client"}), "another-client"),
            (provider.sign({**ADA, "iss": "https://login.example.com"}), "login.example.com"),
            (forged, "its signature cannot be verified"),
            (None, "/user answered 401"),
        ]:
            provider.user_info = user_info
            expect(node, "login=failed", cause)


def test_id_token_suffices_if_user_info_fails_or_a_key_is_unknown(provider):
    provider.other_keys = [{"kid": 7}]
    provider.claims = {**ADA, "name": None, "preferred_username": "Ada Lovelace"}
    with node_of(provider, **RULES) as node:
        expect(node, "Ada Lovelace", "login continues without UserInfo")


def test_trust_email_admits_unverified_addresses_of_the_domains(provider):
    provider.claims = {**ADA, "email_verified": False}
    with node_of(provider, **RULES, trust_email="true") as node:
        assert log_in(node) == "Ada Lovelace"
        provider.claims["email"] = "eve@example.com"
        assert log_in(node) == "login=refused"


def test_entra_address_needs_an_organisation_and_a_verified_domain(provider):
    member = {"sub": "u-1", "name": "Ada Lovelace", "email": "ada@example.org", "tid": "0b1c2d3e-0000-4000-8000-123456789abc"}
    with node_of(provider, domains="[example.org]") as node:
        provider.claims = {**member, "xms_edov": True}
        assert log_in(node) == "Ada Lovelace"
        provider.claims = member
        expect(node, "login=refused", "no claim xms_edov")
        provider.claims = {**member, "xms_edov": False}
        expect(node, "login=refused", "xms_edov is false")
        provider.claims = {**member, "tid": "9188040d-6c67-4c5b-b112-36a304b66dad"}
        expect(node, "login=refused", "personal Microsoft account")
        provider.metadata = {"issuer": f"{provider.url}/{{tenantid}}/v2.0"}
        expect(node, "login=failed", "with the id of your tenant")


def test_log_has_the_cause_of_each_refusal(provider):
    with node_of(provider, **RULES) as node:
        provider.user_info = {"sub": "u-1"}
        for changed, result, cause in [
            ({"email_verified": False}, "refused", "email_verified is false; set meetings.openid.trust_email"),
            ({"email_verified": None}, "refused", "no claim email_verified"),
            ({"email": None}, "refused", "no claim email"),
            ({"email": "eve@example.com"}, "refused", "example.com"),
            ({"groups": None}, "refused", "no claim groups"),
            ({"groups": ["/staff"]}, "refused", "/staff"),
            ({"groups": None, "_claim_names": {"groups": "src1"}}, "refused", "too many groups"),
            ({"iss": "https://login.example.com"}, "failed", "login.example.com"),
            ({"azp": "another-client"}, "failed", "its claim azp is"),
            ({"aud": None}, "failed", "its claim aud is null"),
            ({"exp": None}, "failed", "its claim exp is no date"),
            ({"exp": 1_700_000_000}, "failed", "by this machine's clock"),
        ]:
            provider.claims = {**ADA, **changed}
            expect(node, f"login={result}", cause)
        # Okta sends the address in the ID token, and its verification only from UserInfo.
        provider.claims, provider.user_info = {**ADA, "email_verified": None}, {**ADA, "email_verified": False}
        expect(node, "login=refused", "email_verified is false")
        provider.secret = "renewed"
        expect(node, "login=failed", "invalid_client")
        provider.close()
        expect(node, "login=failed", "Connection refused")


def test_login_ends_when_the_rules_change(provider: OpenIdProvider) -> None:
    browser = requests.Session()
    with node_of(provider, groups="[staff, board]") as node:
        browser.get(f"http://{node.address}/meet/login", timeout=30)

    for groups, user in (("[board, staff]", "Ada Lovelace"), ("[board]", None)):
        with node_of(provider, groups=groups) as node:
            assert browser.get(f"http://{node.address}/meet/session", timeout=10).json()["user"] == user


def test_earlier_tab_does_not_end_the_login_of_a_later_one(provider):
    with node_of(provider) as node:
        browser = requests.Session()
        tabs = [browser.get(f"http://{node.address}/meet/login", allow_redirects=False, timeout=10).headers["Location"] for _ in range(2)]
        assert [urlsplit(browser.get(tab, timeout=30).url).query for tab in tabs] == ["login=failed", ""]
