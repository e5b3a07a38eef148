"""External account binding, and the time of renewals: by ARI, and by the validity."""

import json
import subprocess
import time
from pathlib import Path

import pytest
from harness.cluster import Cluster, metric, until
from harness.node import BINARY
from harness.released import releases_with

from networking.acme_server import EAB_KEY, EAB_KEY_ID, AcmeServer
from networking.test_acme import FIRST, SECOND, served, start, tls_flags

DAY_S = 86400
ORDER_S = 60
NEW, REPLACEMENT = (False, 201), (True, 201)
KEY_ID = ("--set", f"tls.eab_key_id={EAB_KEY_ID}")


@pytest.fixture
def server(tmp_path, monkeypatch, request):
    """An ACME server behind its proxy, with certificates for 90 days unless the test has other settings."""
    server = AcmeServer(tmp_path, **{"address": SECOND, "valid_s": 90 * DAY_S, "has_proxy": True, **getattr(request, "param", {})})
    monkeypatch.setenv("SSL_CERT_FILE", str(server.certificate))
    yield server
    server.stop()


@pytest.fixture
def cluster():
    with Cluster() as cluster:
        yield cluster


def logged(node, text: str) -> str:
    return until(f"the log has '{text}'", lambda: next((line for line in node.log.read_text().splitlines() if text in line), None), ORDER_S)


def certificate_of(node, other_than: str | None = None, seconds: float = ORDER_S) -> str:
    return until("the node has a new certificate", lambda: (found := served(node)) != other_than and found, seconds)


def restart(cluster: Cluster, name: str, address: str, *args: str, binary=BINARY):
    cluster.nodes[name].stop()
    return cluster.start(name, "--bind", address, *args, binary=binary)


def account_file(cluster: Cluster, name: str) -> Path:
    return Path(cluster.directory.name) / name / "tls/account.json"


@pytest.mark.gate
@pytest.mark.parametrize("server", [{"requires_eab": True}], indirect=True)
def test_nodes_share_a_bound_account_and_replace_a_revoked_certificate(server, cluster, monkeypatch):
    server.proxy.single_use_keys = True
    monkeypatch.setenv("STARLING_TLS_EAB_KEY_ID", EAB_KEY_ID)
    monkeypatch.setenv("STARLING_TLS_EAB_HMAC_KEY", EAB_KEY)
    one, two = start(cluster, server)
    revoked = certificate_of(two)
    logged(two, "suggests a renewal window")
    secrets = [EAB_KEY, json.loads(account_file(cluster, "one").read_text())["credentials"]["key_pkcs8"]]
    assert not any(secret in node.log.read_text() for secret in secrets for node in (one, two))
    one.stop()
    server.revoke(revoked)
    two = restart(cluster, "two", SECOND, "--set", "tls.email=new@example.org")
    certificate_of(two, other_than=revoked)
    assert (server.proxy.accounts, server.proxy.orders) == (1, [NEW, REPLACEMENT])
    assert json.loads(account_file(cluster, "two").read_text())["email"] == "new@example.org"
    assert account_file(cluster, "two").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("server", [{"requires_eab": True}], indirect=True)
def test_missing_or_wrong_key_is_named_and_a_key_file_works(server, cluster, tmp_path):
    cluster.args = (*tls_flags(server), "--bind", SECOND)
    for flags in ((), (*KEY_ID, "--set", "tls.eab_hmac_key=d3Jvbmc")):
        node = cluster.start("one", *flags)
        line = logged(node, "no certificate was issued")
        assert "tls.eab_key_id and tls.eab_hmac_key" in line and "urn:ietf:params:acme:error" in line and "d3Jvbmc" not in line
        node.stop()
    file = tmp_path / "eab.key"
    file.write_text(f"{EAB_KEY}==\n")
    flags = (*KEY_ID, "--set", f"tls.eab_hmac_key_file={file}")
    file.chmod(0o644)
    assert f"chmod 600 {file}" in cluster.refused("one", *flags)
    file.chmod(0o600)
    certificate_of(cluster.start("one", *flags))


def test_window_that_one_node_receives_makes_the_first_node_order(server, cluster):
    one, two = start(cluster, server)
    revoked = certificate_of(two)
    logged(one, "suggests a renewal window")
    server.revoke(revoked)
    two = restart(cluster, "two", SECOND)
    renewed = certificate_of(two, other_than=revoked)
    assert certificate_of(one, other_than=revoked) == renewed
    assert server.proxy.orders == [NEW, REPLACEMENT]


def test_window_is_requested_again_after_retry_after(server, cluster):
    server.proxy.retry_after = "65"
    node = cluster.start("one", *tls_flags(server), "--bind", SECOND)
    revoked = certificate_of(node)
    logged(node, "suggests a renewal window")
    server.revoke(revoked)
    certificate_of(node, other_than=revoked, seconds=65 + ORDER_S)
    assert server.proxy.polls[1] - server.proxy.polls[0] >= 64
    assert server.proxy.orders == [NEW, REPLACEMENT]


def test_refused_replacement_is_ordered_as_a_new_certificate(server, cluster):
    cluster.args = tls_flags(server)
    revoked = certificate_of(cluster.start("one", "--bind", SECOND))
    server.revoke(revoked)
    # Pebble refuses `replaces` from the new account.
    account_file(cluster, "one").unlink()
    node = restart(cluster, "one", SECOND)
    certificate_of(node, other_than=revoked)
    assert server.proxy.orders == [NEW, (True, 403), NEW]
    assert metric(node, "starling_tls_orders_total", result="failed") == 0


def test_invalid_window_causes_no_order(server, cluster):
    cluster.args = tls_flags(server)
    certificate = certificate_of(cluster.start("one", "--bind", SECOND))
    backwards = json.dumps({"suggestedWindow": {"start": "2020-01-02T00:00:00Z", "end": "2020-01-01T00:00:00Z"}})
    for response, cause in ((backwards, "ends before its start"), ("<html>", "is invalid"), (" " * 100_000, "more than 65536 bytes")):
        server.set_renewal_info(certificate, response)
        node = restart(cluster, "one", SECOND)
        assert cause in logged(node, "gave no renewal window")
        assert served(node) == certificate
    assert server.proxy.orders == [NEW]


@pytest.mark.parametrize("server", [{"valid_s": 90}], indirect=True)
def test_short_certificate_is_renewed_at_half_its_life_without_ari(server, cluster):
    server.proxy.has_ari = False
    node = cluster.start("one", *tls_flags(server), "--bind", SECOND)
    first = certificate_of(node)
    expiry = metric(node, "starling_tls_certificate_expiry_seconds")
    until("the second order begins", lambda: len(server.proxy.orders) == 2, 90)
    assert 30 < expiry - time.time() <= 45, "a third of the life is 30 s"
    certificate_of(node, other_than=first)
    assert (server.proxy.orders, server.proxy.polls) == ([NEW, NEW], [])


def test_server_without_the_tls_challenge_gets_the_http_one(server, cluster):
    server.proxy.offers_tls_challenge = False
    node = cluster.start("one", *tls_flags(server), "--bind", SECOND)
    certificate_of(node)
    assert server.proxy.orders == [NEW]


@pytest.mark.parametrize("release", releases_with("starling.xz"))
def test_account_and_certificate_pass_between_a_release_and_this_version(server, cluster, release):
    if b"--domain" not in subprocess.run([release.binary(), "--help"], capture_output=True, check=True).stdout:
        pytest.skip("this release orders no certificates")
    cluster.args = tls_flags(server)
    revoked = certificate_of(cluster.start("two", "--bind", SECOND, binary=release.binary()))
    old = cluster.start("one", "--bind", FIRST, binary=release.binary())
    assert certificate_of(old) == revoked
    two = restart(cluster, "two", SECOND)
    logged(two, "suggests a renewal window")
    assert served(two) == revoked
    server.revoke(revoked)
    # The released node has the first id, and does not renew early.
    renewed = certificate_of(restart(cluster, "two", SECOND), other_than=revoked)
    assert certificate_of(old, other_than=revoked) == renewed
    assert (server.proxy.accounts, server.proxy.orders) == (1, [NEW, REPLACEMENT])
    assert served(restart(cluster, "two", SECOND, binary=release.binary())) == renewed
